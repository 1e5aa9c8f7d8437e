// Package nats writes Terraform configuration for the streams and consumers of a NATS account.
package nats

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/hcl/v2/hclwrite"
	"github.com/zclconf/go-cty/cty"

	"github.com/redeliver/terraform-provider-redeliver/internal/importconfig"
	ops "github.com/redeliver/terraform-provider-redeliver/internal/ops/nats"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	natstopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/nats"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/nats/discover"
)

var resourceTypes = map[topology.Role]string{
	topology.RoleWork: "redeliver_nats_topic", topology.RoleDeadLetter: "redeliver_nats_dead_letter_queue", topology.RoleParked: "redeliver_nats_parked_queue",
}

// Write reads an account and writes its configuration. Both conventions have the same names, so it uses the first chosen.
func Write(ctx context.Context, broker *ops.Broker, o importconfig.Options) (*importconfig.File, error) {
	chosen, err := o.Chosen(natstopology.Conventions(), "NATS: use one of "+topology.QuotedList(natstopology.Conventions()))
	if err != nil {
		return nil, err
	}
	account, err := broker.Read(ctx)
	if err != nil {
		return nil, err
	}
	w := &configWriter{File: importconfig.NewFile(), convention: chosen[0], labels: map[string]string{}, skipped: map[string]string{}}
	w.Where, w.Place = account.Where, map[string]any{}
	for _, s := range account.Account {
		if s.Role() != topology.RoleWork {
			w.failureQueue(s)
		} else if len(s.Consumers) == 0 {
			w.skipped[s.Name] = "it has no durable consumer"
		}
	}
	for _, t := range account.Topics() {
		if t.Consumer.Settings != nil {
			w.topic(t)
		}
	}
	for _, u := range account.Unread {
		w.skipped[u.Stream] = u.Reason
	}
	slices.Sort(w.Adopted)
	for _, name := range slices.Sorted(maps.Keys(w.skipped)) {
		w.Skip(name, w.skipped[name])
	}
	return w.File, nil
}

type configWriter struct {
	*importconfig.File
	convention topology.Convention
	// labels has the written dead-letter and parked queues, and skipped the reasons why others are left out.
	labels, skipped map[string]string
}

func (w *configWriter) failureQueue(s discover.Stream) {
	q, err := s.FailureQueue(w.convention)
	if err != nil {
		w.skipped[s.Name] = err.Error()
		return
	}
	w.labels[s.Name] = w.LabelOf(string(q.Role), q.Topic)
	body := w.Import(resourceTypes[q.Role], w.labels[s.Name], importconfig.ImportID(importconfig.Encoded(s.Name), w.convention, "", "", ""))
	importconfig.SetText(body, "topic", q.Topic)
	w.Scheme(body, w.convention, "")
	streamOptions(body, q.StreamOptions)
	w.Adopted = append(w.Adopted, s.Name)
}

func (w *configWriter) topic(t discover.Topic) {
	id := t.Stream.Name + "/" + t.Consumer.Name
	s, err := t.Spec(w.convention)
	if err != nil {
		w.skipped[id] = err.Error()
		return
	}
	topic := "" // the import id needs it if the consumer's name does not tell it
	if s.Consumer != "" {
		topic = t.Name
	}
	body := w.Import(resourceTypes[topology.RoleWork], w.Label(t.Name), importconfig.ImportID(importconfig.Encoded(t.Stream.Name)+"/"+importconfig.Encoded(t.Consumer.Name), w.convention, "", "topic", topic))
	importconfig.SetText(body, "name", t.Name)
	w.Scheme(body, w.convention, "")
	importconfig.SetText(body, "existing_stream", s.ExistingStream)
	importconfig.SetTexts(body, "subjects", s.Subjects)
	importconfig.SetText(body, "consumer", s.Consumer)
	setDuration(body, "ack_wait", s.AckWait)
	setNumber(body, "max_ack_pending", s.MaxAckPending)
	importconfig.SetText(body, "deliver_policy", s.DeliverPolicy)
	streamOptions(body, s.StreamOptions)
	w.refer(body, "dead_letter_queue", topology.RoleDeadLetter, s.DeadLetterQueue)
	w.refer(body, "parked_queue", topology.RoleParked, s.ParkedQueue)
	if s.AllowMessageLoss {
		body.SetAttributeValue("allow_message_loss", cty.True)
		w.Note(t.Name, "no stream is called %q: set dead_letter_queue, and remove allow_message_loss", s.Names.DeadLetterQueue())
	}
	body.SetAttributeValue("retry", cty.ObjectVal(map[string]cty.Value{"delays": importconfig.Durations(s.Retry.Delays)}))
	w.Note(t.Name, "the server does not know the retry policy, so retry is a guess: set the delays and max_retries that you want")
	w.Topics, w.Adopted = append(w.Topics, t.Name), append(w.Adopted, id)
}

// refer sets an attribute to a queue's resource, or to its name if it has none.
func (w *configWriter) refer(body *hclwrite.Body, attribute string, role topology.Role, queue string) {
	if label, written := w.labels[queue]; written {
		body.SetAttributeTraversal(attribute, importconfig.Traversal(resourceTypes[role], label, "name"))
	} else {
		importconfig.SetText(body, attribute, queue)
	}
}

func streamOptions(body *hclwrite.Body, o natstopology.StreamOptions) {
	setNumber(body, "replicas", int64(o.Replicas))
	importconfig.SetText(body, "storage", o.Storage)
	setDuration(body, "max_age", o.MaxAge)
	setNumber(body, "max_messages", o.MaxMessages)
	setNumber(body, "max_bytes", o.MaxBytes)
	setNumber(body, "max_message_size", o.MaxMessageSize)
	setDuration(body, "duplicate_window", o.DuplicateWindow)
}

func setNumber(body *hclwrite.Body, attribute string, n int64) {
	if n != 0 {
		body.SetAttributeValue(attribute, cty.NumberIntVal(n))
	}
}

func setDuration(body *hclwrite.Body, attribute string, d time.Duration) {
	if d != 0 {
		importconfig.SetText(body, attribute, topology.FormatDuration(d))
	}
}

package natsops

import (
	"context"
	"time"

	"github.com/hashicorp/hcl/v2/hclwrite"
	"github.com/zclconf/go-cty/cty"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops/importconfig"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology/natsdiscover"
)

// WriteConfig reads an account and writes its configuration. Both conventions have the same names, so it uses the first chosen.
func WriteConfig(ctx context.Context, broker *Broker, o importconfig.Options) (*importconfig.File, error) {
	chosen, err := o.Chosen(natstopology.Conventions(), "NATS: use one of "+topology.QuotedList(natstopology.Conventions()))
	if err != nil {
		return nil, err
	}
	account, err := broker.Read(ctx)
	if err != nil {
		return nil, err
	}
	w := &configWriter{
		Streams: importconfig.NewStreams(natstopology.Name, account.Where, account.Unread), convention: chosen[0],
		domain: account.Domain, taken: map[string]bool{},
	}
	for _, u := range account.Unread {
		w.taken[u.Stream] = true
	}
	topics := account.Topics()
	for _, s := range account.Account {
		w.taken[s.Name] = true
		for _, name := range s.Ephemeral {
			w.Leave(s.Name+"/"+name, "it is not durable, so it ends with its client")
		}
		if s.Role() != topology.RoleWork {
			topics = append(topics, w.failureQueue(s)...)
		} else if len(s.Consumers) == 0 {
			w.Leave(s.Name, "it has no durable consumer")
		}
	}
	for _, t := range topics {
		if t.Consumer.Settings != nil {
			w.topic(t)
		}
	}
	return w.Finish(), nil
}

type configWriter struct {
	*importconfig.Streams
	convention topology.Convention
	domain     string
	// taken has the names of the streams that exist or are written.
	taken map[string]bool
}

// failureQueue writes a dead-letter or parked queue. If it cannot, it returns the stream's other consumers as topics.
func (w *configWriter) failureQueue(s natsdiscover.Stream) (topics []natsdiscover.Topic) {
	q, err := s.FailureQueue(w.convention)
	if err != nil {
		w.Leave(s.Name, err.Error())
		for _, c := range s.Consumers {
			if c.Name != natstopology.ConsumerName(s.Name) { // skip the queue's own consumer
				topics = append(topics, natsdiscover.Topic{Name: s.Name + "-" + c.Name, Stream: s, Consumer: c})
			}
		}
		return topics
	}
	body := w.FailureQueue(q.Role, s.Name, q.Names, importconfig.ImportID(importconfig.Encoded(s.Name), w.convention, ""))
	streamOptions(body, q.StreamOptions)
	return nil
}

// newDeadLetterQueue writes a queue that the apply creates, and returns its name. Without one, a topic would discard
// messages that NATS has so far kept.
func (w *configWriter) newDeadLetterQueue(names topology.Names, replicas int64) string {
	name := names.DeadLetterQueue()
	for w.taken[name] {
		name += "_"
	}
	w.taken[name] = true
	body := w.FailureQueue(topology.RoleDeadLetter, name, names, "")
	if name != names.DeadLetterQueue() {
		importconfig.SetText(body, "name", name)
	}
	if replicas > 1 {
		setNumber(body, "replicas", replicas)
	}
	w.Note(names.Topic, "it has no dead-letter queue, so the apply creates stream %q", name)
	return name
}

// explain notes what the topic's resource does not show.
func (w *configWriter) explain(t natsdiscover.Topic, s natstopology.Spec) {
	if w.domain != "" {
		w.Note(t.Name, "set nats.domain = %q on the provider", w.domain)
	}
	for _, name := range natstopology.RefusedSettings() {
		if s.Extra[name] != "" {
			w.Note(t.Name, "the Go library refuses %s: remove it from extra_consumer_settings before the library "+
				"takes over", name)
		}
	}
	if n := t.Consumer.Stranded; n > 0 {
		w.Note(t.Name, "max_deliver has stranded %d of its messages: "+
			"they are delivered again by an apply without max_deliver", n)
	}
}

func (w *configWriter) topic(t natsdiscover.Topic) {
	id := t.Stream.Name + "/" + t.Consumer.Name
	s, err := t.Spec(w.convention)
	if err != nil {
		w.Leave(id, err.Error())
		return
	}
	if s.DeadLetterQueue == "" {
		s.DeadLetterQueue = w.newDeadLetterQueue(s.Names,
			natstopology.LimitOf(t.Stream.Settings, natstopology.Replicas))
	}
	w.explain(t, s)
	existing := ""
	if s.ExistingStream == t.Name {
		existing = "true"
	}
	topic := "" // the import id needs it if the consumer's name does not tell it
	if s.Consumer != "" {
		topic = t.Name
	}
	path := importconfig.Encoded(t.Stream.Name) + "/" + importconfig.Encoded(t.Consumer.Name)
	body := w.Topic(id, s.Names, importconfig.ImportID(path, w.convention, "", "existing", existing, "topic", topic))
	importconfig.SetText(body, "existing_stream", s.ExistingStream)
	importconfig.SetTexts(body, "subjects", s.Subjects)
	importconfig.SetText(body, "consumer", s.Consumer)
	setDuration(body, "ack_wait", s.AckWait)
	setNumber(body, "max_ack_pending", s.MaxAckPending)
	importconfig.SetText(body, "deliver_policy", s.DeliverPolicy)
	if len(s.Extra) > 0 {
		extra := map[string]cty.Value{}
		for name, value := range s.Extra {
			extra[name] = cty.StringVal(value)
		}
		body.SetAttributeValue("extra_consumer_settings", cty.MapVal(extra))
	}
	streamOptions(body, s.StreamOptions)
	w.EndTopic(body, t.Name, importconfig.Failures{DeadLetterQueue: s.DeadLetterQueue, ParkedQueue: s.ParkedQueue, Retry: s.Retry})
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

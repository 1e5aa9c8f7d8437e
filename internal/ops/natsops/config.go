package natsops

import (
	"context"

	"github.com/hashicorp/hcl/v2/hclwrite"
	"github.com/zclconf/go-cty/cty"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops/importconfig"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology/natsdiscover"
)

// WriteConfig reads an account and writes its Terraform configuration. Both NATS conventions name their objects alike,
// so it uses the first selected convention.
func WriteConfig(ctx context.Context, broker *Broker, o importconfig.Options) (*importconfig.File, error) {
	conventions, err := o.SelectConventions(natstopology.Conventions(),
		"NATS: use one of "+topology.QuotedList(natstopology.Conventions()))
	if err != nil {
		return nil, err
	}
	account, err := broker.Read(ctx)
	if err != nil {
		return nil, err
	}
	w := &configWriter{
		StreamWriter: importconfig.NewStreamWriter(natstopology.Name, account.Location, account.Unreadable),
		convention:   conventions[0],
		domain:       account.Domain, usedNames: map[string]bool{},
	}
	for _, u := range account.Unreadable {
		w.usedNames[u.Stream] = true
	}
	topics := account.Topics()
	for _, s := range account.Account {
		w.usedNames[s.Name] = true
		for _, name := range s.Ephemeral {
			w.Omit(s.Name+"/"+name, "it is not durable, so it ends with its client")
		}
		if s.Role() != topology.RoleWork {
			topics = append(topics, w.writeFailureQueue(s)...)
		} else if len(s.Consumers) == 0 {
			w.Omit(s.Name, "it has no durable consumer")
		}
	}
	for _, t := range topics {
		if t.Consumer.Settings != nil {
			w.writeTopic(t)
		}
	}

	for _, s := range account.Account {
		if s.Role() == topology.RoleWork {
			w.OmitIfUnmanaged(s.Name)
		}
	}
	w.Unread = "key-value buckets, object stores, the streams of MQTT, accounts and users"
	return w.Finish(), nil
}

type configWriter struct {
	*importconfig.StreamWriter
	convention topology.Convention
	domain     string
	// usedNames has the names of the streams that exist or are written.
	usedNames map[string]bool
}

// writeFailureQueue writes a stream as a dead-letter or parked queue. If the stream does not fit that resource, it is
// omitted, and its consumers are returned to be written as topics.
func (w *configWriter) writeFailureQueue(s natsdiscover.Stream) (topics []natsdiscover.Topic) {
	q, err := s.FailureQueue(w.convention)
	if err != nil {
		w.Omit(s.Name, err.Error())
		for _, c := range s.Consumers {
			// Skip the consumer that is named after the stream, because it is part of the omitted queue.
			if c.Name != natstopology.ConsumerName(s.Name) {
				topics = append(topics, natsdiscover.Topic{Name: s.Name + "-" + c.Name, Stream: s, Consumer: c})
			} else {
				w.Omit(s.Name+"/"+c.Name, "its stream is skipped")
			}
		}
		return topics
	}
	body := w.FailureQueue(q.Role, s.Name, q.Names, importconfig.ImportID(importconfig.EscapeID(s.Name), w.convention, ""))
	writeStreamOptions(body, q.StreamOptions)
	return nil
}

// writeNewDeadLetterQueue writes the resource of a dead-letter queue that does not exist yet, and returns its name.
// Without that queue, the topic's consumers would discard failed messages that NATS has so far kept.
func (w *configWriter) writeNewDeadLetterQueue(names topology.Names, replicas int64) string {
	name := names.DeadLetterQueue()
	for w.usedNames[name] {
		name += "_"
	}
	w.usedNames[name] = true
	body := w.FailureQueue(topology.RoleDeadLetter, name, names, "")
	if name != names.DeadLetterQueue() {
		importconfig.SetText(body, "name", name)
	}
	if replicas > 1 {
		importconfig.SetNumber(body, "replicas", replicas)
	}
	w.Note(names.Topic, "it has no dead-letter queue, so the apply creates stream %q", name)
	return name
}

// addTopicNotes adds notes on the manual steps and side effects that the topic's resource does not show.
func (w *configWriter) addTopicNotes(t natsdiscover.Topic, s natstopology.Spec) {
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
			"they are delivered again by an apply without max_deliver. NATS then redelivers without limit, so the "+
			"application must dead-letter messages, as redeliver's consumer does", n)
	}
}

func (w *configWriter) writeTopic(t natsdiscover.Topic) {
	id := t.Stream.Name + "/" + t.Consumer.Name
	s, err := t.Spec(w.convention)
	if err != nil {
		w.Omit(id, err.Error())
		return
	}
	if s.DeadLetterQueue == "" {
		s.DeadLetterQueue = w.writeNewDeadLetterQueue(s.Names,
			natstopology.LimitOf(t.Stream.Settings, natstopology.Replicas))
	}
	w.addTopicNotes(t, s)
	w.UseStream(t.Stream.Name, s.ExistingStream == "")
	existing := ""
	if s.ExistingStream == t.Name {
		existing = "true"
	}
	topic := "" // the import id needs the topic if the consumer's name does not imply it
	if s.Consumer != "" {
		topic = t.Name
	}
	path := importconfig.EscapeID(t.Stream.Name) + "/" + importconfig.EscapeID(t.Consumer.Name)
	body := w.Topic(id, s.Names, importconfig.ImportID(path, w.convention, "", "existing", existing, "topic", topic))
	importconfig.SetText(body, "existing_stream", s.ExistingStream)
	importconfig.SetTexts(body, "subjects", s.Subjects)
	importconfig.SetText(body, "consumer", s.Consumer)
	importconfig.SetDuration(body, "ack_wait", s.AckWait)
	importconfig.SetNumber(body, "max_ack_pending", s.MaxAckPending)
	importconfig.SetText(body, "deliver_policy", s.DeliverPolicy)
	if len(s.Extra) > 0 {
		extra := map[string]cty.Value{}
		for name, value := range s.Extra {
			extra[name] = cty.StringVal(value)
		}
		body.SetAttributeValue("extra_consumer_settings", cty.MapVal(extra))
	}
	writeStreamOptions(body, s.StreamOptions)
	w.EndTopic(body, t.Name, s.DeadLetterQueue, s.ParkedQueue, s.Retry)
}

func writeStreamOptions(body *hclwrite.Body, o natstopology.StreamOptions) {
	importconfig.SetNumber(body, "replicas", int64(o.Replicas))
	importconfig.SetText(body, "storage", o.Storage)
	importconfig.SetDuration(body, "max_age", o.MaxAge)
	importconfig.SetNumber(body, "max_messages", o.MaxMessages)
	importconfig.SetNumber(body, "max_bytes", o.MaxBytes)
	importconfig.SetNumber(body, "max_message_size", o.MaxMessageSize)
	importconfig.SetDuration(body, "duplicate_window", o.DuplicateWindow)
}

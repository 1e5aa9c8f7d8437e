// Package nats writes Terraform configuration for the streams and consumers of a NATS account.
package nats

import (
	"context"
	"time"

	"github.com/hashicorp/hcl/v2/hclwrite"
	"github.com/zclconf/go-cty/cty"

	"github.com/redeliver/terraform-provider-redeliver/internal/importconfig"
	ops "github.com/redeliver/terraform-provider-redeliver/internal/ops/nats"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	natstopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/nats"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/nats/discover"
)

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
	w := &configWriter{Streams: importconfig.NewStreams(natstopology.Name, account.Where, account.Unread), convention: chosen[0]}
	for _, s := range account.Account {
		if s.Role() != topology.RoleWork {
			w.failureQueue(s)
		} else if len(s.Consumers) == 0 {
			w.Leave(s.Name, "it has no durable consumer")
		}
	}
	for _, t := range account.Topics() {
		if t.Consumer.Settings != nil {
			w.topic(t)
		}
	}
	return w.Finish(), nil
}

type configWriter struct {
	*importconfig.Streams
	convention topology.Convention
}

func (w *configWriter) failureQueue(s discover.Stream) {
	q, err := s.FailureQueue(w.convention)
	if err != nil {
		w.Leave(s.Name, err.Error())
		return
	}
	body := w.FailureQueue(q.Role, s.Name, q.Names, importconfig.ImportID(importconfig.Encoded(s.Name), w.convention, ""))
	streamOptions(body, q.StreamOptions)
}

func (w *configWriter) topic(t discover.Topic) {
	id := t.Stream.Name + "/" + t.Consumer.Name
	s, err := t.Spec(w.convention)
	if err != nil {
		w.Leave(id, err.Error())
		return
	}
	topic := "" // the import id needs it if the consumer's name does not tell it
	if s.Consumer != "" {
		topic = t.Name
	}
	body := w.Topic(id, s.Names, importconfig.ImportID(importconfig.Encoded(t.Stream.Name)+"/"+importconfig.Encoded(t.Consumer.Name), w.convention, "", "topic", topic))
	importconfig.SetText(body, "existing_stream", s.ExistingStream)
	importconfig.SetTexts(body, "subjects", s.Subjects)
	importconfig.SetText(body, "consumer", s.Consumer)
	setDuration(body, "ack_wait", s.AckWait)
	setNumber(body, "max_ack_pending", s.MaxAckPending)
	importconfig.SetText(body, "deliver_policy", s.DeliverPolicy)
	streamOptions(body, s.StreamOptions)
	w.EndTopic(body, t.Name, importconfig.Failures{DeadLetterQueue: s.DeadLetterQueue, ParkedQueue: s.ParkedQueue, Derived: s.Names.DeadLetterQueue(), Retry: s.Retry})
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

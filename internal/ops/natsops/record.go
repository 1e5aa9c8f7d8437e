package natsops

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natstransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer/jsonl"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/natstransport"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// messageOf is a stored message with what it says about its failure.
func messageOf(m topology.Manifest, from *natstransfer.Message) ops.Message {
	msg := natstransport.MessageOf(from.Subject, from.Header, from.Data, from.Time)
	msg.ID = from.ID()
	maps.DeleteFunc(msg.Headers, func(name string, _ any) bool { return natstopology.IsServerHeader(name) })
	h := m.Headers
	if shove := natstopology.Headers(topology.Shove); m.Discovery != nil && from.Header[shove.OriginalQueue] != nil {
		h = shove
	}
	out := ops.NewMessage(m, consumer.ParseDead(msg, h))
	out.Record = func() jsonl.Record { return recordOf(from) }
	return out
}

// The properties of a record. They say where the message was stored, and an import ignores them.
const (
	propertyStream   = "stream"
	propertySequence = "sequence"
	propertySubject  = "subject"
	propertyTime     = "time"
)

// recordOf is a message as it is exported. A header with several values is a list.
func recordOf(m *natstransfer.Message) jsonl.Record {
	r := jsonl.Record{Broker: natstopology.Name, Headers: jsonl.Headers{}, Body: m.Data, Properties: map[string]string{
		propertyStream: m.Stream, propertySequence: strconv.FormatUint(m.Sequence, 10),
		propertySubject: jsonl.Escape(m.Subject), propertyTime: m.Time.UTC().Format(time.RFC3339Nano),
	}}
	for name, values := range m.Header {
		r.Headers.SetTexts(name, values)
	}
	return r
}

// storedOf is the reverse of recordOf, as far as a publisher can set it.
func storedOf(r *jsonl.Record) (*natstransfer.Message, error) {
	if r.Broker != natstopology.Name {
		return nil, r.OtherBroker(natstopology.Name, "NATS")
	}
	if err := r.CheckProperties("NATS", propertyStream, propertySequence, propertySubject, propertyTime); err != nil {
		return nil, err
	}
	m := &natstransfer.Message{Header: make(nats.Header, len(r.Headers)), Data: r.Body}
	for name, value := range r.Headers {
		var err error
		if m.Header[name], err = valuesOf(name, value); err != nil {
			return nil, fmt.Errorf("header %.60q: %w", name, err)
		}
	}
	return m, nil
}

var validName = regexp.MustCompile("^[\\w!#$%&'*+.^`|~-]+$")

// valuesOf refuses what the client would silently drop or change.
func valuesOf(name string, value any) ([]string, error) {
	if !validName.MatchString(name) {
		return nil, errors.New(`the name is not valid: use ASCII letters, digits, "-", "_" and "."`)
	}
	values, err := jsonl.Texts(value)
	if slices.ContainsFunc(values, func(text string) bool { return strings.ContainsAny(text, "\r\n") }) {
		return nil, errors.New("the value has a line break, which NATS cannot carry: remove it")
	}
	return values, err
}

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

// messageOf converts a stored message, and parses the failure details in its headers.
func messageOf(m topology.Manifest, stored *natstransfer.Message) ops.Message {
	msg := natstransport.MessageOf(stored.Subject, stored.Header, stored.Data, stored.Time)
	msg.ID = stored.ID()
	maps.DeleteFunc(msg.Headers, func(name string, _ any) bool { return natstopology.IsServerHeader(name) })
	h := m.Headers
	// A manifest that was discovered from the broker only guesses the header names. Use the names of the shove
	// convention if the message has that convention's header for the original queue.
	if shove := natstopology.Headers(topology.Shove); m.Discovery != nil && stored.Header[shove.OriginalQueue] != nil {
		h = shove
	}
	out := ops.NewMessage(m, consumer.ParseDead(msg, h))
	out.Record = func() jsonl.Record { return recordOf(stored) }
	return out
}

// The properties of an exported message. They say where the message was stored, and an import ignores them.
const (
	propertyStream   = "stream"
	propertySequence = "sequence"
	propertySubject  = "subject"
	propertyTime     = "time"
)

// recordOf converts a message to the export format. A header with several values is a list.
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

// importRecord is the reverse of recordOf, for the fields that a publisher can set.
func importRecord(r *jsonl.Record) (*natstransfer.Message, error) {
	if r.Broker != natstopology.Name {
		return nil, r.WrongBrokerError(natstopology.Name, "NATS")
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

// valuesOf decodes the values of an exported header. It refuses names and values that the NATS client would silently
// drop or change.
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

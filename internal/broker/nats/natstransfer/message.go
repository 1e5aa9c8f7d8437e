package natstransfer

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// Message is a stored message.
type Message struct {
	Stream   string
	Sequence uint64
	// Time is when the stream stored the message.
	Time    time.Time
	Subject string
	Header  nats.Header
	Data    []byte
}

// ID is the id that the message was first published with, or else its stream and sequence.
func (m *Message) ID() string {
	return cmp.Or(m.publishedID(), fmt.Sprintf("%s:%d", m.Stream, m.Sequence))
}

func (m *Message) publishedID() string {
	return cmp.Or(m.Header.Get(topology.HeaderMessageID), m.Header.Get(natstopology.HeaderMessageID))
}

// OriginalSubject is the subject that a dead letter was first published to; "" if no header records it.
func (m *Message) OriginalSubject() string { return m.Header.Get(topology.HeaderOriginalRoutingKey) }

// copyID returns the deduplication id with which a move republishes the message. The id stays the same if the move is
// repeated. The original id cannot be used, because the target stream would drop the message as a duplicate.
func (m *Message) copyID() string {
	return fmt.Sprintf("redeliver-move:%s:%d:%d", m.Stream, m.Sequence, m.Time.UnixNano())
}

// copyHeader returns the headers with which the message is republished. It omits excludedNames, and renames the
// headers that the server acts on.
func (m *Message) copyHeader(excludedNames []string) nats.Header {
	header := make(nats.Header, len(m.Header)+2)
	for name, values := range m.Header {
		if name = natstopology.CopyName(name); name != "" && !slices.Contains(excludedNames, name) {
			header[name] = values
		}
	}
	if id := m.publishedID(); id != "" && header[topology.HeaderMessageID] == nil {
		header.Set(topology.HeaderMessageID, id)
	}
	return header
}

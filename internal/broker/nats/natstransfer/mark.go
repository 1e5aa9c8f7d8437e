package natstransfer

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// prepareMarker lets a replay tell which consumers cannot have failed, if the stream's consumers are known.
func (r *Route) prepareMarker(listedAt time.Time) {
	if r.Topic == "" || r.listErr != nil {
		return
	}

	queue := topology.JetStreamQueue{Stream: r.Stream, Consumer: r.Consumer}
	work := topology.ManifestQueue{Name: r.Topic, JetStream: &queue}
	r.marker = transfer.NewMarker(work, slices.Collect(maps.Keys(r.createdAt)), r.createdAt, listedAt)
}

// receives reports whether a consumer's filter lets a subject through.
func (r *Route) receives(consumer, subject string) bool {
	filter := r.filters[consumer]
	return len(filter) == 0 || natstopology.OverlapsAny(filter, subject)
}

// checkFailedConsumer refuses a message whose subject the topic does not receive, if the consumer that does may be the
// one that failed. On another subject, the copy would reach only the wrong service.
func (r *Route) checkFailedConsumer(m *Message) error {
	subject := m.OriginalSubject()
	if r.Subject != "" || subject == "" || r.AcceptLoss || r.receives(r.Consumer, subject) {
		return nil
	}

	isOfTopic := r.Topic != "" && m.Header.Get(topology.HeaderFailedIn) == r.Topic
	if isOfTopic && r.Redirect && r.listErr != nil {
		return fmt.Errorf("topic %q does not receive the message's subject, and the consumer that does may have failed "+
			"instead: try again when stream %q lists its consumers: %w", r.Topic, r.Stream, r.listErr)
	}

	for _, consumer := range r.marker.Suspects(m.failureHeaders(), m.Time) {
		if r.receives(consumer, subject) {
			return fmt.Errorf("the message may have failed in consumer %q, and topic %q does not receive its subject: "+
				"with that consumer's manifest, %s", consumer, r.Topic, transfer.SeeOtherTopics)
		}
	}
	return nil
}

// needsMarks reports whether other consumers may receive the copies, and are to skip them.
func (r *Route) needsMarks() bool { return r.marker.IsActive() && !r.AllGroups && !r.isWorkQueue() }

// addMark marks the copy of a message that is known to have failed in the topic, if the topic receives the copy.
func (r *Route) addMark(m *Message, out *nats.Msg) {
	if !r.needsMarks() || !r.receives(r.Consumer, out.Subject) {
		return
	}

	mark := r.marker.Mark(m.failureHeaders(), m.Time)
	mark.Seal = natstopology.SealOf(r.Stream, out.Header, out.Data)
	value := mark.Encode()

	out.Header.Set(topology.HeaderReplayMark, value)
	if value == "" || !r.fits(out) {
		out.Header.Del(topology.HeaderReplayMark)
		return
	}
	r.hasMarked = true
}

// deadLetterID matches the Nats-Msg-Id that a consumer gives to a dead letter. It has the stream, the
// consumer, and the original's sequence and time. A move replaces the id.
var deadLetterID = regexp.MustCompile(`^([^.]+)\.([^.]+)\.\d+\.\d{19}$`)

// failureHeaders returns a dead letter's headers. A stored dead letter may lack [topology.HeaderFailedGroup], so that
// header comes from the id if possible.
func (m *Message) failureHeaders() map[string]any {
	_, headers := natstopology.DecodeHeaders(m.Header)

	parts := deadLetterID.FindStringSubmatch(m.Header.Get(natstopology.HeaderMessageID))
	if parts != nil && headers != nil {
		headers[topology.HeaderFailedGroup] = parts[1] + "/" + parts[2]
	}
	return headers
}

package natstransfer

import (
	"regexp"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// prepareMark lets a replay mark its copies, if the stream's consumers are known.
func (r *Route) prepareMark(listedAt time.Time) {
	if r.MarkFor == "" || r.listErr != nil {
		return
	}

	queue := topology.JetStreamQueue{Stream: r.Stream, Consumer: r.Consumer}
	r.marker = transfer.NewMarker(topology.ManifestQueue{Name: r.MarkFor, JetStream: &queue}, r.createdAt, listedAt)
}

// addMark marks the copy of a message that is known to have failed in the topic, if the topic receives the copy.
func (r *Route) addMark(m *Message, out *nats.Msg) {
	filter := r.filters[r.Consumer]
	isReceived := len(filter) == 0 || natstopology.OverlapsAny(filter, out.Subject)
	if !r.marker.IsActive() || !isReceived {
		return
	}

	_, headers := natstopology.DecodeHeaders(m.Header)
	if group := failedGroupInID(m); group != "" && headers != nil {
		headers[topology.HeaderFailedGroup] = group
	}

	mark := r.marker.Mark(headers, m.Time)
	mark.Seal = natstopology.SealOf(r.Stream, out.Header, out.Data)
	value := mark.Encode()

	out.Header.Set(topology.HeaderReplayMark, value)
	if value == "" || !r.fits(out) {
		out.Header.Del(topology.HeaderReplayMark)
		return
	}
	r.hasMarked = true
}

// deadLetterID matches the Nats-Msg-Id that a consumer of any release gives to a dead letter. It has the stream, the
// consumer, and the original's sequence and time. A move replaces the id.
var deadLetterID = regexp.MustCompile(`^([^.]+)\.([^.]+)\.\d+\.\d{19}$`)

// failedGroupInID returns the [topology.HeaderFailedGroup] that a dead letter's id implies, or "". Earlier releases do
// not set that header.
func failedGroupInID(m *Message) string {
	parts := deadLetterID.FindStringSubmatch(m.Header.Get(natstopology.HeaderMessageID))
	if parts == nil {
		return ""
	}
	return parts[1] + "/" + parts[2]
}

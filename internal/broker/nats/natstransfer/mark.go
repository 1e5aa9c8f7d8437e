package natstransfer

import (
	"maps"
	"slices"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// prepareMark lists the stream's other consumers, if they are known and the topic's own consumer exists.
func (r *Route) prepareMark(listedAt time.Time) {
	if _, exists := r.filters[r.Consumer]; r.MarkFor == "" || r.listErr != nil || !exists {
		return
	}

	names := slices.Sorted(maps.Keys(r.filters))
	others := slices.DeleteFunc(names, func(name string) bool { return name == r.Consumer })
	r.mark = topology.ReplayMark{Topic: r.MarkFor, Group: r.Consumer, Skip: others, ListedAt: listedAt}
}

// addMark marks the copy of a message that is known to have failed in the topic, if the topic receives the copy.
func (r *Route) addMark(m *Message, out *nats.Msg) {
	filter := r.filters[r.Consumer]
	isReceived := len(filter) == 0 || natstopology.OverlapsAny(filter, out.Subject)
	failedIn := m.Header.Values(topology.HeaderFailedIn)
	if len(r.mark.Skip) == 0 || !isReceived || !slices.Equal(failedIn, []string{r.MarkFor}) {
		return
	}

	mark := r.mark
	mark.Seal = natstopology.SealOf(r.Stream, out.Header, out.Data)
	value := mark.Encode()

	out.Header.Set(topology.HeaderReplayMark, value)
	if value == "" || !r.fits(out) {
		out.Header.Del(topology.HeaderReplayMark)
		return
	}
	r.hasMarked = true
}

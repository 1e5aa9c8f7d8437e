package natstransfer

import (
	"maps"
	"slices"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// shrink removes our headers from a copy, one by one, until it fits. The ids go last. Without its Nats-Msg-Id, a copy
// that is sent twice is stored twice.
func (r *Route) shrink(m *Message, out *nats.Msg) {
	if r.fits(out) {
		return
	}

	var dropOrder []string
	if r.Replay {
		dropOrder = addedHeaders(out.Header)
	}
	dropOrder = append(dropOrder, natstopology.HeaderMessageID)
	if r.Replay || m.Header[topology.HeaderMessageID] == nil {
		dropOrder = append(dropOrder, topology.HeaderMessageID)
	}

	for _, name := range dropOrder {
		if !r.fits(out) {
			out.Header.Del(name)
		}
	}
}

// addedHeaders names the headers that a dead letter has beyond those of its original, apart from the ids. The largest
// comes first.
func addedHeaders(header nats.Header) []string {
	names := slices.Sorted(maps.Keys(header))
	added := transfer.FailureHeaders(names, natstopology.Conventions(), natstopology.Headers)
	slices.SortStableFunc(added, func(a, b string) int { return len(header.Get(b)) - len(header.Get(a)) })

	for _, name := range names {
		if strings.HasPrefix(name, natstopology.PrefixCarried) {
			added = append(added, name)
		}
	}
	return added
}

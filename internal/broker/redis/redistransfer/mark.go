package redistransfer

import (
	"context"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

// prepareMark lets a replay mark its copies, if the server says when each group got its name.
func (r *Route) prepareMark(ctx context.Context) {
	if r.MarkFor == "" || len(r.otherGroups) == 0 {
		return
	}

	// Read the topic's group last, so that it shows any swap of names that the other groups show.
	groups := slices.Concat(r.otherGroups, []string{r.Group})
	namedAt, err := r.conn.NamedAt(ctx, r.Stream, groups...)
	if err != nil {
		return
	}

	var newest time.Time
	for _, at := range namedAt {
		if at.After(newest) {
			newest = at
		}
	}

	work := topology.ManifestQueue{Name: r.MarkFor, Redis: &topology.RedisQueue{Stream: r.Stream, Group: r.Group}}
	r.marker = transfer.NewMarker(work, groups, namedAt, newest)
}

// addMark marks the copy of an entry that is known to have failed in the topic.
func (r *Route) addMark(e *Entry, fields []any) []any {
	if !r.marker.IsActive() {
		return fields
	}

	storedBy := redistopology.AddedAt(e.ID).Add(time.Millisecond) // an id has whole milliseconds
	mark := r.marker.Mark(redistopology.Decode(e.ID, "", e.Fields).Headers, storedBy)
	mark.Seal = redistopology.SealOf(r.Stream, fields)

	if value := mark.Encode(); value != "" {
		return append(fields, topology.HeaderReplayMark, value)
	}
	return fields
}

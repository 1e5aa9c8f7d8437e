package redistransfer

import (
	"context"
	"maps"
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
	namedAt, err := r.conn.NamedAt(ctx, r.Stream, slices.Concat(r.otherGroups, []string{r.Group})...)
	if err != nil {
		return
	}

	work := topology.ManifestQueue{Name: r.MarkFor, Redis: &topology.RedisQueue{Stream: r.Stream, Group: r.Group}}
	newest := slices.MaxFunc(slices.Collect(maps.Values(namedAt)), time.Time.Compare)
	r.marker = transfer.NewMarker(work, namedAt, newest)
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

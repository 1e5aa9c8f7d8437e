package redistransport

import (
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

// isSkippedBy reports whether an entry was replayed for another group. If that group is gone, this one may be the same
// under a new name.
func (s *session) isSkippedBy(mark topology.ReplayMark, e *entry) bool {
	return mark.Skips(s.b.queue, e.seal(*s.b.queue.Redis)) && s.hasOtherGroup(mark.Group)
}

// hasOtherGroup reports whether a group has existed beside this session's. It is false if the server does not say.
func (s *session) hasOtherGroup(name string) bool {
	if slices.Contains(s.otherGroups, name) {
		return true
	}

	s.otherGroups = nil
	for _, g := range s.b.conn.XInfoGroups(s.lifetime, s.b.queue.Redis.Stream).Val() {
		if g.Name != s.b.queue.Redis.Group {
			s.otherGroups = append(s.otherGroups, g.Name)
		}
	}
	return slices.Contains(s.otherGroups, name)
}

// seal returns the seal of the entry as it is stored, with its body in place.
func (e *entry) seal(q topology.RedisQueue) string {
	fields := slices.Clone(e.fields)
	for i := 0; i+1 < len(fields); i += 2 {
		if fields[i] == q.BodyField {
			fields[i+1] = string(e.body)
			break
		}
	}
	return redistopology.SealOf(q.Stream, fields)
}

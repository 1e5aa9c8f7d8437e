package redistransport

import (
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

// isSkippedBy reports whether an entry was replayed for another group. This group may be that one under a new name if
// that one is gone, or if this one was renamed after the replay began.
func (s *session) isSkippedBy(mark topology.ReplayMark, e *entry) bool {
	return mark.Skips(s.b.queue, e.seal(*s.b.queue.Redis)) && s.wasListed(mark) && s.hasOtherGroup(mark.Group)
}

// wasListed reports whether the session's group had its name when the mark was made. It is false if the server does not
// say.
func (s *session) wasListed(mark topology.ReplayMark) bool {
	q := s.b.queue.Redis
	if s.namedAt == nil {
		times, err := s.b.conn.NamedAt(s.lifetime, q.Stream, q.Group)
		namedAt, isKnown := times[q.Group]
		if err != nil || !isKnown {
			return false
		}
		s.namedAt = &namedAt
	}
	return !s.namedAt.After(mark.ListedAt)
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

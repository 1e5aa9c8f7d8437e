package ops

import (
	"cmp"
	"math"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// CompareUrgency sorts topics worst first: broken queues, blocked work, failed messages, unknown counts, then the rest.
// Within each class, more failed messages come first, and then a longer backlog.
func CompareUrgency(a, b Status) int {
	return cmp.Or(
		cmp.Compare(a.urgency(), b.urgency()),
		cmp.Compare(b.Messages(topology.RoleDeadLetter, topology.RoleParked), a.Messages(topology.RoleDeadLetter, topology.RoleParked)),
		cmp.Compare(b.Messages(topology.RoleWork), a.Messages(topology.RoleWork)),
		cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.VHost, b.VHost),
	)
}

// urgency returns the index of the topic's class in the list at [CompareUrgency]. 0 is the worst.
func (s Status) urgency() int {
	switch {
	case slices.ContainsFunc(s.Queues, func(q Queue) bool { return q.Missing || q.State != "" || q.Migration != "" }):
		return 0
	case s.Problems() > 0:
		return 1
	case len(s.NeedsAttention) > 0:
		return 2
	case len(s.Unchecked) > 0:
		return 3
	}
	return 4
}

// Problems counts the entries of NeedsAttention, except the entries that report dead letters or parked messages (one
// for each queue).
func (s Status) Problems() int {
	return len(s.NeedsAttention) - int(min(1, s.Messages(topology.RoleDeadLetter))+min(1, s.Messages(topology.RoleParked)))
}

// Messages sums the known message counts of the queues that have these roles.
func (s Status) Messages(roles ...topology.Role) (n int64) {
	for _, q := range s.Queues {
		if q.Messages != nil && slices.Contains(roles, q.Role) {
			n += *q.Messages
		}
	}
	return n
}

// CompareDepth sorts queues worst first: missing queues, then by message count. An unknown count comes before 0.
func CompareDepth(a, b Queue) int {
	weight := func(q Queue) float64 {
		switch {
		case q.Missing:
			return math.Inf(1)
		case q.Messages == nil:
			return 0.5
		}
		return float64(*q.Messages)
	}
	return cmp.Or(cmp.Compare(weight(b), weight(a)), cmp.Compare(a.Name, b.Name))
}

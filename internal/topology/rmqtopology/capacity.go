package rmqtopology

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Unlimited is a limit that a queue does not have.
const Unlimited = math.MaxInt64

// Capacity is how much a queue holds.
type Capacity struct {
	// Messages and Bytes bound what is ready in it.
	Messages, Bytes int64
	// Refuses says that a full queue keeps what it has and takes no more. Any other drops its oldest messages.
	Refuses bool
}

// Boundless is the capacity of a queue without limits.
func Boundless() Capacity { return Capacity{Messages: Unlimited, Bytes: Unlimited} }

// Capacity is that of the queue under a vhost's policies.
func (q Queue) Capacity(policies []Policy) Capacity {
	settings := q.Settings().Clone()
	for _, e := range q.Effects(policies, "") {
		effective, _ := topology.ParseCanonical(map[string]string{e.Key: e.Effective}) // it was written as that
		maps.Copy(settings, effective)
	}
	limit := func(key string) int64 {
		if n, ok := settings[key].(int64); ok {
			return n
		}
		return Unlimited
	}
	overflow := settings[ArgOverflow]
	return Capacity{Messages: limit(ArgMaxLength), Bytes: limit(ArgMaxLengthBytes), Refuses: overflow != nil && overflow != "drop-head"}
}

// PlannedCapacity is what it will be when the queue's own policy among them is written or, where it is to have none, deleted.
func (q Queue) PlannedCapacity(policies []Policy) Capacity {
	return q.Capacity(q.foreign(policies))
}

// PlannedLimits are the limits of [Queue.PlannedCapacity] that other policies than the queue's own decide.
func (q Queue) PlannedLimits(policies []Policy) []Effect {
	return slices.DeleteFunc(q.Effects(q.foreign(policies), ""), func(e Effect) bool { return e.Key != ArgMaxLength && e.Key != ArgMaxLengthBytes })
}

func (q Queue) foreign(policies []Policy) []Policy {
	return slices.DeleteFunc(slices.Clone(policies), func(p Policy) bool { return p.owner() == q.Name })
}

// Shortfall says why so many messages of a queue that had the capacity before do not fit into c; "" where they do.
func (c Capacity) Shortfall(before Capacity, messages int64) string {
	dropsNow := before.Refuses && !c.Refuses // a queue that refuses may hold more than its limit
	switch short := messages > c.Messages && (c.Messages < before.Messages || dropsNow); {
	case short && c.Refuses:
		return fmt.Sprintf("with %s = %d the queue would reject some of them", ArgMaxLength, c.Messages)
	case short:
		return fmt.Sprintf("with %s = %d the broker would drop the oldest of them", ArgMaxLength, c.Messages)
	case messages > 0 && !c.Refuses && c.Bytes != Unlimited && (c.Bytes < before.Bytes || dropsNow):
		return fmt.Sprintf("with %s = %d the broker may drop the oldest of them, because their current size is unknown", ArgMaxLengthBytes, c.Bytes)
	default:
		return ""
	}
}

// Below reports whether any number of messages has a [Capacity.Shortfall]: only then need they be counted.
func (c Capacity) Below(before Capacity) bool { return c.Shortfall(before, Unlimited) != "" }

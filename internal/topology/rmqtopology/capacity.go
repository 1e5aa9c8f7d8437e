package rmqtopology

import (
	"fmt"
	"math"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Unlimited is the value of a limit that is not set.
const Unlimited = math.MaxInt64

// Capacity is a queue's length limits and overflow behaviour.
type Capacity struct {
	// Messages and Bytes limit the ready messages.
	Messages, Bytes int64
	// RejectsWhenFull is true if a full queue rejects new messages. Otherwise it drops its oldest messages.
	RejectsWhenFull bool
}

// UnlimitedCapacity is the capacity of a queue without limits.
func UnlimitedCapacity() Capacity { return Capacity{Messages: Unlimited, Bytes: Unlimited} }

// Capacity returns the queue's capacity under a vhost's policies. If they tie, it has the worst of each contender.
func (q Queue) Capacity(policies []Policy) Capacity {
	worst := q.capacityUnder(policies)

	for _, isOperator := range []bool{false, true} {
		contenders := q.Contenders(policies, "", isOperator)
		for _, winner := range contenders[min(1, len(contenders)):] {
			worst = worst.orWorse(q.capacityUnder(Winning(policies, contenders, winner)))
		}
	}
	return worst
}

func (c Capacity) orWorse(other Capacity) Capacity {
	isUnlimited := func(c Capacity) bool { return c.Messages == Unlimited && c.Bytes == Unlimited }
	switch {
	case isUnlimited(other):
		return c
	case isUnlimited(c):
		return other
	}

	return Capacity{
		Messages:        min(c.Messages, other.Messages),
		Bytes:           min(c.Bytes, other.Bytes),
		RejectsWhenFull: c.RejectsWhenFull && other.RejectsWhenFull,
	}
}

func (q Queue) capacityUnder(policies []Policy) Capacity {
	settings := q.EffectiveSettings(policies, "")
	limit := func(key string) int64 {
		if n, ok := settings[key].(int64); ok {
			return n
		}
		return Unlimited
	}
	overflow, _ := settings[ArgOverflow].(string)
	return Capacity{
		Messages: limit(ArgMaxLength), Bytes: limit(ArgMaxLengthBytes),
		RejectsWhenFull: rejectsWhenFull(q.Type, overflow),
	}
}

// rejectsWhenFull reports whether an overflow setting makes a full queue reject new messages. A quorum queue takes
// reject-publish-dlx for drop-head.
func rejectsWhenFull(kind topology.QueueType, overflow string) bool {
	return overflow == "reject-publish" || overflow == "reject-publish-dlx" && kind != Quorum
}

// PlannedCapacity returns the capacity after terraform apply. The provider may write a policy for this queue alone,
// called its own policy. The apply replaces that policy with q.Policy, or deletes it if q.Policy is nil.
func (q Queue) PlannedCapacity(policies []Policy) Capacity {
	return q.Capacity(q.withoutOwnPolicy(policies))
}

// PlannedLimits returns the limits of [Queue.PlannedCapacity] that come from policies other than the queue's own.
func (q Queue) PlannedLimits(policies []Policy) []Effect {
	return slices.DeleteFunc(q.Effects(q.withoutOwnPolicy(policies), ""), func(e Effect) bool {
		return e.Key != ArgMaxLength && e.Key != ArgMaxLengthBytes
	})
}

func (q Queue) withoutOwnPolicy(policies []Policy) []Policy {
	return slices.DeleteFunc(slices.Clone(policies), func(p Policy) bool { return p.owner() == q.Name })
}

// Shortfall explains why a queue's messages no longer fit if its capacity changes from before to c. It returns "" if
// they fit.
func (c Capacity) Shortfall(before Capacity, messages int64) string {
	// A reject-publish queue may have more messages than its limit. Switching it to drop-head drops that excess, even
	// if the limit stays the same.
	startsDropping := before.RejectsWhenFull && !c.RejectsWhenFull
	switch exceedsLimit := messages > c.Messages && (c.Messages < before.Messages || startsDropping); {
	case exceedsLimit && c.RejectsWhenFull:
		return fmt.Sprintf("with %s = %d the queue would reject some of them", ArgMaxLength, c.Messages)
	case exceedsLimit:
		return fmt.Sprintf("with %s = %d the broker would drop the oldest of them", ArgMaxLength, c.Messages)
	case messages > 0 && !c.RejectsWhenFull && c.Bytes != Unlimited && (c.Bytes < before.Bytes || startsDropping):
		return fmt.Sprintf("with %s = %d the broker may drop the oldest of them, because their current size is unknown", ArgMaxLengthBytes, c.Bytes)
	default:
		return ""
	}
}

// MayFallShortOf reports whether a [Capacity.Shortfall] is possible at all. If not, the caller need not count the
// messages.
func (c Capacity) MayFallShortOf(before Capacity) bool { return c.Shortfall(before, Unlimited) != "" }

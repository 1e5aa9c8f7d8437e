package consumer

import "sync/atomic"

// The topics of a process share one budget for their waiting and prefetched messages. A small part is divided evenly,
// so that a full topic starves no other. Any topic may use the rest, and waiting messages come before prefetched ones.
const (
	dividedBytes = 16 << 20
	pooledBytes  = 48 << 20
	// processBytes leaves room for the garbage collector and the clients in a pod of 256 MiB.
	processBytes = dividedBytes + pooledBytes

	// plentifulBytes is how much memory waiting retries may use before they shed their messages.
	plentifulBytes = MaxWaitingBytes / 2
	// taskBytes estimates the memory of a waiting or prefetched message, apart from its body.
	taskBytes = 1500
)

// processBudget is the budget of the consumers that [Follow] opens.
var processBudget budget

// budget has the sums of its members' claims. Members read and change it without a lock, so they can overshoot it by
// one change each.
type budget struct {
	members atomic.Int64
	// waiting and total are the members' parts of the pool: without and with their prefetch.
	waiting, total atomic.Int64
}

// claim is a member's part of a budget. The scheduler's lock guards it.
type claim struct {
	// budget is nil unless the consumer runs and shares one.
	budget         *budget
	waiting, total int
}

func (c *claim) join(b *budget) {
	c.budget = b
	b.members.Add(1)
}

func (c *claim) leave() {
	if c.budget == nil {
		return
	}
	c.use(usage{})
	c.budget.members.Add(-1)
	c.budget = nil
}

func (c *claim) evenShare() int { return dividedBytes / int(c.budget.members.Load()) }

// usage estimates a member's memory, by what its messages do.
type usage struct{ waiting, prefetched, running int }

// use records the member's memory.
func (c *claim) use(u usage) {
	if c.budget == nil {
		return
	}
	share := c.evenShare()

	// Workers always get their messages. These take only a part of the pool, so that large healthy messages cannot
	// leave a failing topic without capacity.
	running := min(u.running, 2*share)
	waiting := running + max(0, u.waiting-share)
	total := running + max(0, u.waiting+u.prefetched-share)

	if waiting != c.waiting || total != c.total {
		c.budget.waiting.Add(int64(waiting - c.waiting))
		c.budget.total.Add(int64(total - c.total))
		c.waiting = waiting
		c.total = total
	}
}

// allowance is the memory that the other members leave to a consumer. The zero value sets no limit.
type allowance struct {
	// isShared is false if there is no other member.
	isShared bool
	// waiting limits the waiting messages, and total limits them together with the prefetch. kept replaces
	// plentifulBytes.
	waiting, total, kept int
}

func (c *claim) allowance() allowance {
	if c.budget == nil || c.budget.members.Load() == 1 {
		return allowance{}
	}
	share := c.evenShare()
	othersWaiting := int(c.budget.waiting.Load()) - c.waiting
	othersTotal := int(c.budget.total.Load()) - c.total

	return allowance{
		isShared: true,
		waiting:  share + max(0, pooledBytes-othersWaiting),
		total:    share + max(0, pooledBytes-othersTotal),
		kept:     max(share/2, plentifulBytes-othersWaiting),
	}
}

// keptBytes is how much memory the waiting retries may use before they shed their messages.
func (a allowance) keptBytes() int {
	if !a.isShared {
		return plentifulBytes
	}
	return a.kept
}

package ops

import (
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
)

// Retry is one retry of a message that always fails.
type Retry struct {
	// Number counts retries from 1. The field Where names the place in which the message waits.
	Number int    `json:"retry"`
	Where  string `json:"waits_in"`
	// Delay is the wait before this retry, and At is the retry's time since the first delivery, both without jitter.
	// DelayMin, DelayMax, Earliest and Latest are their bounds with jitter.
	Delay    topology.Duration `json:"delay"`
	DelayMin topology.Duration `json:"delay_min"`
	DelayMax topology.Duration `json:"delay_max"`
	Earliest topology.Duration `json:"earliest"`
	At       topology.Duration `json:"at"`
	Latest   topology.Duration `json:"latest"`
	// GivenUp says that this retry never happens, because the message's age has reached the policy's GiveUpAfter.
	// MayGiveUp says that this is the case if jitter makes all earlier delays as long as possible.
	GivenUp   bool `json:"given_up,omitempty"`
	MayGiveUp bool `json:"may_be_given_up,omitempty"`
}

// Schedule lists the retries of a message that always fails, if each attempt takes the handling time.
func Schedule(m topology.Manifest, handlingTime time.Duration) []Retry {
	out := make([]Retry, 0, m.Retry.MaxRetries)
	var earliest, at, latest time.Duration
	for n := range m.Retry.MaxRetries {
		location, delay, minDelay, maxDelay := retryWait(m, n)
		// The consumer decides whether to give up after the handler returns, so the message's age includes the handling
		// time.
		earliest, at, latest = earliest+handlingTime, at+handlingTime, latest+handlingTime
		limit := time.Duration(m.Retry.GiveUpAfter)
		r := Retry{
			Number: n + 1, Where: location, Delay: topology.Duration(delay), DelayMin: topology.Duration(minDelay),
			DelayMax: topology.Duration(maxDelay),
			GivenUp:  topology.GivesUp(earliest, true, limit), MayGiveUp: topology.GivesUp(latest, true, limit),
		}
		earliest, at, latest = earliest+minDelay, at+delay, latest+maxDelay
		r.Earliest, r.At, r.Latest = topology.Duration(earliest), topology.Duration(at), topology.Duration(latest)
		out = append(out, r)
		if r.GivenUp {
			break
		}
	}
	return out
}

// retryWait returns the location and delay of retry n, counted from 0, and the delay's bounds with jitter.
func retryWait(m topology.Manifest, n int) (location string, delay, minDelay, maxDelay time.Duration) {
	if m.Retry.Strategy == topology.BrokerDelayed {
		delay = min(time.Duration(m.Retry.DelayMin)*time.Duration(n+1), time.Duration(m.Retry.DelayMax))
		return "the broker", delay, delay, delay
	}
	tier := topology.TierFor(n, len(m.Retry.Delays))
	delay = time.Duration(m.Retry.Delays[tier])
	if m.Retry.Strategy == topology.InPlace || m.Retry.Strategy == topology.Hybrid && delay < time.Duration(m.Retry.HoldFrom) {
		location = "the consumer"
		minDelay, maxDelay = topology.Jitter(delay, m.Retry.Jitter, 0), topology.Jitter(delay, m.Retry.Jitter, 1)
		// If the broker delays the retry, it rounds the delay up to a multiple of DelayStep. A sequenced topic's
		// retries stay in the consumer.
		if step := brokers.All.Capabilities(m, topology.RoleWork).DelayStep; step > 0 && m.Sequence == nil {
			location, minDelay, maxDelay = "the queue", topology.RoundUp(minDelay, step), topology.RoundUp(maxDelay, step)
		}
		return location, delay, minDelay, maxDelay
	}
	// The retry waits in a hold queue. For jitter, one step of the ladder (a tier) can have several hold queues
	// (shards) with different delays. Use their shortest and longest delays as the bounds, and the first shard as the
	// location.
	minDelay, maxDelay = delay, delay
	for _, q := range m.HoldQueues {
		if q.Tier == tier {
			location = q.Name
			minDelay, maxDelay = min(minDelay, time.Duration(q.Delay)), max(maxDelay, time.Duration(q.Delay))
		}
	}
	for _, q := range m.HoldQueues {
		if q.Tier == tier && q.Shard == 0 {
			location = q.Name
		}
	}
	return location, delay, minDelay, maxDelay
}

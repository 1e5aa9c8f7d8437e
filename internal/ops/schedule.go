package ops

import (
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
)

// Retry is one retry of a message that always fails.
type Retry struct {
	// Number counts retries from 1. Where names the place in which the message waits.
	Number int    `json:"retry"`
	Where  string `json:"waits_in"`
	// Delay is the wait before this retry, and At is the retry's time since the first delivery, both without jitter.
	// DelayMin, DelayMax, Earliest and Latest are their bounds with jitter.
	Delay     topology.Duration `json:"delay"`
	DelayMin  topology.Duration `json:"delay_min"`
	DelayMax  topology.Duration `json:"delay_max"`
	Earliest  topology.Duration `json:"earliest"`
	At        topology.Duration `json:"at"`
	Latest    topology.Duration `json:"latest"`
	GivenUp   bool              `json:"given_up,omitempty"`
	MayGiveUp bool              `json:"may_be_given_up,omitempty"`
}

// Schedule lists the retries of a message that always fails, if each attempt takes the handling time.
func Schedule(m topology.Manifest, handling time.Duration) []Retry {
	out := make([]Retry, 0, m.Retry.MaxRetries)
	var earliest, at, latest time.Duration
	for n := range m.Retry.MaxRetries {
		where, delay, least, most := retryWait(m, n)
		// The consumer decides whether to give up after the handler returns, so the message's age includes the handling
		// time.
		earliest, at, latest = earliest+handling, at+handling, latest+handling
		limit := time.Duration(m.Retry.GiveUpAfter)
		r := Retry{
			Number: n + 1, Where: where, Delay: topology.Duration(delay), DelayMin: topology.Duration(least), DelayMax: topology.Duration(most),
			GivenUp: topology.GivesUp(earliest, true, limit), MayGiveUp: topology.GivesUp(latest, true, limit),
		}
		earliest, at, latest = earliest+least, at+delay, latest+most
		r.Earliest, r.At, r.Latest = topology.Duration(earliest), topology.Duration(at), topology.Duration(latest)
		out = append(out, r)
		if r.GivenUp {
			break
		}
	}
	return out
}

// retryWait is where and how long the n-th retry, from 0, waits.
func retryWait(m topology.Manifest, n int) (where string, delay, least, most time.Duration) {
	if m.Retry.Strategy == topology.BrokerDelayed {
		delay = min(time.Duration(m.Retry.DelayMin)*time.Duration(n+1), time.Duration(m.Retry.DelayMax))
		return "the broker", delay, delay, delay
	}
	tier := topology.TierFor(n, len(m.Retry.Delays))
	delay = time.Duration(m.Retry.Delays[tier])
	if m.Retry.Strategy == topology.InPlace || m.Retry.Strategy == topology.Hybrid && delay < time.Duration(m.Retry.HoldFrom) {
		where = "the consumer"
		least, most = topology.Jitter(delay, m.Retry.Jitter, 0), topology.Jitter(delay, m.Retry.Jitter, 1)
		if step := brokers.All.Capabilities(m, topology.RoleWork).DelayStep; step > 0 && m.Sequence == nil { // the broker waits in whole steps, and never shorter
			where, least, most = "the queue", topology.RoundUp(least, step), topology.RoundUp(most, step)
		}
		return where, delay, least, most
	}
	least, most = delay, delay
	for _, q := range m.HoldQueues {
		if q.Tier == tier {
			where = q.Name
			least, most = min(least, time.Duration(q.Delay)), max(most, time.Duration(q.Delay))
		}
	}
	for _, q := range m.HoldQueues {
		if q.Tier == tier && q.Shard == 0 {
			where = q.Name
		}
	}
	return where, delay, least, most
}

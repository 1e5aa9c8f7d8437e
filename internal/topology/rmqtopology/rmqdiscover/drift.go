package rmqdiscover

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// omittedHold is a queue that is named like one of a topic's hold queues, but is not in its ladder.
type omittedHold struct {
	name string
	// drift says how the queue differs from the convention. It is "" if the queue is left out only because the ladder
	// has a gap.
	drift string
}

// omittedHoldQueues examines the queues that are named like the topic's hold queues but are not in its ladder (the
// recognised hold queues, refs).
func (v *Index) omittedHoldQueues(r rmqtopology.Recognised, refs []rmqtopology.HoldRef) (omitted []omittedHold) {
	if _, err := (rmqtopology.Spec{Identity: r.Identity, HoldDelays: []time.Duration{time.Second}}).BuildLadder(); err != nil {
		return nil // the convention's applications make and remove their hold queues themselves
	}
	for _, q := range v.withPrefix(r.Topic) {
		if slices.ContainsFunc(refs, func(ref rmqtopology.HoldRef) bool { return ref.Name == q.Name }) {
			continue
		}
		live := v.liveQueue(r.Convention, topology.RoleHold, q.Name)
		ttl, hasTTL := live.Arguments[rmqtopology.ArgMessageTTL].(int64)
		want, nameHasDelay, ok := expectedHoldQueue(r, q.Name, time.Duration(ttl)*time.Millisecond)
		if !ok {
			continue
		}
		var reasons []string
		for _, d := range rmqtopology.DiffQueue(want, live) {
			switch {
			case d.Meaning == topology.EqualInEffect || d.Want == "": // extra arguments do not exclude a queue
			case d.Key == rmqtopology.ArgMessageTTL && !nameHasDelay:
			default:
				reasons = append(reasons, d.String())
			}
		}
		if !nameHasDelay && !hasTTL {
			reasons = append(reasons, "It has no "+rmqtopology.ArgMessageTTL+".")
		}
		omitted = append(omitted, omittedHold{q.Name, strings.TrimSuffix(strings.Join(reasons, " "), ".")})
	}
	return omitted
}

// shardSuffix matches the suffix of a tier's shard queues. The first shard has no suffix.
var shardSuffix = regexp.MustCompile(`\.s([0-9]+)$`)

// expectedHoldQueue computes the topic's hold queue of this name. ok is false if the topic can have no such queue.
// nameHasDelay reports whether the name states the delay. If it does not, the delay is ttl.
func expectedHoldQueue(
	r rmqtopology.Recognised, name string, ttl time.Duration,
) (q rmqtopology.Queue, nameHasDelay, ok bool) {
	if !strings.HasPrefix(name, r.Topic) {
		return q, false, false
	}
	tier, shard, rest := 0, 0, name
	if match := shardSuffix.FindStringSubmatchIndex(name); match != nil {
		shard, _ = strconv.Atoi(name[match[2]:match[3]])
		rest = name[:match[0]]
	}
	// The name ends in a delay, as in "orders-hold-5s", or in a tier number from 1, as in "orders.retry.2".
	rest = rest[strings.LastIndexAny(rest, "-.")+1:]
	delay, err := topology.ParseDuration(rest)
	if n, atoiErr := strconv.Atoi(rest); atoiErr == nil && n > 0 {
		tier, delay = n-1, max(ttl, time.Second)
	} else if err != nil {
		return q, false, false
	} else {
		nameHasDelay = shard == 0
	}
	if r.Shards == 0 && r.HoldQueueName(tier, delay, shard) != name {
		return q, false, false
	}
	objects, err := rmqtopology.Spec{Identity: r.Identity, HoldDelays: []time.Duration{delay}, SequenceShards: r.Shards}.BuildLadder()
	if err != nil {
		return q, false, false
	}
	for _, q := range objects.Queues {
		if r.Shards == 0 || q.Name == name {
			return q, nameHasDelay, true // a queue's arguments do not depend on its tier
		}
	}
	return q, false, false
}

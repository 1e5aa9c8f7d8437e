package rmqdiscover

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// leftOfLadder examines the queues that are named like the topic's hold queues but are not in its ladder. drifted has a
// sentence for each queue that differs from the convention. missed names the queues that match the convention, but are
// left out because the ladder has a gap.
func (v *Index) leftOfLadder(r rmqtopology.Recognised, refs []rmqtopology.HoldRef) (drifted, missed []string) {
	if _, err := (rmqtopology.Spec{Identity: r.Identity, HoldDelays: []time.Duration{time.Second}}).BuildLadder(); err != nil {
		return nil, nil // the convention's applications make and remove their hold queues themselves
	}
	for _, q := range v.withPrefix(r.Topic) {
		if slices.ContainsFunc(refs, func(ref rmqtopology.HoldRef) bool { return ref.Name == q.Name }) {
			continue
		}
		live, _ := v.live(q.Name)
		ttl, expires := live.Arguments[rmqtopology.ArgMessageTTL].(int64)
		want, timed, ok := holdQueue(r, q.Name, time.Duration(ttl)*time.Millisecond)
		if !ok {
			continue
		}
		var why []string
		for _, d := range rmqtopology.DiffQueue(want, live) {
			switch {
			case d.Meaning == topology.EqualInEffect || d.Want == "": // extra arguments do not exclude a queue
			case d.Key == rmqtopology.ArgMessageTTL && !timed:
			default:
				why = append(why, d.String())
			}
		}
		if !timed && !expires {
			why = append(why, rmqtopology.ArgMessageTTL+": want the delay in milliseconds, live absent")
		}
		if len(why) == 0 {
			missed = append(missed, q.Name)
			continue
		}
		drifted = append(drifted, fmt.Sprintf("hold queue %q is omitted from the ladder, because it differs from the convention: %s", q.Name, strings.Join(why, "; ")))
	}
	return drifted, missed
}

// shardEnding matches the suffix of a tier's shard queues. The first shard has no suffix.
var shardEnding = regexp.MustCompile(`\.s([0-9]+)$`)

// holdQueue computes the topic's hold queue of this name. ok is false if the topic can have no such queue. timed
// reports whether the name states the delay. If it does not, the delay is ttl.
func holdQueue(r rmqtopology.Recognised, name string, ttl time.Duration) (q rmqtopology.Queue, timed, ok bool) {
	if !strings.HasPrefix(name, r.Topic) {
		return q, false, false
	}
	tier, shard, rest := 0, 0, name
	if at := shardEnding.FindStringSubmatchIndex(name); at != nil {
		shard, _ = strconv.Atoi(name[at[2]:at[3]])
		rest = name[:at[0]]
	}
	rest = rest[strings.LastIndexAny(rest, "-.")+1:]
	delay, err := topology.ParseDuration(rest)
	if n, notNumber := strconv.Atoi(rest); notNumber == nil && n > 0 {
		tier, delay = n-1, max(ttl, time.Second)
	} else if err != nil {
		return q, false, false
	} else {
		timed = shard == 0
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
			return q, timed, true // a queue's arguments do not depend on its tier
		}
	}
	return q, false, false
}

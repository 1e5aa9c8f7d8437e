package rmqdiscover

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/definitions"
)

// Index is a vhost, indexed for recognising topics.
type Index struct {
	definitions.Snapshot
	queues    map[string]definitions.Queue
	exchanges map[string]definitions.Exchange
	// inbound has the bindings by their destination.
	inbound map[destination][]rmqtopology.Binding
	// shown has the queues, sorted by name. Each queue's arguments include the settings of its own policy.
	shown []rmqtopology.Queue
	// byDeadLetterKey has the queues with a message TTL, by dead-letter routing key.
	byDeadLetterKey map[string][]rmqtopology.Queue
}

// destination is a queue or an exchange.
type destination struct {
	name     string
	exchange bool
}

func destinationOf(b rmqtopology.Binding) destination {
	return destination{b.Destination, b.DestinationType == rmqtopology.BindingToExchange}
}

// NewIndex indexes a vhost.
func NewIndex(s definitions.Snapshot) *Index {
	v := &Index{Snapshot: s, queues: map[string]definitions.Queue{}, exchanges: map[string]definitions.Exchange{}, inbound: map[destination][]rmqtopology.Binding{}}
	v.byDeadLetterKey = map[string][]rmqtopology.Queue{}
	own := rmqtopology.OwnPolicies(s.Policies)
	for _, q := range s.Queues {
		v.queues[q.Name] = q
		shown := rmqtopology.Queue{Name: q.Name, Arguments: q.Arguments}
		if p, ok := own[q.Name]; ok {
			shown.Arguments = p.Over(q.Arguments)
		}
		v.shown = append(v.shown, shown)
		if key, ok := shown.Arguments[rmqtopology.ArgDeadLetterKey].(string); ok && shown.Arguments[rmqtopology.ArgMessageTTL] != nil {
			v.byDeadLetterKey[key] = append(v.byDeadLetterKey[key], shown)
		}
	}
	slices.SortFunc(v.shown, func(a, b rmqtopology.Queue) int { return strings.Compare(a.Name, b.Name) })
	for _, e := range s.Exchanges {
		v.exchanges[e.Name] = e
	}
	for _, b := range s.Bindings {
		v.inbound[destinationOf(b)] = append(v.inbound[destinationOf(b)], b)
	}
	return v
}

// Inbound returns the bindings that route to a queue.
func (v *Index) Inbound(queue string) []rmqtopology.Binding {
	return v.inbound[destination{name: queue}]
}

// withPrefix returns the queues whose names start with a prefix.
func (v *Index) withPrefix(prefix string) []rmqtopology.Queue {
	from, _ := slices.BinarySearchFunc(v.shown, prefix, func(q rmqtopology.Queue, name string) int { return strings.Compare(q.Name, name) })
	to := from
	for to < len(v.shown) && strings.HasPrefix(v.shown[to].Name, prefix) {
		to++
	}
	return v.shown[from:to]
}

// holdsOf returns the queues whose messages expire to a topic's work queue or shards.
func (v *Index) holdsOf(r rmqtopology.Recognised) []rmqtopology.Queue {
	holds := slices.Clone(v.byDeadLetterKey[r.WorkQueueName()])
	for shard := 0; r.ShardQueueName(shard) != "" && len(v.byDeadLetterKey[r.ShardQueueName(shard)]) > 0; shard++ {
		holds = append(holds, v.byDeadLetterKey[r.ShardQueueName(shard)]...)
	}
	return holds
}

// live returns a queue for comparison with the computed queue. Its arguments include the settings of its own policy.
func (v *Index) live(name string) (q rmqtopology.LiveQueue, viaPolicy bool) {
	have := v.queues[name]
	q = rmqtopology.LiveQueue{Name: name, Type: have.Type, Durable: have.Durable, AutoDelete: have.AutoDelete, Exclusive: have.Exclusive, Arguments: have.Arguments}
	if own := v.ownPolicy(name); own != nil {
		q.Arguments, viaPolicy = own.Over(have.Arguments), true
	}
	return q, viaPolicy
}

// ownPolicy returns a queue's own policy, or nil if that is missing or does not apply to the queue.
func (v *Index) ownPolicy(name string) *rmqtopology.Policy {
	own := rmqtopology.OwnPolicy(name, v.Policies)
	if own == nil || len((rmqtopology.Queue{Name: name, Type: v.queues[name].Type}).Policies([]rmqtopology.Policy{*own}, "")) == 0 {
		return nil
	}
	return own
}

// copied returns the settings that were merged into a queue's own policy from another policy, or nil.
func (v *Index) copied(name string) topology.Arguments {
	q := rmqtopology.Queue{Name: name, Type: v.queues[name].Type}
	if v.ownPolicy(name) == nil {
		return nil
	}
	if others := q.Others(v.Policies, ""); len(others) > 0 && !others[0].MayMatch(q) {
		return others[0].Over(nil)
	}
	return nil
}

// Topics returns the topics of these conventions that keep accepts. If several conventions match a topic, the closest
// match wins. A queue belongs to one topic.
func (v *Index) Topics(conventions []topology.Convention, group string, keep func(Topic) bool) []Topic {
	found := map[string][]rmqtopology.Recognised{}
	var names []string
	for _, c := range conventions {
		like := rmqtopology.Identity{VHost: v.VHost, Convention: c}
		if c.HasConsumerGroups() {
			like.ConsumerGroup = group
		}
		for _, r := range rmqtopology.RecogniseTopics(like, v.shown) {
			if found[r.Topic] == nil {
				names = append(names, r.Topic)
			}
			found[r.Topic] = append(found[r.Topic], v.grouped(r))
		}
	}
	var all []rmqtopology.Recognised
	for _, name := range names {
		all = append(all, v.closest(found[name]))
	}
	slices.SortFunc(all, func(a, b rmqtopology.Recognised) int {
		if a.WorkQueue != b.WorkQueue { // a topic with a work queue claims its queues first
			if a.WorkQueue {
				return -1
			}
			return 1
		}
		return strings.Compare(a.Topic, b.Topic)
	})
	holds := map[string]bool{} // a drifted hold queue may look like another convention's work queue
	for _, r := range all {
		for _, q := range v.withPrefix(r.Topic) {
			if _, _, ok := holdQueue(r, q.Name, time.Second); ok {
				holds[q.Name] = true
			}
		}
	}
	var out []Topic
	for _, r := range v.apart(slices.DeleteFunc(all, func(r rmqtopology.Recognised) bool { return holds[r.Topic] || !keep(v.imported(r)) })) {
		out = append(out, v.imported(r))
	}
	return out
}

// grouped infers a topic's consumer group from its dead-letter queue's name, if the convention has groups and the
// caller gave none.
func (v *Index) grouped(r rmqtopology.Recognised) rmqtopology.Recognised {
	if r.ConsumerGroup != "" || !r.Convention.HasConsumerGroups() || r.DeadLetterQueue == "" || r.DeadLetterQueue == r.DeadLetterQueueName() {
		return r
	}
	ending := strings.TrimPrefix(r.DeadLetterQueueName(), r.Topic)
	group, ok := strings.CutSuffix(strings.TrimPrefix(r.DeadLetterQueue, r.Topic+"-"), ending)
	if !ok || group == "" {
		return r
	}
	like := r.Identity
	like.ConsumerGroup = group
	for _, other := range rmqtopology.RecogniseTopics(like, slices.Concat(v.withPrefix(r.Topic), v.holdsOf(r))) {
		if other.Topic == r.Topic && other.DeadLetterQueue == other.DeadLetterQueueName() {
			return other
		}
	}
	return r
}

// closest picks the candidate with the most parts that exist under its convention's names. A tie goes to the candidate
// whose computed queues are closest to the live queues.
func (v *Index) closest(candidates []rmqtopology.Recognised) rmqtopology.Recognised {
	most := 0
	for _, c := range candidates {
		most = max(most, parts(c))
	}
	candidates = slices.DeleteFunc(slices.Clone(candidates), func(c rmqtopology.Recognised) bool { return parts(c) < most })
	first := candidates[0]
	role, name := topology.RoleWork, first.WorkQueueName()
	switch {
	case first.WorkQueue:
	case first.DeadLetterQueue != "":
		role, name = topology.RoleDeadLetter, first.DeadLetterQueue
	case first.ParkedQueue != "":
		role, name = topology.RoleParked, first.ParkedQueue
	}
	live, _ := v.live(name)
	if id, ok := rmqtopology.GuessIdentity(role, v.VHost, name, live.Arguments); ok {
		for _, c := range candidates {
			if c.Convention == id.Convention {
				return c
			}
		}
	}
	return first
}

// parts counts the topic's parts that exist under the convention's names.
func parts(r rmqtopology.Recognised) int {
	n := 0
	for _, there := range []bool{r.WorkQueue, r.DeadLetterQueue != "" && r.DeadLetterQueue == r.DeadLetterQueueName(), r.ParkedQueue != "", r.Ladder} {
		if there {
			n++
		}
	}
	return n
}

// apart removes from each topic the queues that an earlier topic already has.
func (v *Index) apart(all []rmqtopology.Recognised) []rmqtopology.Recognised {
	taken := map[string]bool{}
	take := func(name *string) {
		if taken[*name] {
			*name = ""
		}
		taken[*name] = true
	}
	var out []rmqtopology.Recognised
	for _, r := range all {
		take(&r.DeadLetterQueue)
		take(&r.ParkedQueue)
		if r.Ladder {
			refs, _ := r.RecogniseLadder(v.holdsOf(r))
			for _, ref := range refs {
				r.Ladder = r.Ladder && !taken[ref.Name]
				taken[ref.Name] = true
			}
		}
		if r.WorkQueue || r.Ladder || r.DeadLetterQueue != "" || r.ParkedQueue != "" {
			out = append(out, r)
		}
	}
	return out
}

// Extra returns the live arguments that the convention does not compute, if they are the same on all queues. left
// describes the other differences.
func (v *Index) Extra(queues []rmqtopology.Queue) (extra topology.Arguments, left []string) {
	same := true
	for i, q := range queues {
		live, _ := v.live(q.Name)
		own, copied := topology.Arguments{}, v.copied(q.Name)
		for _, d := range rmqtopology.DiffQueue(q, live) {
			if d.Meaning == topology.EqualInEffect {
				continue
			}
			value, there := live.Arguments[d.Key]
			switch {
			case !there || d.Want != "":
				left = append(left, fmt.Sprintf("queue %q: %s", q.Name, d))
			case copied[d.Key] != nil && topology.CanonicalJSON(copied[d.Key]) == d.Live:
			default:
				own[d.Key] = value
			}
		}
		if i > 0 && topology.CanonicalJSON(own) != topology.CanonicalJSON(extra) {
			same = false
		}
		extra = own
	}
	if !same {
		return nil, append(left, "its queues differ in arguments that the convention does not set")
	}
	return extra, left
}

// Merged reports whether any of the queues' own policies was merged with another one.
func (v *Index) Merged(queues []rmqtopology.Queue) bool {
	return slices.ContainsFunc(queues, func(q rmqtopology.Queue) bool { return v.copied(q.Name) != nil })
}

// Topic is a recognised topic, with the configuration that describes its live objects.
type Topic struct {
	rmqtopology.Recognised
	refs           []rmqtopology.HoldRef // of the ladder
	sequenceShards int
	Spec           rmqtopology.Spec
	// DefaultRetry is true if the default retry policy is valid for the topic.
	DefaultRetry bool
	lossy        bool
	// Notes has one sentence for each live object or setting that the configuration leaves out.
	Notes []string
}

// imported derives a topic's configuration, as an import would.
func (v *Index) imported(r rmqtopology.Recognised) Topic {
	t := Topic{Recognised: r}
	refs, shards := r.RecogniseLadder(v.holdsOf(r))
	drifted, missed := v.leftOfLadder(r, refs)
	t.Notes = drifted
	if r.Ladder {
		t.refs, t.sequenceShards = refs, shards
		if _, err := t.LadderSpec().BuildLadder(); err != nil {
			t.Notes = append(t.Notes, "the hold queues are skipped: "+err.Error())
			t.Ladder, t.refs, t.sequenceShards = false, nil, 0
		}
	}
	if len(missed) > 0 {
		t.Notes = append(t.Notes, fmt.Sprintf("these hold queues are skipped because the ladder has a gap: %s; list all delays in the ladder's import ID (&delays=5s,30s)", strings.Join(missed, ", ")))
	}
	if r.WorkQueue {
		v.recogniseWork(&t)
	}
	return t
}

// LadderSpec is the spec of the topic's ladder.
func (t *Topic) LadderSpec() rmqtopology.Spec {
	s := rmqtopology.Spec{Identity: t.Identity, SequenceShards: t.sequenceShards}
	shards := 0
	for _, ref := range t.refs {
		if ref.Shard == 0 {
			s.HoldDelays = append(s.HoldDelays, ref.Delay)
		}
		shards = max(shards, ref.Shard+1)
	}
	if t.sequenceShards == 0 && shards > 1 {
		s.JitterShards, s.JitterFactor = shards, rmqtopology.JitterFactorOf(t.refs)
	}
	return s
}

// recogniseWork derives the work queue's configuration, and then the retry policy.
func (v *Index) recogniseWork(t *Topic) {
	name := t.WorkQueueName()
	s := rmqtopology.Spec{Identity: t.Identity, AllowMessageLoss: true}
	if t.Shards > 0 {
		name = t.ShardQueueName(0)
		s.Sequenced, s.SequenceShards = true, t.Shards
	}
	live, _ := v.live(name)
	if slices.Contains(rmqtopology.QueueTypes(t.Convention), live.Type) {
		s.QueueType = live.Type
	}
	s.DeadLetterQueue, _ = live.Arguments[rmqtopology.ArgDeadLetterKey].(string)
	if s.DeadLetterQueue == "" {
		s.DeadLetterQueue = t.DeadLetterQueue
	}
	t.lossy = s.DeadLetterQueue == ""
	try := func(change func(*rmqtopology.Spec)) {
		tried := s
		change(&tried)
		if _, err := tried.BuildWorkQueue(); err == nil {
			s = tried
		}
	}
	if live.Arguments[rmqtopology.ArgSingleActiveConsumer] == true {
		try(func(s *rmqtopology.Spec) { s.Sequenced = true })
	}
	shortest, hasMin := live.Arguments[rmqtopology.ArgDelayedRetryMin].(int64)
	longest, hasMax := live.Arguments[rmqtopology.ArgDelayedRetryMax].(int64)
	if live.Arguments[rmqtopology.ArgDelayedRetryType] == "all" && hasMin && hasMax && shortest > 0 {
		try(func(s *rmqtopology.Spec) {
			s.Retry = topology.RetryPolicy{Strategy: topology.BrokerDelayed, DelayMin: time.Duration(shortest) * time.Millisecond, DelayMax: time.Duration(longest) * time.Millisecond}
		})
	}
	objects, err := s.BuildWorkQueue()
	if err != nil {
		t.Notes = append(t.Notes, "the work queue is skipped: "+err.Error())
		t.WorkQueue = false
		return
	}
	computed := objects.Queues[0].Arguments
	if limit, ok := live.Arguments[rmqtopology.ArgDeliveryLimit].(int64); ok && live.Type == rmqtopology.Quorum && limit > 0 && computed[rmqtopology.ArgDeliveryLimit] != limit {
		try(func(s *rmqtopology.Spec) { s.DeliveryLimit = int(limit) })
	}
	if priority, ok := live.Arguments[rmqtopology.ArgMaxPriority].(int64); ok && computed[rmqtopology.ArgMaxPriority] != priority {
		n := int(priority)
		try(func(s *rmqtopology.Spec) { s.MaxPriority = &n })
	}
	entry := destination{name: name}
	if t.Shards > 0 {
		entry = destination{t.SequenceExchangeName(), true}
	}
	_, own := rmqtopology.DiffBindings(objects.Bindings, v.inbound[entry])
	s.Bindings = slices.DeleteFunc(own, func(b rmqtopology.Binding) bool { return len(b.Arguments) > 0 }) // those are resources of their own
	s.ParkedQueue = t.ParkedQueue
	t.Spec = s
	t.recogniseRetry()
}

// recogniseRetry chooses the first retry policy that fits the live queues, because the broker does not know how often
// consumers retry.
func (t *Topic) recogniseRetry() {
	withHolds, err := t.Spec.WithHoldQueues(t.refs)
	if err != nil {
		t.Notes = append(t.Notes, "the topic does not use the ladder: "+err.Error())
		withHolds = t.Spec
	}
	t.Spec = withHolds
	t.Spec.AllowMessageLoss = t.lossy
	if t.Spec.Retry.Strategy == topology.BrokerDelayed {
		t.Spec.Retry.MaxRetries = topology.DefaultMaxRetries
		return
	}
	tiers := len(t.Spec.HoldDelays)
	for i, policy := range []topology.RetryPolicy{
		{MaxRetries: topology.DefaultMaxRetries},
		{Strategy: topology.Republish, MaxRetries: topology.DefaultMaxRetries},
		{MaxRetries: tiers}, // some conventions use one hold queue per attempt
		{Strategy: topology.Republish, MaxRetries: tiers},
		{},
	} {
		tried := t.Spec
		policy.Jitter = topology.DefaultJitter
		tried.Retry = policy
		if tried.Validate() == nil {
			t.Spec.Retry, t.DefaultRetry = policy, i == 0
			return
		}
	}
}

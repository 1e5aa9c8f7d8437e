package rmqdiscover

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/definitions"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// Index is a vhost, indexed for recognising topics.
type Index struct {
	definitions.Snapshot
	queues    map[string]definitions.Queue
	exchanges map[string]definitions.Exchange
	// inbound has the bindings by their destination.
	inbound map[destination][]rmqtopology.Binding
	// sortedQueues has the queues, sorted by name. Each queue's arguments include the settings of its own policy, which
	// the provider writes for that queue alone.
	sortedQueues []rmqtopology.Queue
	// byDeadLetterKey has the queues with a message TTL, by dead-letter routing key.
	byDeadLetterKey map[string][]rmqtopology.Queue
	// policies looks up the policies that match a queue.
	policies *routes.Map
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
	v.policies = routes.New(routes.VHost{Policies: s.Policies})
	ownPolicies := rmqtopology.OwnPolicies(s.Policies)
	for _, q := range s.Queues {
		v.queues[q.Name] = q
		queue := rmqtopology.Queue{Name: q.Name, Arguments: q.Arguments}
		// A work queue's TTL must not make it look like a hold queue.
		if p, ok := ownPolicies[q.Name]; ok && v.Limits(topology.Custom, topology.RoleWork, q.Name) == nil {
			queue.Arguments = p.MergeWithArguments(q.Arguments)
		}
		v.sortedQueues = append(v.sortedQueues, queue)
		if key, ok := queue.Arguments[rmqtopology.ArgDeadLetterKey].(string); ok &&
			queue.Arguments[rmqtopology.ArgMessageTTL] != nil {
			v.byDeadLetterKey[key] = append(v.byDeadLetterKey[key], queue)
		}
	}
	slices.SortFunc(v.sortedQueues, func(a, b rmqtopology.Queue) int { return strings.Compare(a.Name, b.Name) })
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
	from, _ := slices.BinarySearchFunc(v.sortedQueues, prefix, func(q rmqtopology.Queue, name string) int {
		return strings.Compare(q.Name, name)
	})
	to := from
	for to < len(v.sortedQueues) && strings.HasPrefix(v.sortedQueues[to].Name, prefix) {
		to++
	}
	return v.sortedQueues[from:to]
}

// holdsOf returns the queues whose messages expire to a topic's work queue or shards.
func (v *Index) holdsOf(r rmqtopology.Recognised) []rmqtopology.Queue {
	holds := slices.Clone(v.byDeadLetterKey[r.WorkQueueName()])
	for shard := 0; r.ShardQueueName(shard) != "" && len(v.byDeadLetterKey[r.ShardQueueName(shard)]) > 0; shard++ {
		holds = append(holds, v.byDeadLetterKey[r.ShardQueueName(shard)]...)
	}
	return holds
}

// liveQueue returns a queue for comparison with the computed queue. Its arguments include the settings of its
// own policy, unless that is for its [Index.Limits].
func (v *Index) liveQueue(c topology.Convention, role topology.Role, name string) rmqtopology.LiveQueue {
	definition := v.queues[name]
	q := rmqtopology.LiveQueue{
		Name: name, Type: definition.Type, Durable: definition.Durable, AutoDelete: definition.AutoDelete,
		Exclusive: definition.Exclusive, Arguments: definition.Arguments,
	}
	if own := v.ownPolicy(name); own != nil && v.Limits(c, role, name) == nil {
		q.Arguments = own.MergeWithArguments(definition.Arguments)
	}
	return q
}

// Limits is [rmqtopology.Queue.LiveLimits] for a queue in this role.
func (v *Index) Limits(c topology.Convention, role topology.Role, name string) topology.Arguments {
	q := rmqtopology.Queue{Role: role, Name: name, Type: v.queues[name].Type}
	return q.LiveLimits(c, v.Policies)
}

// ownPolicy returns a queue's own policy, or nil if that is missing or does not apply to the queue.
func (v *Index) ownPolicy(name string) *rmqtopology.Policy {
	own := rmqtopology.OwnPolicy(name, v.Policies)
	if own == nil || len((rmqtopology.Queue{Name: name, Type: v.queues[name].Type}).Policies([]rmqtopology.Policy{*own}, "")) == 0 {
		return nil
	}
	return own
}

// mergedSettings returns the settings that were merged into a queue's own policy from another policy, or nil.
func (v *Index) mergedSettings(name string) topology.Arguments {
	q := rmqtopology.Queue{Name: name, Type: v.queues[name].Type}
	if v.ownPolicy(name) == nil {
		return nil
	}
	if others := q.OtherPolicies(v.Policies, ""); len(others) > 0 && !others[0].MayMatch(q) {
		return others[0].MergeWithArguments(nil)
	}
	return nil
}

// Topics returns the topics that follow one of the conventions, filtered by the function keep. If several conventions
// match a topic, the closest match wins. A queue belongs to one topic.
func (v *Index) Topics(conventions []topology.Convention, group string, keep func(Topic) bool) []Topic {
	candidatesByName := map[string][]rmqtopology.Recognised{}
	for _, c := range conventions {
		template := rmqtopology.Identity{VHost: v.VHost, Convention: c}
		if c.HasConsumerGroups() {
			template.ConsumerGroup = group
		}
		for _, r := range rmqtopology.RecogniseTopics(template, v.sortedQueues) {
			candidatesByName[r.Topic] = append(candidatesByName[r.Topic], v.withInferredGroup(r))
		}
	}
	var all []rmqtopology.Recognised
	for _, candidates := range candidatesByName {
		all = append(all, v.closestCandidate(candidates))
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
	// Collect the queues that are named like a topic's hold queues, and skip topics with those names below. A hold
	// queue whose arguments have drifted may look like another convention's work queue.
	holds := map[string]bool{}
	for _, r := range all {
		for _, q := range v.withPrefix(r.Topic) {
			if _, _, ok := expectedHoldQueue(r, q.Name, time.Second); ok {
				holds[q.Name] = true
			}
		}
	}
	var out []Topic
	for _, r := range v.deduplicateQueues(slices.DeleteFunc(all, func(r rmqtopology.Recognised) bool {
		return holds[r.Topic] || !keep(v.deriveTopic(r))
	})) {
		out = append(out, v.deriveTopic(r))
	}
	return out
}

// withInferredGroup infers a topic's consumer group from its dead-letter queue's name, if the convention has
// groups and the caller gave none.
func (v *Index) withInferredGroup(r rmqtopology.Recognised) rmqtopology.Recognised {
	if r.ConsumerGroup != "" || !r.Convention.HasConsumerGroups() || r.DeadLetterQueue == "" || r.DeadLetterQueue == r.DeadLetterQueueName() {
		return r
	}
	suffix := strings.TrimPrefix(r.DeadLetterQueueName(), r.Topic)
	group, ok := strings.CutSuffix(strings.TrimPrefix(r.DeadLetterQueue, r.Topic+"-"), suffix)
	if !ok || group == "" {
		return r
	}
	template := r.Identity
	template.ConsumerGroup = group
	for _, other := range rmqtopology.RecogniseTopics(template, slices.Concat(v.withPrefix(r.Topic), v.holdsOf(r))) {
		if other.Topic == r.Topic && other.DeadLetterQueue == other.DeadLetterQueueName() {
			return other
		}
	}
	return r
}

// closestCandidate picks the candidate with the most parts (work queue, dead-letter queue, parked queue and ladder)
// that exist under its convention's names. A tie goes to the candidate whose computed queues are closest to the live
// queues.
func (v *Index) closestCandidate(candidates []rmqtopology.Recognised) rmqtopology.Recognised {
	maxParts := 0
	for _, c := range candidates {
		maxParts = max(maxParts, countParts(c))
	}
	candidates = slices.DeleteFunc(slices.Clone(candidates), func(c rmqtopology.Recognised) bool {
		return countParts(c) < maxParts
	})
	first := candidates[0]
	role, name := topology.RoleWork, first.WorkQueueName()
	switch {
	case first.WorkQueue:
	case first.DeadLetterQueue != "":
		role, name = topology.RoleDeadLetter, first.DeadLetterQueue
	case first.ParkedQueue != "":
		role, name = topology.RoleParked, first.ParkedQueue
	}
	live := v.liveQueue(first.Convention, role, name)
	if id, ok := rmqtopology.GuessIdentity(role, v.VHost, name, live.Arguments); ok {
		for _, c := range candidates {
			if c.Convention == id.Convention {
				return c
			}
		}
	}
	return first
}

// countParts counts the topic's parts that exist under the convention's names.
func countParts(r rmqtopology.Recognised) int {
	n := 0
	for _, exists := range []bool{
		r.WorkQueue, r.DeadLetterQueue != "" && r.DeadLetterQueue == r.DeadLetterQueueName(), r.ParkedQueue != "", r.Ladder,
	} {
		if exists {
			n++
		}
	}
	return n
}

// deduplicateQueues removes from each topic the queues that an earlier topic already has.
func (v *Index) deduplicateQueues(all []rmqtopology.Recognised) []rmqtopology.Recognised {
	isClaimed := map[string]bool{}
	claim := func(name *string) {
		if isClaimed[*name] {
			*name = ""
		}
		isClaimed[*name] = true
	}
	var out []rmqtopology.Recognised
	for _, r := range all {
		claim(&r.DeadLetterQueue)
		claim(&r.ParkedQueue)
		if r.Ladder {
			refs, _ := r.RecogniseLadder(v.holdsOf(r))
			for _, ref := range refs {
				r.Ladder = r.Ladder && !isClaimed[ref.Name]
				isClaimed[ref.Name] = true
			}
		}
		if r.WorkQueue || r.Ladder || r.DeadLetterQueue != "" || r.ParkedQueue != "" {
			out = append(out, r)
		}
	}
	return out
}

// Extra returns the live arguments that the convention does not compute, if they are the same on all queues.
// otherDiffs describes the other differences.
func (v *Index) Extra(
	c topology.Convention, queues []rmqtopology.Queue,
) (extra topology.Arguments, otherDiffs []string) {
	allEqual := true
	for i, q := range queues {
		live := v.liveQueue(c, q.Role, q.Name)
		queueExtra, mergedSettings := topology.Arguments{}, v.mergedSettings(q.Name)
		for _, d := range rmqtopology.DiffQueue(q, live) {
			if d.Meaning == topology.EqualInEffect {
				continue
			}
			value, exists := live.Arguments[d.Key]
			switch {
			case !exists || d.Want != "":
				otherDiffs = append(otherDiffs, fmt.Sprintf("%s of queue %q is %s on the broker, and %s in the configuration",
					d.Key, q.Name, topology.OrUnset(d.Live), topology.OrUnset(d.Want)))
			case mergedSettings[d.Key] != nil && topology.CanonicalJSON(mergedSettings[d.Key]) == d.Live:
			default:
				queueExtra[d.Key] = value
			}
		}
		if i > 0 && topology.CanonicalJSON(queueExtra) != topology.CanonicalJSON(extra) {
			allEqual = false
		}
		extra = queueExtra
	}
	if !allEqual {
		return nil, append(otherDiffs, "its queues differ in arguments that the convention does not set")
	}
	return extra, otherDiffs
}

// Merged reports whether any of the queues' own policies was merged with another one.
func (v *Index) Merged(queues []rmqtopology.Queue) bool {
	return slices.ContainsFunc(queues, func(q rmqtopology.Queue) bool { return v.mergedSettings(q.Name) != nil })
}

// Topic is a recognised topic, with the configuration that describes its live objects.
type Topic struct {
	rmqtopology.Recognised
	refs           []rmqtopology.HoldRef // of the ladder
	omitted        []omittedHold
	sequenceShards int
	Spec           rmqtopology.Spec
	// DefaultRetry is true if the default retry policy is valid for the topic.
	DefaultRetry bool
	// Notes has one sentence for each live object or setting that the configuration leaves out.
	Notes []string
}

// deriveTopic derives a topic's configuration, as an import would.
func (v *Index) deriveTopic(r rmqtopology.Recognised) Topic {
	t := Topic{Recognised: r}
	refs, shards := r.RecogniseLadder(v.holdsOf(r))

	t.omitted = v.omittedHoldQueues(r, refs)
	var afterGap []string
	for _, hold := range t.omitted {
		if hold.drift == "" {
			afterGap = append(afterGap, hold.name)
			continue
		}
		t.Notes = append(t.Notes, fmt.Sprintf(
			"hold queue %q is omitted from the ladder, because it differs from the convention. %s", hold.name, hold.drift))
	}

	if r.Ladder {
		t.refs, t.sequenceShards = refs, shards
		if _, err := t.LadderSpec().BuildLadder(); err != nil {
			t.Notes = append(t.Notes, "the hold queues are skipped: "+err.Error())
			t.Ladder, t.refs, t.sequenceShards = false, nil, 0
		}
	}
	if len(afterGap) > 0 {
		t.Notes = append(t.Notes, fmt.Sprintf("these hold queues are skipped because the ladder has a gap: %s; "+
			"list all delays in the ladder's import ID (&delays=5s,30s)", strings.Join(afterGap, ", ")))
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
	live := v.liveQueue(t.Convention, topology.RoleWork, name)
	arguments := live.Arguments.Clone()
	arguments[rmqtopology.ArgQueueType], s.DeadLetterQueue = string(live.Type), t.DeadLetterQueue
	s = s.WithLiveArguments(arguments)
	objects, err := s.BuildWorkQueue()
	if err != nil {
		t.Notes = append(t.Notes, "the work queue is skipped: "+err.Error())
		t.WorkQueue = false
		return
	}
	entry := destination{name: name}
	if t.Shards > 0 {
		entry = destination{t.SequenceExchangeName(), true}
	}
	_, userBindings := rmqtopology.DiffBindings(objects.Bindings, v.inbound[entry])
	// Bindings with arguments are separate Terraform resources.
	s.Bindings = slices.DeleteFunc(userBindings, func(b rmqtopology.Binding) bool { return len(b.Arguments) > 0 })
	s.ParkedQueue = t.ParkedQueue
	t.Spec = s

	queue := v.queues[name]
	t.recogniseRetry(v.policies.Settings(queue.Topology(), queue.Policy))
}

// recogniseRetry gives the topic its ladder and a retry policy. live has the work queue's settings.
func (t *Topic) recogniseRetry(live topology.Arguments) {
	withHolds, err := t.Spec.WithHoldQueues(t.refs)
	if err != nil {
		t.Notes = append(t.Notes, "the topic does not use the ladder: "+err.Error())
		withHolds = t.Spec
	}
	t.Spec = withHolds
	t.Spec.AllowMessageLoss = t.Spec.DeadLetterQueue == ""
	if t.Spec.Retry.Strategy == topology.BrokerDelayed {
		t.Spec.Retry.MaxRetries = topology.DefaultMaxRetries
		return
	}
	t.Spec.Retry, t.DefaultRetry = t.Spec.GuessRetry(live)
}

package kafkatransport

import (
	"maps"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// balancers are those that the member offers. A group uses one that all its members have. Java members would
// vote for range if it were offered, and their leader would then reassign partitions whose handlers still run.
func (m *member) balancers(serverSide bool) kgo.Opt {
	sticky := kgo.CooperativeStickyBalancer()
	if !serverSide { // the client uses KIP-848 only with a balancer of its own
		sticky = byTopic{sticky}
	}
	return kgo.Balancers(sticky, &eager{GroupBalancer: kgo.RoundRobinBalancer(), m: m})
}

// planOf runs one of the client's balancers.
func planOf(with kgo.GroupBalancer, group *kgo.ConsumerBalancer, topics map[string]int32) *kgo.BalancePlan {
	return with.(kgo.ConsumerBalancerBalance).Balance(group, topics).(*kgo.BalancePlan)
}

// byTopic balances each topic alone, so that a replay or hold partition does not count as a share of the work. Only the
// group's leader runs it, so it keeps the protocol's name.
type byTopic struct{ kgo.GroupBalancer }

// MemberBalancer implements kgo.GroupBalancer.
func (b byTopic) MemberBalancer(all []kmsg.JoinGroupResponseMember,
) (kgo.GroupMemberBalancer, map[string]struct{}, error) {
	group, err := kgo.NewConsumerBalancer(b, all)
	return group, group.MemberTopics(), err
}

// Balance implements kgo.ConsumerBalancerBalance. Topics with one partition are balanced together, or one member would
// get them all.
func (b byTopic) Balance(group *kgo.ConsumerBalancer, topics map[string]int32) kgo.IntoSyncAssignment {
	sets := []map[string]int32{{}}
	for topic, n := range topics {
		if n > 1 {
			sets = append(sets, map[string]int32{topic: n})
		} else {
			sets[0][topic] = n
		}
	}
	plan := group.NewPlan()
	for _, set := range sets {
		for id, share := range planOf(b.GroupBalancer, group, set).AsMemberIDMap() {
			maps.Copy(plan.AsMemberIDMap()[id], share)
		}
	}
	return plan
}

// eager is a balancer for groups with other clients. It expects members to give up their partitions before they join.
// When the first such client arrives, cooperative members still have theirs. Those partitions then move in a second
// round, after their handlers have ended.
type eager struct {
	kgo.GroupBalancer
	m *member
	// owns is true if the member had partitions when it last joined.
	owns bool
}

// JoinGroupMetadata implements kgo.GroupBalancer. It tells the leader what the member still has.
func (b *eager) JoinGroupMetadata(topics []string, owned map[string][]int32, generation int32) []byte {
	b.owns = len(owned) > 0
	return kgo.CooperativeStickyBalancer().JoinGroupMetadata(topics, owned, generation)
}

// MemberBalancer implements kgo.GroupBalancer.
func (b *eager) MemberBalancer(all []kmsg.JoinGroupResponseMember,
) (kgo.GroupMemberBalancer, map[string]struct{}, error) {
	group, err := kgo.NewConsumerBalancer(b, all)
	return group, group.MemberTopics(), err
}

// Balance implements kgo.ConsumerBalancerBalance.
func (b *eager) Balance(group *kgo.ConsumerBalancer, topics map[string]int32) kgo.IntoSyncAssignment {
	plan := planOf(b.GroupBalancer, group, topics)
	group.EachMember(func(_ *kmsg.JoinGroupResponseMember, meta *kmsg.ConsumerMemberMetadata) {
		if len(meta.UserData) == 0 { // it is another client, which would not ask for the second round
			meta.OwnedPartitions = nil
		}
	})
	plan.AdjustCooperative(group)
	return plan
}

// ParseSyncAssignment implements kgo.GroupBalancer. It asks for the second round.
func (b *eager) ParseSyncAssignment(assignment []byte) (map[string][]int32, error) {
	if b.owns {
		<-b.m.created
		b.m.client.ForceRebalance()
	}
	return b.GroupBalancer.ParseSyncAssignment(assignment)
}

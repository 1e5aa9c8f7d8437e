package kafkatransfer

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func TestTargetsThatLoseRecords(t *testing.T) {
	t.Parallel()
	f := newFixture(t, kafkatest.Shared(t))
	records := f.letters(0, 0, 2)
	records[0].Key = []byte("k")
	f.store(records...)
	review := f.m.Topic + "-review"
	f.refused(transfer.Target{Queue: review}, Selection{}, "allow Write")
	f.must(f.cluster.Allow(t.Context(), f.user, kafkatest.TopicACL(review, kadm.OpWrite, kadm.OpDescribeConfigs)))
	f.refused(transfer.Target{Queue: review, AcceptLoss: true}, Selection{}, "there is no Kafka topic")
	f.refused(transfer.Target{Queue: "a b"}, Selection{}, "not a valid Kafka topic")
	f.refused(transfer.Target{Queue: f.dlq.Topic}, Selection{}, "the target is the source")
	f.cluster.CreateTopic(t, review, 1, nil)
	f.refused(transfer.Target{Queue: review}, Selection{}, "deletes records after 7d")
	f.configure(review, "retention.ms", "-1")
	f.expect(transfer.Target{Queue: review}, Selection{DryRun: true}, "2 found, 2 moved, 2 left")

	f.configure(f.target, "cleanup.policy", "compact,delete", "retention.bytes", "100000")
	f.refused(replay, Selection{}, "is compacted", "retention.bytes", "--accept-loss")
	accept := transfer.Target{Replay: true, AcceptLoss: true}
	f.expect(accept, Selection{Limit: 1}, "2 found, 1 moved, 1 left", "may be lost")
	f.expect(accept, Selection{}, "1 found, 0 moved, 1 failed, 1 left") // it has no key
}

func TestReplayTopicNeedsAReader(t *testing.T) {
	t.Parallel()
	protocols(t, func(f *fixture, opts ...kgo.Opt) {
		f.store(f.letters(0, 0, 1)...)
		work := f.m.WorkQueue.Kafka
		member := f.join(work.Group, []string{work.Topic}, opts...)
		f.refused(replay, Selection{}, "no running consumer", "--to, such as "+work.Topic)
		member.Close()
		f.join(work.Group, []string{work.Topic, work.ReplayTopic}, opts...)
		if r := f.expect(replay, Selection{}, "1 found, 1 moved, 0 left"); len(r.Warnings) != 0 {
			f.Errorf("warnings: %q", r.Warnings)
		}
	})
}

func TestReplayToTheWorkTopicNamesOtherGroups(t *testing.T) {
	t.Parallel()
	f := newFixture(t, kafkatest.Shared(t), withoutReplayTopic)
	f.store(f.letters(0, 0, 2)...)
	name := f.m.Topic
	f.join(name+"-a", []string{name})
	f.join(name+"-b", []string{name}, kgo.ServerSideBalancer())
	idle := map[string]string{name + "-c": name, name + "-d": f.dlq.Topic, f.m.WorkQueue.Kafka.Group: name}
	for group, topic := range idle {
		f.must(f.adm.CommitAllOffsets(t.Context(), group, kadm.Offsets{topic: {0: {LeaderEpoch: -1}}}))
	}
	r := f.expect(replay, Selection{Limit: 1}, "2 found, 1 moved, 1 left", "every group", "can see no other group")
	if notes := strings.Join(r.Warnings, " "); strings.Contains(notes, name) {
		t.Errorf("a replay of all topics would repeat these notes for each topic: %s", notes)
	}
	all := kafkatest.GroupACL(name, kadm.OpDescribe)
	all.Prefixed = true
	f.must(f.cluster.Allow(t.Context(), f.user, all))
	f.expect(replay, Selection{}, "1 found, 1 moved, 0 left",
		"are "+topology.QuotedList([]string{name + "-a", name + "-b", name + "-c"})+".")
}

// A user who lacks one ACL either is refused before anything is copied, or is told which check was skipped.
func TestMissingACLs(t *testing.T) {
	t.Parallel()
	f := newFixture(t, kafkatest.Shared(t))
	f.store(f.letters(0, 0, 9)...)
	without := func(name string, operation kadm.ACLOperation) {
		acls := kafkatest.ACLsFor(t, f.m, topology.AccessOperator)
		for i, acl := range acls {
			if acl.Name == name && slices.Contains(acl.Operations, operation) {
				acls[i].Operations = []kadm.ACLOperation{kadm.OpDescribe}
			}
		}
		f.login(f.cluster.User(t, acls...))
	}
	without(f.dlq.Group, kadm.OpRead)
	f.refused(replay, Selection{}, strconv.Quote(f.dlq.Group), "redeliver permissions")
	without(f.dlq.Topic, kadm.OpRead)
	f.refused(transfer.Target{}, Selection{DryRun: true}, strconv.Quote(f.dlq.Topic), "redeliver permissions")
	without(f.target, kadm.OpWrite)
	f.refused(replay, Selection{}, "allow Write")
	f.equal("copied", f.copied(), nil)
	without(f.target, kadm.OpDescribeConfigs)
	f.expect(replay, Selection{}, "9 found, 9 moved, 0 left", "was not checked")
}

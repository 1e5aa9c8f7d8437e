package kafka_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/progress"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

func TestStatusCountsTheBacklogAndNotTheLag(t *testing.T) {
	f := setup(t)
	f.run("status orders.json", 0, "no problems found", "DELAYED", "@-replay")
	f.fill("@", 0, 2, "bad", time.Hour)
	f.fill("@", 0, 1000, "good", time.Hour)
	f.run("status orders.json", 1, `"@" has 1,002 messages and no consumers`)
	stop := f.consume()
	f.counts("@", "2 0 0 2 1")
	f.run("status orders.json", 0, "retrying or delayed: 2")

	f.fill("@", 0, 6, "bad", 0)
	f.fill("@", 1, 6, "bad", 0)
	f.counts("@", "14 0 0 14 1")
	f.run("status orders.json", 1, "latest 12 messages all failed")
	f.fill("@", 0, 1, "good", 0)
	f.fill("@", 1, 1, "good", 0)
	f.fill("@-replay", 0, 1, "bad", 0)
	f.counts("@-replay", "1 0 0 1 1")
	f.counts("@", "14 0 0 14 1")
	f.run("status orders.json", 0)

	stop()
	f.fill("@", 1, 3, "good", 0)
	f.counts("@", "17 3 0 14 0")
	f.run("status orders.json", 1, `"@-replay" has 1 message and no consumers`)
}

// alternate writes n failing records to the first partition, each before a healthy record.
func (f *fixture) alternate(n int) {
	f.T.Helper()
	var records []*kgo.Record
	for range n {
		records = append(records, f.record("@", "bad"), f.record("@", "good"))
	}
	f.produce(records...)
}

func TestStatusCountsTheRetriesOfADenseCommit(t *testing.T) {
	f := setup(t)
	f.alternate(3000)
	f.consume()
	f.counts("@", "3000 0 0 3000 1")
	f.run("status orders.json", 0, "retrying or delayed: 3,000")
	f.Listen("orders.json").Await("/backlog/"+f.name, "^200 ")
}

func TestStatusWithMoreRetriesThanACommitLists(t *testing.T) {
	f := setup(t)
	f.alternate(progress.MaxDenseRuns + 100)
	f.consume()
	f.await("more retries wait in")
	f.await("It is full at 100,000 messages, or at 10,000 or 64 MiB")
	f.Listen("orders.json").Await("/backlog/"+f.name, "^503 .*more retries wait in")
}

// await waits until status fails with a text.
func (f *fixture) await(text string) {
	f.T.Helper()
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); {
		if out, err := f.Command("status orders.json").Output(); err != nil && strings.Contains(string(out), f.text(text)) {
			return
		}
		f.Must(sleep.For(f.T.Context(), 300*time.Millisecond))
	}
	f.run("status orders.json", 1, text)
}

func TestStatusOfHoldQueues(t *testing.T) {
	f := setup(t, republish)
	f.fill("@", 0, 1, "bad", 0)
	f.fill("@", 0, 11, "good", 0)
	stop := f.consume()
	f.counts("@-hold-3600s", "1 1 0 null")
	f.counts("@", "0 0 0 1")
	f.run("status orders.json", 0, "└─ 1h")
	f.fill("@", 1, 100, "bad", 0)
	f.await(`it handled 112 messages in the last 1m and hold queue "@-hold-3600s" received 101`)
	stop()
	f.run("status orders.json", 1, `hold queue "@-hold-3600s" has 101 messages and no consumers`)
}

func TestStatusFindsAStall(t *testing.T) {
	f := setup(t, republish)
	f.fill("@", 1, 5, "x", time.Hour)
	f.fill("@-hold-3600s", 0, 1, "overdue", 2*time.Hour)
	f.fill("@-hold-3600s", 1, 1, "not due", 30*time.Minute)
	f.join(kgo.ConsumeTopics(f.name, f.name+"-hold-3600s"))
	f.run("status orders.json", 1, `work queue "@" has messages in partition 1 that are more than 1m late`,
		`hold queue "@-hold-3600s" has messages in partition 0 that`)
}

// TestStatusFindsOneBlockedPartition has a member of the newer group protocol, which keeps up in its other partition.
func TestStatusFindsOneBlockedPartition(t *testing.T) {
	f := setup(t)
	f.fill("@", 0, 5, "poison", time.Hour)
	f.fill("@", 1, 1000, "x", 0)
	f.advance(f.join(kgo.ServerSideBalancer()), 1)
	f.run("status orders.json", 1, `has messages in partition 0 that`)
}

func TestStatusAcceptsAMemberThatCatchesUp(t *testing.T) {
	f := setup(t)
	f.fill("@", 0, 5, "x", time.Hour)
	f.fill("@", 1, 1000, "x", time.Hour)
	f.advance(f.join(), 1)
	f.run("status orders.json", 0, "no problems found")
}

// advance commits one more offset of a partition every half second.
func (f *fixture) advance(member *kgo.Client, partition int32) {
	go func() {
		for offset := int64(0); sleep.For(f.T.Context(), 500*time.Millisecond) == nil; offset++ {
			done := &kgo.Record{Topic: f.name, Partition: partition, Offset: offset, LeaderEpoch: -1}
			_ = member.CommitRecords(f.T.Context(), done)
		}
	}()
}

func TestStatusFindsAStuckRebalance(t *testing.T) {
	f := setup(t)
	revoking := make(chan struct{}, 10)
	eager := kgo.Balancers(kgo.RangeBalancer())
	f.join(eager, kgo.HeartbeatInterval(100*time.Millisecond),
		kgo.OnPartitionsRevoked(func(context.Context, *kgo.Client, map[string][]int32) {
			revoking <- struct{}{}
			<-t.Context().Done()
		}))
	f.cluster.Admin(t, eager, kgo.ConsumerGroup(f.name+"-consumer"), kgo.ConsumeTopics(f.name))
	<-revoking
	f.run("status orders.json", 1, `group "@-consumer" has been rebalancing for 10s`)
}

func TestRecordsThatWereDeletedUnread(t *testing.T) {
	f := setup(t)
	f.fill("@", 0, 10, "x", 0)
	f.commit("@-consumer", "@", 3)
	var until kadm.Offsets
	until.AddOffset(f.name, 0, 10, -1)
	_, err := f.adm.DeleteRecords(t.Context(), until)
	f.Must(err)
	f.commit("@-consumer", "@-replay", 5)
	f.run("status orders.json", 1, `Kafka deleted up to 7 records of topic "@"`, `past the end of Kafka topic "@-replay"`)
	f.run("audit --kafka", 1, "kafka-unread-deleted:@/@-consumer", "kafka-group-skips:@-replay/@-consumer")
}

// deleteAll deletes the records of partition 0, as their retention would.
func (f *fixture) deleteAll(topic string) {
	f.T.Helper()
	var until kadm.Offsets
	until.AddOffset(f.text(topic), 0, -1, -1)
	deleted, err := f.adm.DeleteRecords(f.T.Context(), until)
	f.Must(err)
	f.Must(deleted.Error())
}

func TestStatusReportsALossThatTheConsumerHasPassed(t *testing.T) {
	f := setup(t)
	f.commit("@-consumer", "@", 0)
	f.fill("@", 0, 50, "old", 0)
	f.deleteAll("@")
	for range 2 { // the second consumer finds no loss itself
		f.fill("@", 0, 1, "good", 0)
		stop := f.consume()
		f.counts("@", "0 0 0 0 1")
		stop()
		f.run("status orders.json", 1, `Kafka deleted up to 50 records of topic "@"`, "old event time")
	}
}

func TestDeletedRecordsThatMayNotBeALoss(t *testing.T) {
	f := setup(t, republish)
	for _, topic := range []string{"@", "@-hold-3600s", "@-dlq"} {
		f.fill(topic, 0, 3, "x", 0)
		f.deleteAll(topic)
	}
	f.run("status orders.json", 0, `3 messages of topic "@", and group "@-consumer" has no offset`,
		`3 messages of topic "@-hold-3600s"`, `3 messages of dead-letter queue "@-dlq" before a replay or purge`)

	// The records were handled, or belong to a shared topic and are older than the group.
	f.commit("@-consumer", "@-hold-3600s", 3)
	f.commit("@-dlq-redeliver", "@-dlq", 3)
	f.spec.Existing, f.spec.Partitions = true, 0
	f.rewrite()
	if out := f.run("status orders.json", 0, "no problems found"); strings.Contains(out, "Kafka deleted") {
		t.Errorf("status says:\n%s", out)
	}
}

func TestTransactionMarkersAreNoBacklog(t *testing.T) {
	f := setup(t)
	producer, _ := f.cluster.Admin(t, kgo.TransactionalID(f.name), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	transact := func(topic string, n int, commit kgo.TransactionEndTry) {
		before := f.end(topic)
		f.Must(producer.BeginTransaction())
		for range n {
			f.Must(producer.ProduceSync(t.Context(), f.record(topic, "x")).FirstErr())
		}
		f.Must(producer.EndTransaction(t.Context(), commit))
		for f.end(topic) <= before+int64(n) { // the marker follows
			f.Must(sleep.For(t.Context(), 20*time.Millisecond))
		}
	}
	transact("@", 2, kgo.TryCommit)
	f.commit("@-consumer", "@", 2)
	f.counts("@", "0 0 0 0 0")
	f.run("status orders.json", 1, "not checked: a single unread offset", "allow the user Read")
	member := f.join()
	f.run("status orders.json", 0, "taken for a transaction marker")
	member.Close()

	transact("@", 3, kgo.TryAbort)
	f.allow(kadm.OpRead)
	f.run("status orders.json", 0, "no problems found")

	f.as(kafkatest.ACLsFor(t, f.m, topology.AccessOperator)...)
	transact("@-dlq", 4, kgo.TryAbort)
	transact("@-dlq", 2, kgo.TryCommit)
	f.counts("@-dlq", "2 2 0 0 0")
	f.run("dlq purge orders.json --yes", 0, "2 messages")
	stop := f.consume()
	f.counts("@", "0 0 0 0 1")
	stop()
	f.run("status orders.json", 0, "no problems found")
}

func TestFailedBrokers(t *testing.T) {
	t.Parallel()
	f := setupOn(t, kafkatest.New(t, kafkatest.Options{Nodes: 3}), func(s *kafkatopology.Spec) { s.Partitions = 3 })
	f.run("audit --kafka", 0)
	_, err := f.adm.CreateTopic(t.Context(), 3, 1, nil, f.name+"-single")
	f.Must(err)
	f.cluster.Sync(t)
	f.commit("@-reader", "@-single", 0)
	f.configure("@-dlq", kafkatopology.MinInSync, "3")
	f.configure("@-parked", kafkatopology.MinInSync, "1")
	f.allow(kadm.OpDescribe, kadm.OpDescribeConfigs)
	f.run("audit --kafka", 1, "kafka-one-replica:@-single", "kafka-min-insync-replicas:@-parked")

	f.Must(f.cluster.Kill(3))
	f.await(`queue "@-dlq" is below min.insync.replicas in partition 0`)
	f.run("status --kafka", 1, `queue "@-single-@-reader" is offline in partition`)
	f.run("audit --kafka", 2, "it is offline in partition")
}

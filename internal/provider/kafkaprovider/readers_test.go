package kafkaprovider_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// reader is a running member of a group.
type reader struct {
	// finish settles the records of partition 0 of "@" before an offset.
	finish func(offset int64)
	leave  func()
}

// kindsOfGroups start a reader of some topics, and return once it has joined.
var kindsOfGroups = map[string]func(w *workspace, group string, topics ...string) reader{
	"consumer": (*workspace).joinConsumerGroup, "share": (*workspace).joinShareGroup,
	"streams": (*workspace).joinStreamsGroup,
}

func (w *workspace) joinConsumerGroup(group string, topics ...string) reader {
	client := w.join(group, topics, kgo.ServerSideBalancer())
	return reader{leave: client.Close, finish: func(offset int64) {
		w.Must(client.CommitRecords(w.t.Context(), &kgo.Record{Topic: w.prefix, Offset: offset - 1, LeaderEpoch: -1}))
	}}
}

// needs skips the test on a Kafka that lacks a request.
func (w *workspace) needs(key kmsg.Key) {
	versions, err := w.adm.ApiVersions(w.t.Context())
	w.Must(err)
	if _, has := versions.Sorted()[0].KeyMaxVersion(key.Int16()); !has {
		w.t.Skip("this Kafka lacks " + key.Name())
	}
}

func (w *workspace) joinShareGroup(group string, topics ...string) reader {
	w.needs(kmsg.DescribeShareGroupOffsets)
	ctx, group := w.t.Context(), w.name(group)
	_, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: "share.auto.offset.reset", Value: new("earliest")},
		},
	}}}).RequestWith(ctx, w.client)
	w.Must(err)
	w.cluster.Sync(w.t)
	client, _ := w.cluster.Admin(w.t, kgo.ShareGroup(group),
		kgo.ConsumeTopics(strings.Fields(w.name(strings.Join(topics, " ")))...))
	testkit.WaitFor(w.t, func() (bool, string) {
		groups, err := w.adm.DescribeShareGroups(ctx, group)
		return len(groups.AssignedPartitions()) == len(topics), fmt.Sprint(groups, err)
	})
	var records []*kgo.Record
	return reader{leave: client.Close, finish: func(offset int64) {
		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		for int64(len(records)) < offset {
			fetches := client.PollFetches(ctx)
			w.Must(fetches.Err())
			records = append(records, fetches.Records()...)
		}
		client.MarkAcks(kgo.AckAccept, records[:offset]...)
		w.Must(client.FlushAcks(ctx))
	}}
}

// joinStreamsGroup sends the requests of a Kafka Streams application with group.protocol=streams.
func (w *workspace) joinStreamsGroup(group string, topics ...string) reader {
	w.needs(kmsg.StreamsGroupDescribe)
	ctx, group, member := w.t.Context(), w.name(group), rand.Text()
	coordinator := w.client.Broker(int(w.adm.FindGroupCoordinators(ctx, group)[group].NodeID))
	heartbeat := func(request *kmsg.StreamsGroupHeartbeatRequest) (epoch int32) {
		request.Group, request.MemberID, request.RebalanceTimeoutMillis = group, member, 60_000
		response, err := request.RequestWith(ctx, coordinator)
		w.Must(err)
		w.Must(kerr.ErrorForCode(response.ErrorCode))
		return response.MemberEpoch
	}
	epoch := heartbeat(&kmsg.StreamsGroupHeartbeatRequest{
		ProcessID: &member, ActiveTasks: []kmsg.TaskIDs{}, StandbyTasks: []kmsg.TaskIDs{}, WarmupTasks: []kmsg.TaskIDs{},
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{
			Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
				{SubtopologyID: "0", SourceTopics: strings.Fields(w.name(strings.Join(topics, " ")))},
			},
		},
	})
	// The member's epoch changes with each assignment, so its requests take turns.
	turn := make(chan struct{}, 1)
	running, stop := context.WithCancel(ctx)
	go func() {
		for sleep.For(running, time.Second) == nil {
			turn <- struct{}{}
			request := kmsg.StreamsGroupHeartbeatRequest{Group: group, MemberID: member, MemberEpoch: epoch}
			request.RebalanceTimeoutMillis = -1
			if response, err := request.RequestWith(ctx, coordinator); err == nil && response.ErrorCode == 0 {
				epoch = response.MemberEpoch
			}
			<-turn
		}
	}()
	return reader{
		leave: func() { stop(); heartbeat(&kmsg.StreamsGroupHeartbeatRequest{MemberEpoch: -1}) },
		finish: func(offset int64) {
			turn <- struct{}{}
			defer func() { <-turn }()
			described, err := w.adm.ListTopics(ctx, w.prefix)
			w.Must(err)
			response, err := (&kmsg.OffsetCommitRequest{
				Group: group, MemberID: member, Generation: epoch, Topics: []kmsg.OffsetCommitRequestTopic{{
					Topic: w.prefix, TopicID: described[w.prefix].ID,
					Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}},
				}},
			}).RequestWith(ctx, w.client)
			w.Must(err)
			w.Must(kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode))
		},
	}
}

func TestEveryKindOfGroupKeepsItsUnreadRecords(t *testing.T) {
	t.Parallel()
	for kind, join := range kindsOfGroups {
		t.Run(kind, func(t *testing.T) {
			w := setup(t)
			w.with(lone("partitions = 1")).Apply()
			w.publish("@", 3, 48*time.Hour)
			w.publish("@", 1, 0)
			w.commit("@-consumer", "@", 4, "")
			r := join(w, "@-other", "@")
			w.with(lone("partitions = 1", `retention = "1d"`)).PlanFails().
				Says(w.name(`3 messages that group "@-other"`), "too old for a retention of 1d")
			r.finish(3)
			if kind != "share" { // Kafka does not tell which of its last records a share group has finished
				w.Run(true, "plan").Says("soon deletes 3 messages")
			}
			r.finish(4)
			w.Run(true, "plan").Says("soon deletes 3 messages")
			w.with().PlanFails().Says(w.name(`has consumers in group "@-other"`))
			r.leave()
			w.publish("@", 1, 0)
			w.PlanFails().Says(w.name(`1 message that group "@-other"`)).Omits("has consumers")
		})
	}
}

// The group also reads a topic that Terraform's user may not describe, so Kafka refuses to describe its members.
func TestGroupsOfOtherTopicsRefuseNothing(t *testing.T) {
	t.Parallel()
	for kind, join := range kindsOfGroups {
		t.Run(kind, func(t *testing.T) {
			w := setup(t)
			topics, groups := kafkatest.TopicACL(w.prefix, kadm.OpAll), kafkatest.GroupACL(w.prefix, kadm.OpDescribe)
			groups.Prefixed = true
			user := w.cluster.User(t, topics, groups)
			w.connect(kafkatest.SASL, login(user.Mechanism, user.Username, user.Password))
			w.with(lone("partitions = 1")).Apply().Omits("Warning")
			w.create("@-hidden", 1)
			w.publish("@", 2, 0)
			w.commit("@-consumer", "@", 2, "")
			join(w, "@-unrelated", "@-hidden")
			w.with().Run(true, "plan").Omits("Warning")
			r := join(w, "@-other", "@", "@-hidden")
			r.finish(2)
			w.PlanFails().Says(w.name(`has consumers in group "@-other"`)).Omits("has not finished")
			r.leave()
			w.Apply().Says("1 destroyed")
		})
	}
}

func TestNewPartitionsGetAFirstOffset(t *testing.T) {
	w := setup(t)
	w.with(dlq(), ladder(`["5s"]`), topic(toLadder, viaHolds, "partitions = 1")).Apply()
	for _, name := range []string{"@", "@-replay", "@-hold-5s"} {
		w.hasCommit("@-consumer", name, 0, "")
	}
	w.publish("@", 1, 0)
	w.commit("@-consumer", "@", 1, "")
	w.with(dlq(), ladder(`["5s"]`), topic(toLadder, viaHolds, "partitions = 2")).Apply()
	w.hasCommit("@-consumer", "@", 1, "")
	offsets, err := w.adm.FetchOffsets(t.Context(), w.name("@-consumer"))
	w.Must(err)
	if _, found := offsets.Lookup(w.prefix, 1); !found {
		t.Errorf("the new partition has no commit: %v", offsets)
	}
}

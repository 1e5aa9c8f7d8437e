package kafkaprovider_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
)

func TestPlanRefuses(t *testing.T) {
	for name, c := range map[string]struct {
		resources []string
		says      string
	}{
		"retention below the retries": {
			[]string{lone(`retention = "1h"`, `retry = { delays = ["10m"] }`)}, "but their retries can take 2h",
		},
		"retention of dead letters": {[]string{dlq(`retention = "30d"`)}, "would delete unread records after 30d"},
		"retention of a hold queue": {[]string{ladder(`["1h"]`, `retention = "1s"`)}, "would delete a retry 1s after"},
		"compaction of dead letters": {
			[]string{dlq(`extra_configs = { "cleanup.policy" = "compact" }`)}, "compaction deletes",
		},
		"a config that Kafka lacks": {
			[]string{dlq(`extra_configs = { "no.such" = "1" }`)}, "Unknown topic config name: no.such",
		},
		"more replicas than brokers":  {[]string{dlq("replication_factor = 9")}, "replication factor of 9"},
		"a small dead-letter queue":   {[]string{dlq(), topic("max_message_bytes = 5000000")}, "max_message_bytes = 5000000"},
		"a missing dead-letter queue": {[]string{lone(`dead_letter_queue = "@-none"`)}, "does not exist"},
		"republish without a ladder":  {[]string{lone(viaHolds)}, "needs hold queues"},
		"another group's ladder": {
			[]string{ladder(`["5s"]`, `consumer_group = "x"`), lone(toLadder, viaHolds)}, "give the ladder the topic's name",
		},
		"names that collide": {[]string{dlq(`name = "@.x"`), lone(`name = "@_x"`)}, "Two resources have topic"},
	} {
		t.Run(name, func(t *testing.T) {
			w := setup(t)
			w.with(c.resources...).PlanFails().Says(c.says)
			w.holds(map[string]int64{})
		})
	}
}

func TestAnotherTeamsDeadLetterQueueMustKeepRecords(t *testing.T) {
	w := setup(t)
	w.create("@-dlq", 1, "cleanup.policy=compact,delete")
	w.with(topic(`dead_letter_queue = "@-dlq"`)).PlanFails().Says("cleanup.policy=compact",
		"deletes unread records after 7d")
	w.alter("@-dlq", "cleanup.policy=delete", "retention.ms=-1")
	w.Apply()
}

func TestDeleteRefusesUnreadRecords(t *testing.T) {
	w := setup(t)
	w.with(dlq(), ladder(`["5s"]`), topic(toLadder, viaHolds)).Apply()
	all := map[string]int64{"@": 2, "@-replay": 2, "@-dlq": 2, "@-hold-5s": 2}
	for name := range all {
		w.publish(name, 2, 0)
	}
	w.commit("@-consumer", "@", 2, "")
	w.commit("@-other", "@", 1, "")
	w.with().PlanFails().Says(w.name(`"@" holds 1 message that group "@-other"`), w.name(`"@-replay" holds 2`),
		"2 messages that were not replayed or purged", w.name(`"@-hold-5s" holds 2`))

	w.commit("@-other", "@", 2, "")
	w.commit("@-consumer", "@-replay", 2, "")
	w.commit("@-consumer", "@-hold-5s", 2, "")
	w.commit("@-dlq-redeliver", "@-dlq", 2, "")
	w.Run(true, "plan", "-out=destroy.tfplan")
	w.publish("@-dlq", 1, 0) // after the plan
	w.Run(false, "apply", "destroy.tfplan").Says("holds 1 message that")
	w.holds(map[string]int64{"@-dlq": 3})
}

func TestDeleteRefusesConsumers(t *testing.T) {
	for protocol, opts := range map[string][]kgo.Opt{"classic": nil, "consumer": {kgo.ServerSideBalancer()}} {
		t.Run(protocol, func(t *testing.T) {
			w := setup(t)
			w.with(lone()).Apply()
			w.join("@-other", []string{"@"}, opts...)
			w.PlanFails("-destroy").Says(w.name(`has consumers in group "@-other"`), "Stop the consumers first").
				Omits("Drain")
		})
	}
}

func TestDeleteRefusesGroupsThatAreHidden(t *testing.T) {
	w := setup(t)
	w.with(lone()).Apply()
	w.publish("@", 1, 0)
	w.commit("@-consumer", "@", 1, "")
	w.commit("@-other", "@", 1, "")
	topics := kafkatest.TopicACL(w.prefix, kadm.OpAll)
	topics.Prefixed = true
	user := w.cluster.User(t, topics, kafkatest.GroupACL(w.name("@-consumer"), kadm.OpDescribe),
		kafkatest.ClusterACL(kadm.OpDescribe)) // Kafka then lists every group
	w.Provider = fmt.Sprintf("kafka = { brokers = %q, sasl_mechanism = %q, username = %q, password = %q }",
		user.Address(), user.Mechanism, user.Username, user.Password)
	w.with().PlanFails().Says("may hold messages that another group has not read", "allow the user Describe").
		Omits("Drain")
	w.Must(w.cluster.Allow(t.Context(), user.Username, kafkatest.GroupACL("*", kadm.OpDescribe)))
	w.Apply().Says("1 destroyed")
}

func TestShorterRetentionKeepsUnreadRecords(t *testing.T) {
	w := setup(t)
	w.with(lone()).Apply()
	w.publish("@", 2, 48*time.Hour)
	w.publish("@", 1, 0)
	w.with(lone(`retention = "1d"`)).PlanFails().Says("holds 2 messages", "too old for a retention of 1d")
	w.hasConfigs("@", "retention.ms=604800000")
	w.commit("@-consumer", "@", 2, "")
	w.Apply().Says("soon deletes 2 messages")
}

func TestShorterRetentionCoversRunningConsumers(t *testing.T) {
	w := setup(t)
	w.with(lone(`retry = { delays = ["1h"] }`)).Apply()
	consumer := w.join("@-consumer", []string{"@"})
	w.with(lone(`retention = "1h"`)).PlanFails().Says("has consumers whose retries can take 12h")
	consumer.Close()
	w.Apply()
}

func TestRepairNeverDeletesUnreadRecords(t *testing.T) {
	w := setup(t)
	w.with(lone(`retention = "1d"`)).Apply()
	w.alter("@", "retention.ms=-1") // an operator saves a backlog
	w.alter("@", ageLimit)          // the test cannot wait for its record to age
	w.publish("@", 1, 48*time.Hour)
	w.Apply().Says("0 changed", "too old for a retention of 1d")
	w.hasConfigs("@", "retention.ms=-1")
}

func TestSizeChanges(t *testing.T) {
	w := setup(t)
	w.with(lone("partitions = 2", "sequenced = true")).Apply()
	w.publish("@", 1, 0)
	w.with(lone("partitions = 1", "replication_factor = 2")).PlanFails().
		Says("Kafka cannot remove any", "kafka-reassign-partitions.sh").Omits("must be replaced")
	w.with(lone("partitions = 3", "sequenced = true")).PlanFails().Says("break the order of its keys")
	w.with(lone("partitions = 2", "sequenced = true", "max_message_bytes = 1000")).PlanFails().
		Says("too large to dead-letter")
	w.join("@-consumer", []string{"@"})
	w.Run(true, "plan").Says("too large to dead-letter")
}

func TestRenameStrandsNothing(t *testing.T) {
	w := setup(t)
	w.with(dlq(), topic()).Apply()
	w.publish("@", 1, 0)
	w.publish("@-dlq", 1, 0)
	w.with(dlq(`name = "@-failed"`), topic()).PlanFails().Says("Replay or purge them")
	w.commit("@-dlq-redeliver", "@-dlq", 1, "")
	w.with(dlq(`name = "@-failed"`), topic(`name = "@-2"`)).PlanFails().
		Says("holds 1 message that", "add a second resource")
	w.commit("@-consumer", "@", 1, "")
	consumer := w.join("@-consumer", []string{"@"})
	w.PlanFails().Says("has consumers")
	consumer.Close()
	w.Apply().Says("0 added, 2 changed, 0 destroyed")

	w.publish("@", 1, 0) // a publisher still has the old name
	w.PlanIsEmpty().Says(w.name(`Topic "@" is retired`), w.name(`Topic "@" holds 1 message that`))
	w.PlanFails("-destroy").Says(w.name(`Topic "@" holds 1 message that`))
	w.with(dlq(`name = "@-failed"`, accept), topic(accept)).Apply()
	w.holds(map[string]int64{"@": 2, "@-replay": 0, "@-failed": 0})
}

func TestTierIsDrainedBeforeItIsRemoved(t *testing.T) {
	w := setup(t)
	w.with(ladder(`["5s", "1m"]`), lone(toLadder, viaHolds)).Apply()
	old := w.join("@-consumer", []string{"@", "@-hold-5s", "@-hold-60s"})
	without := []string{ladder(`["1m"]`), lone(toLadder, viaHolds), manifestOutput}
	w.with(without...).PlanFails().Says("has consumers", "take it out of retry.delays")

	w.publish("@-hold-5s", 1, 0)
	w.with(ladder(`["5s", "1m"]`), lone(toLadder, `retry = { strategy = "republish", delays = ["1m"] }`),
		manifestOutput).Apply()
	if _, sources := w.verify(); !slices.Contains(sources, "@-hold-5s") {
		t.Errorf("consumers read only %v", sources)
	}
	w.with(without...).PlanFails().Says("holds 1 message that")

	w.Must(old.CommitRecords(t.Context(), old.PollFetches(t.Context()).Records()...))
	w.Apply().Says(w.name(`Topic "@-hold-5s" is retired`))
	w.holds(map[string]int64{"@": 0, "@-hold-5s": 1, "@-hold-60s": 0})
	w.converged()
}

func TestNewGroupTakesOverThePosition(t *testing.T) {
	w := setup(t)
	at := func(group string) []string {
		return []string{ladder(`["5s"]`), lone(toLadder, viaHolds, `group_id = "`+group+`"`)}
	}
	w.with(at("@-a")...).Apply()
	w.publish("@", 3, 0)
	w.publish("@-hold-5s", 2, 0)
	w.commit("@-a", "@", 1, "retry counts")
	w.commit("@-a", "@-hold-5s", 1, "")
	w.commit("@-theirs", "@", 3, "")
	w.with(at("@-theirs")...).PlanFails().Says("holds 2 messages", "Choose an unused group")

	old := w.join("@-a", []string{"@"})
	w.with(at("@-b")...).Apply().Says("may be delivered twice")
	w.hasCommit("@-b", "@", 1, "retry counts")
	w.hasCommit("@-b", "@-hold-5s", 1, "")

	old.Close()
	w.commit("@-a", "@", 2, "") // the old consumers were never redeployed
	w.with(at("@-a")...).Apply()
	w.hasCommit("@-a", "@", 2, "")
}

func TestQueueInUseIsNotDeleted(t *testing.T) {
	w := setup(t)
	w.with(dlq(), topic(`dead_letter_queue = "@-dlq"`)).Apply()
	w.with(topic(`dead_letter_queue = "@-dlq"`)).PlanFails().Says("is still in use")
}

func TestQueueOfAnotherStatesTopicWarns(t *testing.T) {
	w := setup(t)
	w.create("@", 1)
	w.with(dlq()).Apply()
	w.Run(true, "plan", "-destroy").Says("may still be in use")
}

func TestSecondResourceCannotTakeATopic(t *testing.T) {
	w := setup(t)
	w.with(lone()).Apply()
	w.with(lone(), strings.Replace(lone(), `"a"`, `"b"`, 1)).PlanFails().Says("Two resources have topic")
}

func TestUpdateResumesOnlyWithAnUnusedTopic(t *testing.T) {
	w := setup(t)
	w.with(dlq()).Apply()
	for _, name := range []string{"@-unused", "@-used"} {
		w.create(name, 1, "retention.ms=-1", "max.message.bytes=1114124")
	}
	w.publish("@-used", 1, 0)
	w.with(dlq(`name = "@-used"`)).PlanFails().Says("already exists")
	w.with(dlq(`name = "@-unused"`)).Apply()
}

func TestTwoSpringGroupsOnOneLadderWarn(t *testing.T) {
	w := setup(t)
	reader := func(group string) string {
		return `resource "redeliver_kafka_topic" "` + group + `" {
			name               = "@"
			existing           = ` + strconv.FormatBool(group == "b") + `
			convention         = "spring"
			consumer_group     = "@-` + group + `"
			allow_message_loss = true
			hold_queues        = redeliver_kafka_hold_ladder.shared.queues
			retry              = { strategy = "republish" }
		}`
	}
	const ladder = `resource "redeliver_kafka_hold_ladder" "shared" {
		topic      = "@"
		convention = "spring"
		delays     = ["1s"]
	}`
	w.with(ladder, reader("a")).Apply()
	w.with(ladder, reader("a"), reader("b")).Apply().Says("each other's")
}

func TestAFormerGroupDoesNotKeepATier(t *testing.T) {
	w := setup(t)
	w.with(ladder(`["5s", "1m"]`)).Apply()
	w.publish("@-hold-5s", 2, 0)
	w.commit("@-former", "@-hold-5s", 1, "")
	w.with(ladder(`["1m"]`)).PlanFails().Says("would not read its retries")
	w.commit("@-current", "@-hold-5s", 2, "")
	w.Apply().Says("is retired")
}

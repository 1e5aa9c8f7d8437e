package kafkaprovider_test

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
)

// These tests run the provider beside the topics, groups and settings that a team has already.

func TestReplayTopicIsAsDurableAsItsTopic(t *testing.T) {
	w := setup(t)
	durable := `extra_configs = { "min.insync.replicas" = 2, "unclean.leader.election.enable" = false, ` +
		`"segment.ms" = 60000 }`
	w.with(dlq(durable), topic(durable), manifestOutput).Apply().Omits("Warning")
	w.hasConfigs("@-replay", "min.insync.replicas=2", "segment.ms=604800000", "retention.ms=-1")

	own, limited := `replay_extra_configs = { "min.insync.replicas" = 1 }`, `replay_retention = "1d"`
	w.with(dlq(durable), topic(durable, limited)).PlanFails().Says("replay_retention", "allow_message_loss")
	w.with(dlq(durable), lone(toDLQ, durable, own, limited), manifestOutput).Apply().Omits("Warning")
	w.hasConfigs("@-replay", "min.insync.replicas=1", "retention.ms=86400000")
	w.converged()
}

func TestQueuesFitAnExistingTopic(t *testing.T) {
	w := setup(t)
	w.create("@", 1, "max.message.bytes=2097164")
	w.with(dlq(), ladder(`["5s"]`), topic(existing, toLadder, viaHolds), manifestOutput).Apply().Omits("Warning")
	w.converged()
	w.with(dlq("partitions = 2"), ladder(`["5s"]`), topic(existing, toLadder)).Apply()
	for _, name := range []string{"@-dlq", "@-replay", "@-hold-5s"} {
		w.hasConfigs(name, "max.message.bytes=2162700")
	}
}

func TestBrokerWithAHigherSizeLimit(t *testing.T) {
	t.Parallel()
	cluster := kafkatest.New(t, kafkatest.Options{Properties: map[string]string{"message.max.bytes": "2097164"}})
	w := newWorkspace(t, cluster)
	w.with(dlq(), topic(), manifestOutput).Apply().Says("max_message_bytes = 2097164")
	w.PlanIsEmpty().Omits("Warning")
	w.with(dlq(), topic("max_message_bytes = 2097164"), manifestOutput).Apply()
	w.converged()

	w = newWorkspace(t, cluster)
	w.with(dlq(), topic(existing), manifestOutput).Run(true, "plan", "-out=first.tfplan")
	w.create("@", 1)
	w.Run(true, "apply", "first.tfplan")
	w.converged()
}

func TestExistingTopicMayAppearAfterThePlan(t *testing.T) {
	w := setup(t)
	w.with(dlq(), topic(existing)).Run(true, "plan", "-out=first.tfplan").Says("does not exist yet", "depends_on")
	w.create("@", 1, "max.message.bytes=10000000")
	w.Run(true, "apply", "first.tfplan")
	w.hasCommit("@-consumer", "@", 0, "")
}

func TestApplyRefusesAMissingExistingTopic(t *testing.T) {
	w := setup(t)
	w.with(lone(existing, "replay_topic = true")).Run(false, "apply", "-auto-approve").
		Says("Create the Kafka topic first")
	w.holds(map[string]int64{})
}

func TestAcceptedLossAllowsASizeLimit(t *testing.T) {
	w := setup(t)
	limit, allow := `extra_configs = { "retention.bytes" = 1000000000 }`, "allow_message_loss = true"
	w.with(dlq(limit)).PlanFails().Says(allow)
	w.with(dlq(limit, allow), topic()).PlanFails().Says(allow + " on the topic too")
	w.with(dlq(limit, allow), topic(limit, allow), manifestOutput).Apply().Omits("Warning")
	w.hasConfigs("@", "retention.bytes=1000000000")
	w.hasConfigs("@-dlq", "retention.bytes=1000000000")
	w.converged()
}

func TestExistingTopicMayHaveAReservedName(t *testing.T) {
	for _, name := range []string{"@-replay", "@-parked"} {
		t.Run(name, func(t *testing.T) {
			w := setup(t)
			w.create(name, 1)
			w.with(dlq(`topic = "`+name+`"`), topic(existing, `name = "`+name+`"`), manifestOutput).Apply()
			w.converged()
		})
	}
}

func TestImportTakesTheConfiguredGroup(t *testing.T) {
	for _, how := range []string{"block", "command"} {
		t.Run(how, func(t *testing.T) {
			w := setup(t)
			w.create("@", 6)
			w.publish("@", 3, 0)
			w.commit("@-app", "@", 2, "theirs")
			if w.with(lone(`group_id = "@-app"`), importing("topic", "@")); how == "command" {
				w.with(lone(`group_id = "@-app"`)).Run(true, "import", "redeliver_kafka_topic.a", w.prefix)
			}
			w.Apply().Omits("delivered twice")
			w.hasCommit("@-app", "@", 2, "theirs")
		})
	}
}

func TestVerifyFailsOnASizeLimitUntilItIsAccepted(t *testing.T) {
	w := setup(t)
	limited := dlq(`extra_configs = { "retention.bytes" = 1000000000 }`, "allow_message_loss = true")
	applied := w.with(limited, lone(toDLQ), manifestOutput).Apply()
	if report, _ := w.verify(); report.AllPresent() {
		t.Error("verify accepts a limit that the manifest does not")
	}
	applied.Says("kafka-size-limit")
	w.with(limited, lone(toDLQ, `acknowledge_warnings = ["kafka-size-limit"]`), manifestOutput).Apply().Omits("Warning")
	w.converged()
}

func TestImportKeepsThePartitions(t *testing.T) {
	w := setup(t)
	w.create("@", 3)
	w.with(lone(), importing("topic", "@"), manifestOutput).Apply().Omits("grows")
	w.converged()
	w.with(lone("partitions = 4")).Apply().Says("grows from 3 to 4")
}

func TestUnsetPartitionsReturnToTheDefault(t *testing.T) {
	w := setup(t)
	w.with(lone("partitions = 3")).Apply()
	w.with(lone()).Apply().Says("grows from 3 to 6")
	w.PlanIsEmpty()
}

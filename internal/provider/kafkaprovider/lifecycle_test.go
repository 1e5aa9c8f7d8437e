package kafkaprovider_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func TestLifecycle(t *testing.T) {
	w := setup(t)
	parked, toParked := block("parked_queue", `topic = "@"`), "parked_queue = redeliver_kafka_parked_queue.a.name"
	acls := `output "acls" {
	  value = [for a in provider::redeliver::build_acls(redeliver_kafka_topic.a.manifest, "publisher") :
	    join(" ", values(a))]
	}`
	others := []string{dlq(), parked, ladder(`["5s", "1m"]`), manifestOutput, acls}
	w.with(append(others, topic(toParked, toLadder, viaHolds, `extra_configs = { "segment.ms" = "3600000" }`))...).
		Apply().Says("4 added", w.name("Write @ Topic")).Omits("Warning")
	w.holds(map[string]int64{"@": 0, "@-replay": 0, "@-dlq": 0, "@-parked": 0, "@-hold-5s": 0, "@-hold-60s": 0})
	w.hasConfigs("@-dlq", "retention.ms=-1", "cleanup.policy=delete", "max.message.bytes=1114124")
	w.hasConfigs("@-hold-60s", "retention.ms=604860000")

	w.publish("@", 2, 0)
	w.with(append(others, topic(toParked, toLadder, viaHolds, `retention = "1d"`, "partitions = 7"))...).
		Apply().Says("0 added, 1 changed, 0 destroyed", "grows from 6 to 7 partitions")
	w.hasConfigs("@", "retention.ms=86400000", "segment.ms=604800000")
	w.converged()

	w.commit("@-consumer", "@", 2, "")
	w.Apply("-destroy").Says("4 destroyed")
	w.holds(map[string]int64{})
}

func TestConventions(t *testing.T) {
	for convention, want := range map[string][]string{
		"shove":  {"@", "@-eu-dlq"},
		"spring": {"@", "@-dlt", "@-retry-1000", "@-retry-2000"},
	} {
		t.Run(convention, func(t *testing.T) {
			w := setup(t)
			c, g := `convention = "`+convention+`"`, `consumer_group = "eu"`
			if convention == "spring" {
				w.with(dlq(c, g), ladder(`["1s", "2s"]`, c, g), topic(c, g, toLadder, viaHolds), manifestOutput)
			} else {
				w.with(dlq(c, g), topic(c, g), manifestOutput)
			}
			w.Apply()
			empty := map[string]int64{}
			for _, name := range want {
				empty[name] = 0
			}
			w.holds(empty)
			w.converged()
		})
	}
}

func TestDrift(t *testing.T) {
	w := setup(t)
	w.with(dlq(), topic(`extra_configs = { "min.cleanable.dirty.ratio" = "0.40", preallocate = "FALSE" }`),
		manifestOutput).Apply()
	w.alter("@", "retention.ms", "retention.bytes", "segment.ms=3600000") // the broker's defaults are the wanted values
	w.PlanIsEmpty().Omits("Warning")

	w.alter("@", "retention.ms=60000")
	w.alter("@-dlq", "cleanup.policy=compact", "retention.bytes=1000000")
	_, err := w.adm.DeleteTopic(t.Context(), w.name("@-replay"))
	w.Must(err)
	w.cluster.Sync(t)
	report, _ := w.verify()
	var statuses []verify.Status
	for _, o := range report.Objects {
		statuses = append(statuses, o.Status)
	}
	if !slices.Equal(statuses, []verify.Status{verify.Drifted, verify.Missing, verify.Drifted}) {
		t.Errorf("verify found %+v", report)
	}
	w.Apply().Says(`"retention.ms" = "60000" -> "604800000"`, "unread records after 1m", "replays are lost",
		"Compaction keeps", "cleanup.policy is compact on the broker", "0 destroyed",
		"deletes no record because of a partition's size") // compaction alone ignores the limit
	w.hasConfigs("@", "segment.ms=3600000")
	w.converged()
}

func TestMorePartitionsOnTheClusterBlockNothing(t *testing.T) {
	w := setup(t)
	w.with(lone("partitions = 2")).Apply()
	_, err := w.adm.UpdatePartitions(t.Context(), 4, w.prefix)
	w.Must(err)
	w.cluster.Sync(t)
	w.PlanIsEmpty().Says("cannot repair", "has partitions=4, and the configuration has 2")
	w.with(lone("partitions = 2", `retention = "2d"`)).Apply()
	w.with(lone("partitions = 3")).PlanFails().Says("Set partitions to 4 or more")
	w.with(lone("partitions = 4")).Apply().Omits("cannot repair")
}

func TestNewGroupSkipsNothingAfterTheApply(t *testing.T) {
	w := setup(t)
	w.create("@", 2)
	w.publish("@", 3, 0)
	w.with(lone(existing, `consumer_group = "@-g"`, `start_at = "end"`), manifestOutput).Apply()
	w.publish("@", 1, 0)
	fetches := w.join("@-g", []string{"@"}, kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd())).PollFetches(t.Context())
	if records := fetches.Records(); len(records) != 1 || records[0].Offset != 3 {
		t.Errorf("a client that starts at the end got %v, want offset 3", records)
	}
	w.converged()
	w.Apply("-destroy")
	w.holds(map[string]int64{"@": 4})
}

func TestBindingKeepsAGroupsOffsets(t *testing.T) {
	w := setup(t)
	w.create("@", 1)
	w.publish("@", 3, 0)
	w.commit("@-old", "@", 1, "theirs")
	w.with(lone(existing, `group_id = "@-old"`, `start_at = "end"`)).Apply()
	w.hasCommit("@-old", "@", 1, "theirs")
}

func TestImport(t *testing.T) {
	w := setup(t)
	w.create("@", 3, "retention.ms=86400000", "segment.ms=3600000")
	w.create("@-dlt", 3)
	w.create("@-retry-1000", 1)
	w.create("@-retry-2000", 1)
	w.publish("@-dlt", 1, 0)
	c := `convention = "spring"`
	resources := []string{
		dlq(c, "partitions = 3"), ladder(`["1s", "2s"]`, c), manifestOutput,
		topic(c, toLadder, viaHolds, "partitions = 3", `retention = "1d"`, `group_id = "@-app"`),
	}
	w.with(resources...).PlanFails().Says("already exists", w.name(`id = "@-dlt?convention=spring"`))
	w.with(append(resources, importing("topic", "@?convention=spring&group_id=@-app"),
		importing("dead_letter_queue", "@-dlt?convention=spring"), importing("hold_ladder", "@?convention=spring"))...).
		Apply().Says("3 imported, 0 added", "0 destroyed")
	w.hasConfigs("@", "retention.ms=86400000", "segment.ms=3600000")
	w.hasConfigs("@-dlt", "retention.ms=-1")
	w.holds(map[string]int64{"@": 0, "@-dlt": 1, "@-retry-1000": 0, "@-retry-2000": 0})
	w.converged()
}

func TestImportOfWhatWasAppliedChangesNothing(t *testing.T) {
	w := setup(t)
	size := "max_message_bytes = 2000000"
	resources := []string{
		dlq(size), ladder(`["500ms", "1m"]`, size, `retention = "1d"`),
		topic(toLadder, viaHolds, size, `retention = "forever"`),
	}
	w.with(resources...).Apply()
	w.Must(os.Remove(filepath.Join(w.Dir, "terraform.tfstate")))
	w.with(append(resources, importing("topic", "@"), importing("dead_letter_queue", "@-dlq"),
		importing("hold_ladder", "@"))...).
		Apply().Says("3 imported, 0 added, 0 changed")
}

func TestImportRefusesToOwnACompactedTopic(t *testing.T) {
	w := setup(t)
	w.create("@", 1, "cleanup.policy=compact")
	w.with(lone(), importing("topic", "@")).PlanFails().Says("is compacted", "existing=true")
	w.with(lone(existing), importing("topic", "@?existing=true")).Apply().Says("kafka-lossy-config",
		"cleanup.policy=compact")
	w.hasConfigs("@", "cleanup.policy=compact")
}

func TestUnknownValues(t *testing.T) {
	w := setup(t)
	later := func(value string) string { return `resource "terraform_data" "x" { input = "` + value + `" }` }
	w.with(later("@"), dlq("topic = terraform_data.x.output"), ladder(`["5s"]`, "topic = terraform_data.x.output"),
		topic("name = terraform_data.x.output", toLadder, viaHolds), manifestOutput).Apply()
	w.with(later("@-2"), dlq("topic = terraform_data.x.output"), ladder(`["5s"]`, "topic = terraform_data.x.output"),
		topic("name = terraform_data.x.output", toLadder, viaHolds), manifestOutput).Apply()
	w.PlanIsEmpty().Says(w.name(`Topic "@-dlq" is retired`), w.name(`Topic "@-hold-5s" is retired`))
	w.Apply("-destroy")
	w.holds(map[string]int64{})
}

func TestSecondReaderOfAPlannedTopic(t *testing.T) {
	w := setup(t)
	reader := `resource "redeliver_kafka_topic" "b" {
	  name = "@"
	  existing = true
	  consumer_group = "@-b"
	  allow_message_loss = true
	  retry = { delays = ["1h"] }
	}`
	w.with(lone(`retention = "1h"`), reader).PlanFails().Says("before their last retry")
	w.with(lone(), reader).Apply()
	w.hasCommit("@-b", "@", 0, "")
}

func TestVerifyFindsAShortRetentionOfAnExistingTopic(t *testing.T) {
	w := setup(t)
	w.create("@", 1)
	w.with(lone(existing, `retry = { delays = ["1h"] }`), manifestOutput).Apply()
	w.alter("@", "retention.ms=3600000")
	if report, _ := w.verify(); !topology.Breaking(report.Objects[0].Differences) {
		t.Errorf("verify found %+v", report)
	}
	w.PlanFails().Says("before their last retry")
}

func TestReplace(t *testing.T) {
	w := setup(t)
	w.with(lone()).Apply()
	w.publish("@", 1, time.Second)
	w.PlanFails("-replace=redeliver_kafka_topic.a").Says("holds 1 message that")
	w.with(lone(accept)).Apply("-replace=redeliver_kafka_topic.a").Says("1 added, 0 changed, 1 destroyed")
	w.holds(map[string]int64{"@": 0})
	w.hasConfigs("@", "retention.bytes=-1")
}

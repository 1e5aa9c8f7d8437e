// Package kafka_test is the drift search on Apache Kafka.
package kafka_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/suites/driftsearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/drift"
)

func TestMain(m *testing.M) {
	testtier.OnServers()
	tftest.Main(m)
}

func TestDrift(t *testing.T) {
	settings := configNames(t)
	changes := slices.Concat(managedChanges(), foreignChanges(), unmanagedChanges(), harmlessChanges(), events())
	changes = slices.DeleteFunc(changes, func(c change) bool {
		return len(c.Settings) > 0 && !slices.Contains(settings, c.Settings[0]) // another version has it
	})

	driftsearch.Run(t, driftsearch.Driver[*broker]{
		Name: "kafka", Open: open, Resources: withAllQueues, Settings: settings, Changes: changes, Sample: 16,
		Exempt: map[string]string{
			"remote.storage.enable":  "the broker refuses it without a plugin for tiered storage",
			"message.format.version": "Kafka 3 ignores it",
		},
	})
}

const withAllQueues = `
resource "redeliver_kafka_dead_letter_queue" "NAME" { topic = "NAME" }
resource "redeliver_kafka_parked_queue" "NAME" { topic = "NAME" }
resource "redeliver_kafka_hold_ladder" "NAME" {
  topic      = "NAME"
  partitions = 1
  delays     = ["1m"]
}
resource "redeliver_kafka_topic" "NAME" {
  name              = "NAME"
  partitions        = 1
  dead_letter_queue = redeliver_kafka_dead_letter_queue.NAME.name
  parked_queue      = redeliver_kafka_parked_queue.NAME.name
  hold_queues       = redeliver_kafka_hold_ladder.NAME.queues
  retry             = { strategy = "republish" }
}`

// alone returns a topic without other resources.
func alone(lines ...string) string {
	return `
resource "redeliver_kafka_topic" "NAME" {
  name               = "NAME"
  allow_message_loss = true
  replay_topic       = false
  retry              = { max_retries = 0 }
  ` + strings.Join(lines, "\n") + "\n}"
}

const (
	onePartition = "partitions = 1"
	existing     = "existing = true"
	foreignDead  = `dead_letter_queue = "NAME-dlq"`
	importBlock  = "\nimport {\nto = redeliver_kafka_topic.NAME\nid = \"NAME\"\n}"
)

// configChange sets KEY=VALUE on a Kafka topic.
func configChange(kind drift.Kind, queue, config, effect string, proof step) change {
	key, _, _ := strings.Cut(config, "=")
	return change{
		Name: config + " on topic" + queue, Settings: []string{key}, Kind: kind, Effect: effect,
		Make: set(queue, config), Prove: proof,
	}
}

// limits returns a harmful change of each config that every resource manages.
func limits(kind drift.Kind, queue string) []change {
	return []change{
		configChange(kind, queue, "retention.ms=1000", "deletes", holds(queue, 0)),
		configChange(kind, queue, "retention.bytes=0", "deletes the oldest records", holds(queue, 0)),
		configChange(kind, queue, "cleanup.policy=compact", "refuses records without",
			refuses(queue, kgo.Record{}, kerr.InvalidRecord)),
		configChange(kind, queue, "max.message.bytes=1000", "refuses large",
			refuses(queue, sized(2000), kerr.MessageTooLarge)),
	}
}

func managedChanges() []change {
	var changes []change
	for _, queue := range []string{work, replay, hold, dead, parked} {
		for _, c := range limits(drift.KindManaged, queue) {
			if c.Settings[0] == "retention.ms" && queue != work && queue != hold {
				c.Verify = driftsearch.Warns // the manifest does not say whether the limit is configured
			}
			changes = append(changes, c)
		}

		changes = append(changes, change{
			Name: "deleted topic" + queue, Kind: drift.KindManaged, Effect: "are lost", VerifyEffect: "missing",
			Make: remove(queue), Prove: refuses(queue, sized(1), kerr.UnknownTopicOrPartition),
		})
	}

	for _, c := range limits(drift.KindManaged, work) {
		c.Name = "imported, " + c.Name
		c.Resources = alone() + importBlock
		c.Prepare = steps(create(work), drain)
		changes = append(changes, c)
	}

	extra := configChange(drift.KindManaged, work, "min.insync.replicas=3", "no effect", isUnharmed(work))
	extra.Resources = alone(onePartition, `extra_configs = { "min.insync.replicas" = "1" }`)
	longer := configChange(drift.KindManaged, work, "retention.ms=-1", "deletes no record", isUnharmed(work))

	// The repair must restore the limit that the queue took from its work topic, and not the default.
	raised := configChange(drift.KindManaged, dead, "max.message.bytes=2000", "refuses large", nil)
	raised.Resources = `resource "redeliver_kafka_dead_letter_queue" "NAME" { topic = "NAME" }` +
		alone(existing, "dead_letter_queue = redeliver_kafka_dead_letter_queue.NAME.name")
	raised.Prepare = steps(create(work), set(work, "max.message.bytes=3000000"))
	raised.Check = accepts(dead, sized(2_900_000))

	return append(changes, extra, longer, raised)
}

// foreignChanges limit Kafka topics that are managed elsewhere.
func foreignChanges() []change {
	var changes []change
	for _, c := range limits(drift.KindHazard, work) {
		c.Name = "existing, " + c.Name
		c.Resources = alone(existing)
		c.Prepare = create(work)
		c.Follow = followAdvice(work)
		changes = append(changes, c)
	}

	for _, c := range limits(drift.KindHazard, dead) {
		c.Name = "foreign, " + c.Name
		c.Resources = alone(onePartition, foreignDead)
		c.Prepare = create(dead)
		c.Follow = followAdvice(dead)
		if c.Settings[0] != "retention.ms" {
			c.Verify = driftsearch.Fails
		}
		if !strings.HasPrefix(c.Settings[0], "retention") {
			c.Refusal = "cannot keep the messages"
		}
		changes = append(changes, c)
	}

	for _, queue := range []string{work, dead} {
		changes = append(changes, change{
			Name: "foreign, deleted topic" + queue, Kind: drift.KindHazard, Resources: alone(existing, foreignDead),
			Effect: "are lost", Verify: driftsearch.Fails, VerifyEffect: "missing",
			Prepare: steps(create(work), create(dead)), Make: remove(queue), Follow: create(queue),
		})
	}
	return changes
}

// unmanagedChanges set harmful configs that the resources do not manage.
func unmanagedChanges() []change {
	var changes []change
	add := func(queue, config, effect string, proof step) *change {
		c := configChange(drift.KindHazard, queue, config, effect, proof)
		c.Check = keepsConfig(queue, config)
		c.Follow = followAdvice(queue)
		changes = append(changes, c)
		return &changes[len(changes)-1]
	}

	for _, queue := range []string{work, hold, dead} {
		add(queue, "message.timestamp.before.max.ms=1", "refuses", refuses(queue, aged(time.Second), kerr.InvalidTimestamp))
		add(queue, "message.timestamp.after.max.ms=0", "refuses", refuses(queue, aged(-time.Hour), kerr.InvalidTimestamp))
		add(queue, "unclean.leader.election.enable=true", "lacks confirmed records", nil)
	}
	add(dead, "segment.bytes=1048576", "refuses", refuses(dead, sized(1_100_000), kerr.RecordListTooLarge))
	add(dead, "max.decompressed.message.bytes=1000", "refuses", refusesCompressedDeadLetter)
	add(dead, "min.insync.replicas=1", "only one broker has", nil).Workspace = threeNodes
	add(dead, "min.insync.replicas=3", "refuses all writes", nil).Workspace = threeNodes
	return changes
}

func harmlessChanges() []change {
	var changes []change
	for _, config := range []string{
		"compression.type=zstd", "compression.gzip.level=1", "compression.lz4.level=1", "compression.zstd.level=1",
		"delete.retention.ms=1", "min.cleanable.dirty.ratio=0.1", "min.compaction.lag.ms=1", "max.compaction.lag.ms=1",
		"file.delete.delay.ms=1", "flush.messages=1", "flush.ms=1", "index.interval.bytes=1", "preallocate=true",
		"follower.replication.throttled.replicas=*", "leader.replication.throttled.replicas=*",
		"local.retention.bytes=1", "local.retention.ms=1", "remote.copy.lag.ms=1", "remote.copy.lag.bytes=1",
		"remote.log.copy.disable=true", "remote.log.delete.on.disable=true",
		"segment.bytes=52428800", "segment.index.bytes=4096", "segment.jitter.ms=1", "segment.ms=1",
		"message.timestamp.type=LogAppendTime", "message.timestamp.before.max.ms=86400000",
		"message.timestamp.difference.max.ms=86400000", "message.downconversion.enable=false",
		"min.insync.replicas=2", "errors.deadletterqueue.group.enable=true", "max.decompressed.message.bytes=67108864",
	} {
		c := configChange(drift.KindTolerated, work, config, "", isUnharmed(work))
		c.Resources = alone(onePartition)
		c.VerifyEffect = config
		c.Check = keepsConfig(work, config)
		changes = append(changes, c)
	}
	return changes
}

func events() []change {
	changes := []change{
		{
			Name: "added partition", Kind: drift.KindHazard, Resources: alone(onePartition),
			Effect: "Keys map to other partitions", Verify: driftsearch.Fails,
			Make: addPartition, Prove: movesKeys,
		},
		{
			Name: "deleted group", Kind: drift.KindUnchecked, Resources: alone(onePartition),
			VerifyEffect: "repeat every record",
			Make:         steps(drain, deleteGroup), Prove: repeatsRecords,
		},
		{Name: "moved offsets", Kind: drift.KindUnchecked, Resources: alone(onePartition), Make: drain},
		{
			Name: "broker's timestamp limit", Kind: drift.KindHazard, Workspace: ownDefaults, Effect: "refuses",
			Make:  setDefault("log.message.timestamp.before.max.ms=1"),
			Prove: refuses(dead, aged(time.Second), kerr.InvalidTimestamp),
		},
	}

	// Each of these configs keeps records that the configured retention would delete.
	for _, config := range []string{"retention.ms=-1", "cleanup.policy=compact", "cleanup.policy="} {
		key, _, _ := strings.Cut(config, "=")
		changes = append(changes, change{
			Name: "old backlog under " + config, Kind: drift.KindHazard, Resources: alone(onePartition),
			Effect: "too old for a retention", Verify: driftsearch.Fails, VerifyEffect: key,
			Make: oldBacklog(config), Check: steps(keepsConfig(work, config), holds(work, 1)),
		})
	}
	return changes
}

package kafka_test

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

func TestVerify(t *testing.T) {
	f := setup(t, republish)
	f.run("verify orders.json", 0, "on Apache Kafka: OK (5 present)")
	f.run("graph orders.json", 0, "group @-consumer", "@-hold-3600s", "@-replay")
	f.run("graph @-dlq --kafka", 0, "group @-consumer", "@-hold-3600s", "@-replay")
	f.run("permissions --role operator orders.json", 0, `"resource_name": "@-dlq-redeliver"`)
	const msk = "permissions --role operator orders.json --msk-cluster "
	f.run(msk+"arn:aws:kafka:eu-west-1:123456789012:cluster/shop/1a-2", 0, "kafka-cluster:AlterGroup",
		"arn:aws:kafka:eu-west-1:123456789012:group/shop/1a-2/@-dlq-redeliver")
	f.run(msk+"shop", 2, "is not the ARN of an MSK cluster")
	f.configure("@", kafkatopology.RetentionMs, "60000")
	_, err := f.adm.DeleteTopic(t.Context(), f.name+"-parked")
	f.Must(err)
	f.cluster.Sync(t)
	f.run("verify orders.json", 1, "1 missing, 1 drifted", "retention.ms")
	f.run("status orders.json", 1, `parked queue "@-parked" is missing`)

	f.as(kafkatest.TopicACL(f.name, kadm.OpDescribe))
	f.run("verify orders.json", 1, "5 unknown")
	f.run("status orders.json", 1, `may not describe group "@-consumer"`, `may not describe Kafka topic "@-dlq"`)
	f.run("audit --kafka", 2, "DescribeConfigs")
}

func TestFlags(t *testing.T) {
	f := setup(t)
	for line, want := range map[string]string{
		"status --kafka --nats":                    "cannot be combined",
		"import-config --kafka --convention acemq": "does not work on Kafka",
		"status @x --kafka":                        `did you mean "@"`,
		"status --kafka-brokers kafka://host:1":    "use HOST:PORT",
	} {
		f.run(line, 2, want)
	}
	f.Run("status --kafka-brokers me:"+kafkatest.Password+"@host", 2, "contains credentials")
	f.SetEnv()
	f.run("status orders.json", 2, "set --kafka-brokers or REDELIVER_KAFKA_BROKERS")
	f.run("status --name-prefix @ --kafka-brokers "+f.cluster.Address(), 0, "1 topic in the Kafka cluster at")
}

func TestAudit(t *testing.T) {
	f := setup(t, republish)
	f.fill("@", 0, 3, "x", 5*topology.Day)
	f.run("audit --kafka", 0, "Checked 5 queues")
	f.fill("@", 1, 2, "x", 6*topology.Day)
	f.fill("@", 1, 1, "x", 0)
	f.configure("@", kafkatopology.UncleanElection, "true")
	f.configure("@-dlq", kafkatopology.CleanupPolicy, "compact")
	f.configure("@-parked", kafkatopology.RetentionMs, "86400000")
	f.configure("@-replay", kafkatopology.MaxMessageBytes, "1000")
	f.configure("@-hold-3600s", kafkatopology.RetentionMs, "60000")
	f.configure("@-hold-3600s", kafkatopology.RetentionBytes, "1000000")
	f.run("audit --kafka", 1, "kafka-backlog-expires:@/@-consumer", "up to 2 records", "kafka-unclean-election:@\n",
		"kafka-compacted:@-dlq", "kafka-dlq-expires:@-parked", "kafka-message-size:@-replay",
		"kafka-retention-below-delay:@-hold-3600s", "kafka-size-limit:@-hold-3600s", "3 errors, 4 warnings")
	f.run("audit --kafka --name-prefix @-dlq --ignore kafka-compacted", 0, "Checked 1 queue")
}

func TestAgeLimitAcceptsOldDeadLetters(t *testing.T) {
	f := setup(t, func(s *kafkatopology.Spec) { s.ReplayTopic = new(false) })
	f.configure("@", kafkatopology.AgeLimit, "518400000")
	f.fill("@-dlq", 0, 3, "old", 30*topology.Day)

	f.run("dlq export orders.json old.jsonl", 0)
	f.run("dlq replay orders.json", 0, "3 replayed")
	f.run("dlq import orders.json old.jsonl --replay", 0)
	if n := f.end("@"); n != 6 {
		t.Errorf("the work topic has %d of 6 records", n)
	}
}

func TestDeadLettersOfOtherLibraries(t *testing.T) {
	f := setup(t)
	f.create("@.mail", "@.mail-retry", "@.mail-dlt", "@.rows", "@.failures", "@.clicks", "@.rejects")
	f.commit("@.sender", "@.mail", 0)
	f.commit("@.sender-retry", "@.mail-retry", 0)
	f.commit("@.sink", "@.rows", 0)
	f.commit("@.monitor", "@.rejects", 0)
	f.produce(
		f.record("@.mail-dlt", "a", "kafka_original-topic", "@.mail", "kafka_dlt-original-consumer-group", "@.sender",
			"kafka_exception-message", "no such mailbox"),
		f.record("@.failures", "b", "__connect.errors.topic", "@.rows", "__connect.errors.exception.message", "bad schema"),
		f.record("@.rejects", "c", "__streams.errors.topic", "@.clicks", "__streams.errors.message", "not a number"),
	)
	f.allow(kadm.OpRead, kadm.OpWrite, kadm.OpDescribeConfigs)
	out := f.run("status --kafka", 1, "4 topics in", "@.mail-@.sender", "redeliver dlq summary @.mail-dlt --kafka")
	if strings.Contains(out, "failures") || strings.Contains(out, "clicks") {
		t.Errorf("a Kafka topic without a group is listed:\n%s", out)
	}
	f.run("status @.mail --kafka", 1, "└─ ?", "@.mail-retry")
	f.run("dlq summary @.mail-dlt --kafka", 0, "no such mailbox")
	f.run("dlq inspect @.failures --kafka", 0, "bad schema")
	f.run("dlq inspect @.rejects --kafka", 0, "not a number")
	groups, err := f.adm.ListGroups(t.Context())
	f.Must(err)
	for _, queue := range []string{"@.mail-dlt", "@.failures", "@.rejects"} {
		if g, made := groups[kafkatopology.CursorGroup(f.text(queue))]; made {
			t.Errorf("reading made a group: %+v", g)
		}
	}
	f.run("dlq purge @.failures --kafka --yes", 2, "may be a work queue")
	f.run("dlq purge @.mail --kafka --yes", 2, "pass its own name")
	origins := map[string]string{"@.mail-dlt": "@.mail", "@.failures": "@.rows", "@.rejects": "@.clicks"}
	for queue, origin := range origins {
		f.run("dlq replay "+queue+" --kafka", 0, "1 replayed")
		if n := f.end(origin); n != 1 {
			t.Errorf("%s has %d records", origin, n)
		}
	}
	f.run("dlq list --kafka", 0, "@.failures") // its cursor shows its role now
}

func TestUI(t *testing.T) {
	f := setup(t)
	for _, id := range []string{"a", "b", "c"} {
		f.produce(f.record("@-dlq", id, topology.HeaderMessageID, id, topology.HeaderFailedIn, "@"))
	}
	f.fill("@", 0, 1, "x", time.Second)
	f.configure("@-parked", kafkatopology.CleanupPolicy, "compact")
	f.UsePage(f.text("kafka-compacted:@-parked"))
	f.counts("@-replay", "1 1 0 0 0")
	f.counts("@-dlq", "1 1 0 0 0")
	f.run("dlq inspect orders.json --where id==\"c\"", 0, "1 shown")
}

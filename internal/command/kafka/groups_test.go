package kafka_test

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// rewrite saves the manifest of the changed spec.
func (f *fixture) rewrite() {
	f.T.Helper()
	var err error
	f.m, err = f.spec.Manifest()
	f.Must(err)
	f.Write("orders.json", f.m.Encode())
}

func TestReplayByNameAvoidsARetiredReplayTopic(t *testing.T) {
	f := setup(t)
	f.commit("@-consumer", "@", 0)
	f.produce(f.record("@-dlq", "a", topology.HeaderFailedIn, "@"), f.record("@-dlq", "b", topology.HeaderFailedIn, "@"))
	f.create("@-eu", "@-eu-replay") // another topic's
	f.allow(kadm.OpRead, kadm.OpWrite, kadm.OpDescribeConfigs)
	f.run("dlq replay @-dlq --kafka --limit 1", 0, "1 replayed")

	f.spec.ConsumerGroup = "billing"
	f.spec.GroupID, f.spec.ParkedQueue = f.text("@-billing"), ""
	f.rewrite()
	f.create("@-billing-replay")
	f.run("dlq replay @-dlq --kafka", 2, `"@-replay" may be retired`, "pass the current manifest")
	if n := f.end("@-replay"); n != 1 {
		t.Fatalf("the retired replay topic has %d records", n)
	}
	f.run("dlq replay orders.json --other-topics", 0, "1 replayed")
	if n := f.end("@-billing-replay"); n != 1 {
		t.Errorf("the current replay topic has %d records", n)
	}
}

func TestReplayByNameWhileAllGroupsAreStopped(t *testing.T) {
	f := setup(t)
	f.create("@-billing-replay", "@-billing-dlq")
	f.commit("@-consumer", "@", 0)
	f.commit("@-billing-consumer", "@", 0)
	f.allow(kadm.OpRead, kadm.OpWrite, kadm.OpDescribeConfigs)

	f.produce(f.record("@-dlq", "a", topology.HeaderFailedIn, "@"))
	f.produce(f.record("@-billing-dlq", "b", topology.HeaderFailedIn, "@-billing"))
	f.run("dlq replay @-dlq --kafka", 0, "1 replayed", "has no running consumer")
	f.run("dlq replay @-billing-dlq --kafka", 0, "1 replayed", "has no running consumer")

	for topic, want := range map[string]int64{"@": 0, "@-replay": 1, "@-billing-replay": 1} {
		if got := f.end(topic); got != want {
			t.Errorf("%s has %d records, want %d", topic, got, want)
		}
	}
}

func TestReplayFromARetiredDeadLetterQueue(t *testing.T) {
	f := setup(t)
	f.produce(f.record("@-dlq", "a", topology.HeaderFailedIn, "@"))

	f.spec.ConsumerGroup = "billing"
	f.spec.GroupID = f.text("@-billing")
	f.spec.DeadLetterQueue = f.text("@-billing-dlq")
	f.spec.ParkedQueue = ""
	f.rewrite()
	f.create("@-billing-replay", "@-billing-dlq")
	f.configure("@-billing-dlq", "retention.ms", "-1") // as the provider creates it
	f.allow(kadm.OpRead, kadm.OpWrite, kadm.OpDescribeConfigs)

	f.run("dlq move @-dlq --kafka --to @-billing-dlq", 0, "1 moved")
	f.run("dlq replay orders.json --other-topics", 0, "1 replayed")
	if n := f.end("@-billing-replay"); n != 1 {
		t.Errorf("the current replay topic has %d records", n)
	}
}

func TestStatusLeavesOutAFormerGroup(t *testing.T) {
	f := setup(t)
	f.allow(kadm.OpRead, kadm.OpDescribeConfigs)
	f.fill("@", 0, 1, "good", 0)
	stop := f.consume()
	f.counts("@", "0 0 0 0 1")
	stop()

	f.spec.GroupID = f.text("@-new")
	f.rewrite()
	f.fill("@", 0, 3, "good", 0)
	stop = f.consume()
	f.counts("@", "0 0 0 0 1")
	f.run("status --kafka", 0, "1 topic in")
	f.run("status @ --kafka", 0, "@-dlq")
	f.fill("@-replay", 0, 1, "good", 0)
	f.counts("@-replay", "0 0 0 0 1")
	stop()
	f.run("status --kafka", 0, "1 topic in")

	f.spec.GroupID = f.text("@-third")
	f.rewrite()
	f.fill("@", 0, 1, "good", 0)
	f.consume()
	f.counts("@", "0 0 0 0 1")
	f.run("status --kafka", 0, "1 topic in")

	f.commit("@-theirs", "@", 1) // another library's
	f.commit("@-theirs", "@-replay", 1)
	f.run("status --kafka", 1, "has 4 messages and no consumers")
}

func TestKeysAndIDsOfDeadLetters(t *testing.T) {
	f := setup(t)
	for _, id := range []string{"a", "b"} {
		r := f.record("@-dlq", "body", topology.HeaderMessageID, id, topology.HeaderFailedIn, "@")
		r.Key = []byte("customer-" + id)
		f.produce(r)
	}
	f.run("dlq inspect orders.json", 0, "customer-a", "customer-b")
	f.run("dlq inspect orders.json --output json", 0, `"customer-a"`)
	for _, filter := range []string{`--where routing_key=="customer-b"`, "--filter x-message-id=b"} {
		if out := f.run("dlq inspect orders.json "+filter, 0, "customer-b"); strings.Contains(out, "customer-a") {
			t.Errorf("%s shows another record:\n%s", filter, out)
		}
	}
	f.run("dlq purge orders.json", 2, "pass --yes to mark them as done")
	if out := f.run("dlq purge orders.json --yes", 0); !strings.Contains(out, "2 messages marked as done") {
		t.Errorf("a purge says:\n%s", out)
	}
}

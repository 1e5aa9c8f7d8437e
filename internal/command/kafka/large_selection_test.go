package kafka_test

import (
	"context"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// outage is a queue with dead letters of two causes in random order. The cursor cannot list those of one cause.
type outage struct {
	*fixture
	// timeouts and bugs have the bodies of each cause, by topic.
	timeouts, bugs map[string][]string
}

func newOutage(t *testing.T, topics ...string) *outage {
	t.Helper()
	f := setup(t, func(s *kafkatopology.Spec) { s.DeadLetterQueue = s.Topic + ".all-dlq" })
	for _, topic := range topics[1:] {
		spec := f.spec
		spec.Topic = f.text(topic)
		m, err := spec.Manifest()
		f.Must(err)

		f.Write(spec.Topic+".json", m.Encode())
		f.create(topic, topic+"-replay")
		f.allow(kadm.OpRead, kadm.OpWrite, kadm.OpDescribeConfigs)
	}

	o := &outage{f, map[string][]string{}, map[string][]string{}}
	random := rand.New(rand.NewPCG(1, 1))
	records := make([]*kgo.Record, 6000)
	for i, n := range random.Perm(len(records)) {
		topic, body := topics[random.IntN(len(topics))], strconv.Itoa(i)
		cause, bodies := "timeout", o.timeouts
		if n%2 == 0 {
			cause, bodies = "bug", o.bugs
		}
		bodies[topic] = append(bodies[topic], body)
		records[i] = f.record("@.all-dlq", body, topology.HeaderFailedIn, topic, f.m.Headers.OfDeadLetter().Error, cause)
		records[i].Timestamp = time.Now().Add(-3 * time.Hour)
	}
	f.produce(records...)
	return o
}

// bodies reads a Kafka topic of one partition.
func (f *fixture) bodies(topic string) (bodies []string) {
	f.T.Helper()
	client, _ := f.cluster.Admin(f.T, kgo.ConsumeTopics(f.text(topic)), kgo.FetchMaxWait(50*time.Millisecond))
	defer client.Close()
	ctx, cancel := context.WithTimeout(f.T.Context(), time.Minute)
	defer cancel()

	for end := f.end(topic); int64(len(bodies)) < end; {
		fetches := client.PollFetches(ctx)
		f.Must(fetches.Err())
		for r := range fetches.RecordsAll() {
			bodies = append(bodies, string(r.Value))
		}
	}
	return bodies
}

func TestSelectionOfOneCause(t *testing.T) {
	t.Parallel()
	one, three := []string{"@"}, []string{"@", "@.mails", "@.jobs"}
	for name, c := range map[string]struct {
		topics []string
		line   string
	}{
		"manifest":     {one, "dlq replay orders.json"},
		"all topics":   {one, "dlq replay --all-topics ./ --yes"},
		"three topics": {three, "dlq replay --all-topics ./ --yes"},
		"by name":      {three, "dlq replay @.all-dlq --kafka"},
	} {
		t.Run(name, func(t *testing.T) {
			o := newOutage(t, c.topics...)
			o.run(c.line+" --reason timeout --dry-run", 0, "3,000 would be replayed")
			if n := o.end("@.all-dlq"); n != 6000 {
				t.Errorf("a dry run wrote %d records", n-6000)
			}

			o.run(c.line+" --reason timeout", 0, "3,000 replayed", "to the end of")
			if n := o.end("@.all-dlq"); n > 12000 {
				t.Errorf("6000 records have %d copies", n-6000)
			}

			o.run(c.line+" --reason bug --older-than 2h", 0, "3,000 replayed")
			for _, topic := range c.topics {
				want := slices.Concat(o.timeouts[topic], o.bugs[topic])
				if got := o.bodies(topic + "-replay"); !slices.Equal(got, want) {
					t.Errorf("%s got %d records, want %d in their order", topic, len(got), len(want))
				}
			}
		})
	}
}

func TestPageReplaysOneCause(t *testing.T) {
	o := newOutage(t, "@")
	if previewed, replayed := o.ReplayOnPage("timeout"); previewed != 3000 || replayed != 3000 {
		t.Errorf("the page promised %d, and replayed %d", previewed, replayed)
	}
	if got := o.bodies("@-replay"); !slices.Equal(got, o.timeouts["@"]) {
		t.Errorf("%d records have arrived, or in another order", len(got))
	}
}

func TestPurgeOfOneCauseKeepsTheRestAsExported(t *testing.T) {
	o := newOutage(t, "@")
	o.run("dlq export orders.json bugs.jsonl --reason bug", 0)
	o.run("dlq purge orders.json --reason timeout --yes", 0, "3,000 messages marked as done")
	o.run("dlq purge orders.json --exported bugs.jsonl --yes", 0, "3,000 messages marked as done")
	o.run("dlq summary orders.json", 0, " 0 messages")
}

func TestSelectionThatNeedsCopiesIsRefusedWithoutWrite(t *testing.T) {
	topics := []string{"@", "@.mails", "@.jobs"}
	o := newOutage(t, topics...)
	all, groups := kafkatest.TopicACL(o.name, kadm.OpRead, kadm.OpDescribeConfigs), kafkatest.GroupACL(o.name, kadm.OpRead)
	all.Prefixed, groups.Prefixed = true, true
	acls := []kafkatest.ACL{all, groups}
	for _, topic := range topics {
		acls = append(acls, kafkatest.TopicACL(o.text(topic+"-replay"), kadm.OpWrite))
	}
	o.as(acls...)

	for _, line := range []string{
		"dlq replay --all-topics ./ --yes", "dlq replay --all-topics ./ --dry-run", "dlq replay @.all-dlq --kafka",
		"dlq purge orders.json --other-topics --yes",
	} {
		o.run(line+" --reason timeout", 2, `may not write to Kafka topic "@.all-dlq"`)
	}
	o.run("dlq summary @.all-dlq --kafka", 0, "6,000 messages")

	// These selections need no copy.
	o.run("dlq replay orders.json --reason timeout --limit 300", 0, "300 replayed")
	out := o.run("dlq replay --all-topics ./ --yes", 0, "5,700 replayed")
	if strings.Contains(out, "to the end of") {
		t.Errorf("the replay speaks of copies:\n%s", out)
	}
}

func TestPatchedReplayKeepsSkippedRecords(t *testing.T) {
	f := setup(t)
	f.produce(f.record("@-dlq", `{"n":1}`), f.record("@-dlq", `{"n":2}`, topology.HeaderMessageID, "second"))
	f.run(`dlq replay orders.json --id second --patch {"n":3}`, 0, "1 replayed")
	f.run("dlq inspect orders.json", 0, "1 shown")
}

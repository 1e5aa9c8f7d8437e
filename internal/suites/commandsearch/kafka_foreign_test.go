package commandsearch

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func (r *run) expect(line string, code int, texts ...string) string {
	r.t.Helper()
	got := r.command(strings.Fields(line), nil)
	absent := func(text string) bool { return !strings.Contains(got.text, text) }
	if got.code != code || slices.ContainsFunc(texts, absent) {
		r.t.Fatalf("want exit code %d and %q:\n%s", code, texts, got.text)
	}
	return got.text
}

// TestKafkaFrameworks reads a Kafka topic that no manifest knows, and whose name does not show its purpose.
func TestKafkaFrameworks(t *testing.T) {
	t.Parallel()
	r := newRun(t, "kafka", scenario{})
	w := r.world.(*kafkaWorld)
	source, origin := w.prefix+"errors", w.prefix+"sales"
	w.cluster.CreateTopic(t, source, 1, nil)
	w.cluster.CreateTopic(t, origin, 1, nil)
	for _, group := range []string{"billing", "shipping"} {
		testkit.Must(t, w.adm.CommitAllOffsets(t.Context(), w.prefix+group, kadm.Offsets{origin: {0: {LeaderEpoch: -1}}}))
	}
	for _, headers := range foreignHeaders(origin, w.prefix+"billing") {
		testkit.Must(t, w.client.ProduceSync(t.Context(), &kgo.Record{Topic: source, Headers: headers}).FirstErr())
	}
	topics := kafkatest.TopicACL(w.prefix, kadm.OpRead, kadm.OpWrite, kadm.OpDescribeConfigs)
	groups := kafkatest.GroupACL(w.prefix, kadm.OpRead)
	topics.Prefixed, groups.Prefixed = true, true
	w.user = w.cluster.User(t, topics, groups)

	out := r.expect("dlq inspect --kafka -o json "+source, 0, `"attempts": 3`, `"kafka_original-partition": 129`)
	if strings.Count(out, `"reason": "NoStock: none left"`) != 4 {
		t.Error("not every framework's error was read")
	}
	r.expect("dlq inspect --kafka "+source, 0, "NoStock")
	r.expect("dlq summary --kafka "+source, 0, "NoStock")
	r.expect("dlq replay --kafka "+source, 0, "4 found, 4 replayed, 0 left", w.prefix+"shipping")
	r.expect("dlq summary --kafka "+source, 0, "0 messages")
	if ends, _ := w.adm.ListEndOffsets(t.Context(), origin); ends[origin][0].Offset != 4 {
		t.Errorf("the origin has %d records", ends[origin][0].Offset)
	}
}

func TestKafkaExportAndImport(t *testing.T) {
	t.Parallel()
	r := newRun(t, "kafka", scenario{})
	w := r.world.(*kafkaWorld)
	origin := w.manifest().WorkQueue.Kafka
	headers := slices.Concat(foreignHeaders(origin.Topic, origin.Group)[0], []kgo.RecordHeader{{Key: "null"}})
	want := []kgo.Record{{Key: []byte{0, 0xff}, Headers: headers}, {Value: []byte{}, Headers: headers}}
	for _, stored := range want {
		stored.Topic = w.queue(deadLetters)
		testkit.Must(t, w.client.ProduceSync(t.Context(), &stored).FirstErr())
	}
	r.expect("dlq export orders.json backup.jsonl", 0)
	r.expect("dlq purge orders.json --yes --exported backup.jsonl", 0, "2 messages", "Kafka cannot delete single records")
	r.expect("dlq import orders.json backup.jsonl", 0)
	var got []kgo.Record
	for _, restored := range w.records(deadLetters) {
		last := len(restored.Headers) - 1
		if restored.Headers[last].Key != topology.HeaderTimestamp {
			t.Errorf("the copy does not record the original's timestamp: %+v", restored.Headers)
		}
		got = append(got, kgo.Record{Key: restored.Key, Value: restored.Value, Headers: restored.Headers[:last]})
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("restored %+v", got)
	}
	r.expect("dlq import orders.json backup.jsonl --replay", 0, origin.ReplayTopic)
	if n := w.depth(orders); n != 2 {
		t.Errorf("%d were replayed", n)
	}
}

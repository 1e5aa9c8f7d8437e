package record

import (
	"reflect"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

func header(name, value string) kgo.RecordHeader {
	return kgo.RecordHeader{Key: name, Value: []byte(value)}
}

func TestIDAndHeaders(t *testing.T) {
	r := &kgo.Record{Topic: "orders", Partition: 3, Offset: 17, Key: []byte("k"), Headers: []kgo.RecordHeader{
		header("a", "1"), header("a", "2"), header("a", "\xff"),
		{Key: "null"},
		header("retry_topic-attempts", "\x02"), header("retry_topic-attempts", "\x00\x00\x01\x00"),
		header(HeaderSpringDue, "\x01\xa3\x18\x5c\x50\x00"), header("kafka_original-partition", "too long"),
	}}
	want := map[string]any{
		"a": []any{"1", "2", []byte{0xff}}, "null": "", "retry_topic-attempts": int64(256),
		HeaderSpringDue: int64(1_800_000_000_000), "kafka_original-partition": []byte("too long"),
	}
	if ID(r) != "orders:3:17" || !reflect.DeepEqual(Headers(r), want) {
		t.Errorf("id %q, headers %v", ID(r), Headers(r))
	}
}

func TestCopyKeepsWhatItDoesNotSet(t *testing.T) {
	kept := []kgo.RecordHeader{header("b", "1"), {Key: "null"}, header("empty", ""), header("b", "2")}
	r := &kgo.Record{Topic: "orders", Offset: 5, Value: []byte{}, Timestamp: time.Unix(1, 0)}
	r.Headers = append([]kgo.RecordHeader{header("gone", "x"), header("n", "1"), header("n", "2")}, kept...)
	got, err := Copy(r, "dlq", map[string]any{"n": int32(3)}, []string{"gone"})
	want := &kgo.Record{Topic: "dlq", Value: []byte{}, Headers: kept}
	want.Headers = append(want.Headers, header("n", "3"), header(topology.HeaderMessageID, "orders:0:5"))
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("copy = %+v, %v", got, err)
	}
	if _, err := Copy(r, "dlq", map[string]any{"table": map[string]any{}}, nil); err == nil {
		t.Error("a table was accepted as a header")
	}
}

func TestSpringOriginIsBinary(t *testing.T) {
	r := &kgo.Record{Topic: "orders", Partition: 2, Offset: 258, Timestamp: time.UnixMilli(128)}
	set := map[string]any{"retry_topic-attempts": int32(2)}
	SetOrigin(set, r, "billing", topology.Spring)
	made, _ := Copy(r, "orders-dlt", set, nil)
	for name, want := range map[string]string{
		"retry_topic-attempts": "\x00\x00\x00\x02", "kafka_original-partition": "\x00\x00\x00\x02",
		"kafka_original-offset": "\x00\x00\x00\x00\x00\x00\x01\x02", "retry_topic-original-timestamp": "\x00\x80",
		"kafka_dlt-original-consumer-group": "billing", kafkatopology.HeaderOffset: "258",
	} {
		if got := string(lastHeader(made, name)); got != want {
			t.Errorf("%s = %q, want %q", name, got, want)
		}
	}
}

func FuzzHeaders(f *testing.F) {
	f.Add("retry_topic-attempts", []byte{0xff}, []byte{0, 0, 0, 1})
	f.Add(HeaderSpringDue, []byte{}, []byte{0xff, 0x7f})
	f.Add("a", []byte("x"), []byte{0xff})
	f.Fuzz(func(t *testing.T, name string, first, second []byte) {
		want := Headers(&kgo.Record{Headers: []kgo.RecordHeader{{Key: name, Value: first}, {Key: name, Value: second}}})
		written, err := AppendHeaders(nil, want)
		if got := Headers(&kgo.Record{Headers: written}); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%v is read back as %v, %v", want, got, err)
		}
	})
}

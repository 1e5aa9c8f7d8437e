package kafkaops

import (
	"bytes"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer/jsonl"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func importLine(text string) (got *kgo.Record, err error) {
	err = jsonl.Read(strings.NewReader(text), func(_ int, r *jsonl.Record) (err error) {
		got, err = importRecord(r)
		return err
	})
	return got, err
}

// FuzzExport sets the key, the value and each header's value to null if its bit is set.
func FuzzExport(f *testing.F) {
	f.Add("", "", "b", "a", "", uint8(0))
	f.Add("base64:", "\x00\xff", "a,b%", "\xff", "\xfe", uint8(4))
	f.Add("k", "v", "", "z", "x", uint8(255))
	f.Add("k", "v", "a", "a", "x", uint8(8))
	f.Fuzz(func(t *testing.T, key, value, first, second, text string, nulls uint8) {
		next := func(s string) []byte {
			null := nulls&1 == 1
			if nulls >>= 1; null {
				return nil
			}
			return []byte(s)
		}
		want := &kgo.Record{Key: next(key), Value: next(value), Headers: []kgo.RecordHeader{
			{Key: first, Value: next(text)}, {Key: second, Value: next(key)}, {Key: first, Value: next(value)},
		}}
		var file bytes.Buffer
		w := jsonl.NewWriter(&file)
		if err := w.Write(exportRecord(want)); err != nil || w.Close(nil) != nil {
			t.Fatal(err)
		}
		if got, err := importLine(file.String()); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s is read as %+v, %v", &file, got, err)
		}
	})
}

func TestImportOfEditedLines(t *testing.T) {
	t.Parallel()
	got, err := importLine(`{"broker":"kafka","properties":{"header_order":"z,gone,%,a"},` +
		`"headers":{"new":"1","a":"2","z":null},"body":""}`)
	want := &kgo.Record{Value: []byte{}, Headers: []kgo.RecordHeader{
		{Key: "z"}, {Key: "a", Value: []byte("2")}, {Key: "new", Value: []byte("1")},
	}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
	for line, want := range map[string]string{
		`{"broker":"redis","body":""}`:                                    "only messages with",
		`{"broker":"kafka","properties":{"tombstone":"true"},"body":"x"}`: "remove it",
		`{"broker":"kafka","properties":{"key":"base64:!"},"body":""}`:    "not valid base64",
		`{"broker":"kafka","properties":{"id":"1"},"body":""}`:            "does not exist",
		`{"broker":"kafka","headers":{"n":1},"body":""}`:                  "not text",
	} {
		if _, err := importLine(line); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", line, err)
		}
	}
}

func TestFirstSeenIsTheOriginalTimestamp(t *testing.T) {
	t.Parallel()
	published, failed := time.UnixMilli(1<<40), time.UnixMilli(1<<41)
	for _, header := range []kgo.RecordHeader{
		{Key: topology.HeaderTimestamp, Value: []byte(topology.TimestampText(published))},
		{Key: "kafka_dlt-original-timestamp", Value: []byte{0, 0, 1, 0, 0, 0, 0, 0}},
	} {
		exported := exportRecord(&kgo.Record{Timestamp: failed, Headers: []kgo.RecordHeader{header}})
		r, err := importRecord(&exported)
		if err != nil {
			t.Fatal(err)
		}
		m := messageOf(topology.Manifest{}, r)
		if !m.Timestamp.Equal(published) || !m.FirstSeen.Equal(published) || !m.FailedAt.Equal(failed) {
			t.Errorf("%s: published %v, first seen %v, failed %v", header.Key, m.Timestamp, m.FirstSeen, m.FailedAt)
		}
	}
}

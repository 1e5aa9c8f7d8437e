package redisops

import (
	"bytes"
	"errors"
	"reflect"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redistransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer/jsonl"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

// FuzzRecord: a handler sees no difference between an entry and its imported export.
func FuzzRecord(f *testing.F) {
	f.Add("payload", "\x00\xff", "payload", "base64:a")
	f.Add("\xff", "", "", "x\ny")
	f.Add("payload", "", "base64:", "\xfe")
	f.Fuzz(func(t *testing.T, a, first, b, second string) {
		var file bytes.Buffer
		w, want := jsonl.NewWriter(&file), &redistransfer.Entry{ID: "1-0", Fields: []string{a, first, b, second, a, second}}
		record := recordOf(topology.RedisQueue{BodyField: "payload"}, want)
		if err := errors.Join(w.Write(record), w.Close(nil)); err != nil {
			t.Fatal(err)
		}
		var got *redistransfer.Entry
		err := jsonl.Read(&file, func(_ int, r *jsonl.Record) (err error) {
			got, err = entryOf(r, "other")
			return err
		})
		if err != nil || !reflect.DeepEqual(redistopology.Decode(got.ID, "payload", got.Fields), redistopology.Decode(want.ID, "payload", want.Fields)) {
			t.Errorf("got %#v, %v", got, err)
		}
	})
}

func TestFiltersSeeTheLargestField(t *testing.T) {
	t.Parallel()
	m := topology.Manifest{Discovery: &topology.Discovery{}}
	for _, email := range []string{"a@b.c", "longer@example.com"} {
		entry := &redistransfer.Entry{ID: "1-0", Fields: []string{"tenant", "staging", "email", email}}
		msg := messageOf(m, topology.RedisQueue{}, entry)
		for f, want := range map[*ops.Filters]bool{
			{Headers: []string{"tenant=staging"}}: true, {Search: "tenant:staging"}: true,
			{Where: `headers.tenant != "staging"`}: false,
		} {
			if filter, err := f.Filter(t.Context(), nil); err != nil || filter(&msg) != want {
				t.Errorf("%+v on %q: want %v, error %v", *f, entry.Fields, want, err)
			}
		}
	}
}

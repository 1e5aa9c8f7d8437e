package natsops

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natstransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer/jsonl"
)

// FuzzRecord: an exported message is imported unchanged, unless NATS cannot carry its header.
func FuzzRecord(f *testing.F) {
	f.Add("Tag", "base64:a", "\xff", []byte{0, 0xff})
	f.Add("a b", "", "x\ny", []byte("text"))
	f.Fuzz(func(t *testing.T, name, first, second string, body []byte) {
		var file bytes.Buffer
		w := jsonl.NewWriter(&file)
		record := recordOf(&natstransfer.Message{Header: nats.Header{name: {first, second}}, Data: body})
		if err := errors.Join(w.Write(record), w.Close(nil)); err != nil {
			t.Fatal(err)
		}
		var got *natstransfer.Message
		err := jsonl.Read(&file, func(_ int, r *jsonl.Record) (err error) {
			got, err = importRecord(r)
			return err
		})
		if valid := validName.MatchString(name) && !strings.ContainsAny(first+second, "\r\n"); valid != (err == nil) {
			t.Fatalf("valid is %v, and the error is %v", valid, err)
		}
		if err == nil && (!bytes.Equal(got.Data, body) || !slices.Equal(got.Header[name], []string{first, second})) {
			t.Errorf("got %+v", got)
		}
	})
}

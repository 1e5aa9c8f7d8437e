package rmqops

import (
	"bytes"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer/jsonl"
)

// reexport imports a file and exports the messages again.
func reexport(file []byte) ([]byte, error) {
	var out bytes.Buffer
	w := jsonl.NewWriter(&out)
	err := jsonl.Read(bytes.NewReader(file), func(_ int, r *jsonl.Record) error {
		d, err := deliveryOf(r)
		if err != nil {
			return err
		}
		return w.Write(recordOf(d))
	})
	if err == nil {
		err = w.Close(nil)
	}
	return out.Bytes(), err
}

const everyType = `{"broker":"rabbitmq","properties":{"message_id":"base64:/w==","priority":"3","timestamp":"0"},"headers":{"a":[null,true,"text",` +
	`{"int8":"-1"},{"uint8":"255"},{"int16":"2"},{"uint16":"3"},{"int32":"4"},{"uint32":"5"},{"int64":"9223372036854775807"},{"float32":"0.1"},` +
	`{"float64":"-0"},{"float64":"+Inf"},{"float32":"NaN:2139095041"},{"decimal":"-1250e-2"},{"timestamp":"1700000000000"},{"bytes":"AA=="}],` +
	`"base64:/g==":{"table":{"table":"base64:YmFzZTY0Og=="}}},"body":"<é>\n"}` + "\n"

func TestRecordFormat(t *testing.T) {
	t.Parallel()
	if got, err := reexport([]byte(everyType)); err != nil || string(got) != everyType {
		t.Errorf("%s, %v", got, err)
	}
	nested := func(n int) string { return strings.Repeat("[", n) + strings.Repeat("]", n) }
	for value, want := range map[string]string{
		nested(amqp.MaxDepth): "<nil>", nested(amqp.MaxDepth + 1): "100 levels", `{"int32":5}`: "<nil>", `5`: "no AMQP type", `{"int8":"128"}`: "not a valid int8",
		`{"uint32":"-1"}`: "not a valid uint32", `{"float32":"1e39"}`: "not a valid float32", `{"decimal":"1.5"}`: "not a decimal", `{"long":"1"}`: "unknown type",
	} {
		if _, err := reexport([]byte(`{"broker":"rabbitmq","body":"","headers":{"h":` + value + `}}`)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%.30s: %v, want %q", value, err, want)
		}
	}
}

// FuzzRecord checks that no input panics, and that the export of an accepted one is a fixed point.
func FuzzRecord(f *testing.F) {
	f.Add([]byte(everyType))
	f.Add([]byte("\ufeff{\"broker\":\"rabbitmq\",\"body_base64\":\"AP8=\"}\r\n{\"incomplete\":\"\"}"))
	f.Add([]byte("\xff\xfe{\x00}\x00\n\x00"))
	f.Fuzz(func(t *testing.T, file []byte) {
		first, err := reexport(file)
		if err != nil {
			return
		}
		if second, err := reexport(first); err != nil || !bytes.Equal(first, second) {
			t.Errorf("%s\nbecomes\n%s, %v", first, second, err)
		}
	})
}

func TestExportTellsEmptyPropertiesFromAbsentOnes(t *testing.T) {
	t.Parallel()
	for _, properties := range []map[string]string{{}, {"priority": "0", "reply_to": "", "type": "order"}} {
		d, err := deliveryOf(&jsonl.Record{Broker: "rabbitmq", Properties: properties})
		if err != nil {
			t.Fatal(err)
		}
		if got := recordOf(d).Properties; !maps.Equal(got, properties) {
			t.Errorf("%v is exported as %v", properties, got)
		}
	}
}

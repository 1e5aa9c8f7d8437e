package bodyschema_test

import (
	"encoding/base64"
	"encoding/json"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/redeliver/terraform-provider-redeliver/internal/command/bodyschema"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
)

const (
	registry   = "\x00\x00\x00\x00\x07"
	protoOrder = "\x08\x81\x80\x80\x80\x80\x80\x80\x80\x10\x12\x01a"
	avroOrder  = "\x82\x80\x80\x80\x80\x80\x80\x80\x20\x02\x02a\x04\x04\xd2"
)

func descriptors(tb testing.TB) []byte {
	tb.Helper()
	var set descriptorpb.FileDescriptorSet
	err := prototext.Unmarshal([]byte(`file { name: "any.proto" package: "google.protobuf" syntax: "proto3"
		message_type { name: "Any" field { name: "type_url" number: 1 type: TYPE_STRING }
			field { name: "value" number: 2 type: TYPE_BYTES } } }
		file { name: "shop.proto" package: "shop" syntax: "proto3" dependency: "any.proto"
		enum_type { name: "State" value { name: "NEW" number: 0 } }
		message_type { name: "Refund" field { name: "cents" number: 1 type: TYPE_INT32 } }
		message_type { name: "Order" field { name: "order_id" number: 1 type: TYPE_INT64 }
			field { name: "tags" number: 2 type: TYPE_STRING label: LABEL_REPEATED }
			field { name: "detail" number: 4 type: TYPE_MESSAGE type_name: ".google.protobuf.Any" }
			field { name: "state" number: 3 type: TYPE_ENUM type_name: ".shop.State" } } }`), &set)
	if err != nil {
		tb.Fatal(err)
	}
	file, _ := proto.Marshal(&set)
	return file
}

func schemas(tb testing.TB) (protobuf, avro ops.Schema) {
	tb.Helper()
	protobuf, err := bodyschema.Protobuf(descriptors(tb), "Order")
	if err == nil {
		avro, err = bodyschema.Avro(avsc(`{"type":"record","name":"Order","fields":[{"name":"id","type":"long"},
			{"name":"note","type":["null","string"]},
			{"name":"price","type":{"type":"bytes","logicalType":"decimal","precision":6,"scale":2}}]}`))
	}
	if err != nil {
		tb.Fatal(err)
	}
	return protobuf, avro
}

func TestBodies(t *testing.T) {
	t.Parallel()
	protobuf, avro := schemas(t)
	check := func(schema ops.Schema, want string, bodies ...string) {
		for _, body := range bodies {
			if d := schema([]byte(body)); (d == nil) != (want == "") || d != nil && string(d.Body) != want {
				t.Errorf("%q: %+v, want %s", body, d, want)
			}
		}
	}
	check(protobuf, `{"order_id":1152921504606846977,"state":"NEW","tags":["a"]}`,
		protoOrder, registry+"\x02\x02"+protoOrder, base64.StdEncoding.EncodeToString([]byte(protoOrder)))
	check(protobuf, `{"detail":{"@type":"/shop.Order","order_id":7,"state":"NEW","tags":[]},`+
		`"order_id":0,"state":"NEW","tags":[]}`, "\x22\x11\x0a\x0b/shop.Order\x12\x02\x08\x07")
	check(protobuf, `{"cents":5}`, registry+"\x00\x08\x05")
	check(protobuf, "", `{"a":1}`, "hi", protoOrder[:4], registry+"\x02\x08")
	check(avro, `{"id":1152921504606846977,"note":"a","price":12.34}`, avroOrder, registry+avroOrder)
	check(avro, "", `{"a":1}`, avroOrder+"x", avroOrder[:5])
}

func avsc(text string) bodyschema.File { return bodyschema.File{Name: "a.avsc", Content: []byte(text)} }

func TestAvroReferences(t *testing.T) {
	t.Parallel()
	unit := avsc(`/* a "licence */ {"doc":"see https://example.com", // a comment
		"type":"enum","name":"Unit","symbols":["EUR"]}`)
	money := avsc(`{"type":"record","name":"Money","fields":[{"name":"unit","type":"Unit"}]}`)
	v1 := avsc(`{"type":"record","name":"Pay","fields":[{"name":"sum","type":"Money"}]}`)
	v2 := avsc(`{"type":"record","name":"Pay","fields":[{"name":"sum","type":"Money"},{"name":"n","type":"int"}]}`)
	for _, files := range [][]bodyschema.File{{unit, money, v1, v2}, {v2, v1, money, unit}, {money, v2, unit, v1}} {
		schema, err := bodyschema.Avro(files...)
		if err != nil {
			t.Fatal(err)
		}
		for body, want := range map[string]string{
			"\x00": `{"sum":{"unit":"EUR"}}`, "\x00\x02": `{"n":1,"sum":{"unit":"EUR"}}`,
		} {
			if d := schema([]byte(body)); d == nil || string(d.Body) != want {
				t.Errorf("%q: %+v, want %s", body, d, want)
			}
		}
	}
	if _, err := bodyschema.Avro(v1, unit); err == nil || !strings.Contains(err.Error(), "Money") {
		t.Errorf("error %v, want the missing type", err)
	}
}

func TestErrorsNameTheFix(t *testing.T) {
	t.Parallel()
	for file, fix := range map[string]string{string(descriptors(t)): `"shop.Order"`, `syntax = "proto3";`: "protoc"} {
		if _, err := bodyschema.Protobuf([]byte(file), ""); err == nil || !strings.Contains(err.Error(), fix) {
			t.Errorf("error %v, want %s", err, fix)
		}
	}
}

func FuzzBodies(f *testing.F) {
	protobuf, avro := schemas(f)
	f.Add([]byte(registry + "\x02\x02" + protoOrder))
	f.Add([]byte(avroOrder))
	f.Fuzz(func(t *testing.T, body []byte) {
		for _, d := range []*ops.Decoded{protobuf(body), avro(body)} {
			if d != nil && !json.Valid(d.Body) {
				t.Errorf("%q became %q", body, d.Body)
			}
		}
	})
}

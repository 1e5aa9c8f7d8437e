// Package bodyschema decodes Protobuf and Avro bodies to JSON, so that the command can show and filter them.
package bodyschema

import (
	"encoding/base64"
	"encoding/json"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
)

// decoder returns the JSON of a body, or nil. isFramed says that the Schema Registry's header was removed from it.
type decoder func(body []byte, isFramed bool) []byte

// newSchema returns a schema that tries a decoder on each form of a body: base64 or raw, with or without the Schema
// Registry's header.
func newSchema(encoding string, decode decoder) ops.Schema {
	tryDecode := func(body []byte) []byte {
		if rest, ok := ops.CutRegistryHeader(body); ok {
			if text := decode(rest, true); text != nil {
				return text
			}
		}
		return decode(body, false)
	}
	return func(body []byte) *ops.Decoded {
		if len(body) == 0 || body[0] == '{' && json.Valid(body) {
			return nil
		}
		// Amazon SQS carries only text, so a body may be base64. A body that starts with a line break is not treated as
		// base64: the decoder would skip that byte, but many raw Protobuf messages start with it.
		if binary, err := base64.StdEncoding.Strict().AppendDecode(nil, body); err == nil && body[0] > ' ' {
			if text := tryDecode(binary); text != nil {
				return &ops.Decoded{Encoding: encoding + "+base64", Body: text}
			}
		}
		if text := tryDecode(body); text != nil {
			return &ops.Decoded{Encoding: encoding, Body: text}
		}
		return nil
	}
}

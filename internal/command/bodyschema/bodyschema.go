// Package bodyschema decodes Protobuf and Avro bodies to JSON, so that the command can show and filter them.
package bodyschema

import (
	"encoding/base64"
	"encoding/json"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
)

// decoder returns the JSON of a body, or nil. framed says that the Schema Registry's header was removed from it.
type decoder func(body []byte, framed bool) []byte

// schema tries a decoder on each form that a body may have.
func schema(encoding string, decode decoder) ops.Schema {
	try := func(body []byte) []byte {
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
		// Amazon SQS carries only text. Base64 ignores a line break, with which many Protobuf messages start.
		if binary, err := base64.StdEncoding.Strict().AppendDecode(nil, body); err == nil && body[0] > ' ' {
			if text := try(binary); text != nil {
				return &ops.Decoded{Encoding: encoding + "+base64", Body: text}
			}
		}
		if text := try(body); text != nil {
			return &ops.Decoded{Encoding: encoding, Body: text}
		}
		return nil
	}
}

// Package bodyschema decodes Protobuf and Avro bodies to JSON, so that the command can show and filter them.
package bodyschema

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math"
	"strconv"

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
		if len(body) > 0 && body[0] == '{' && json.Valid(body) {
			return nil
		}
		// Amazon SQS carries only text, so a body may be base64. A body that starts with a line break is not treated as
		// base64: the decoder would skip that byte, but many raw Protobuf messages start with it.
		binary, err := base64.StdEncoding.Strict().AppendDecode(nil, body)
		if err == nil && len(body) > 0 && body[0] > ' ' {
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

// encode returns the JSON of a decoded value, or nil.
func encode(value any) []byte {
	text, _ := ops.PlainJSON(ops.MapScalars(value, func(scalar any) any {
		switch v := scalar.(type) {
		case []byte:
			return base64.StdEncoding.EncodeToString(v) // encoding/json would write null for a nil slice
		case float32:
			return jsonFloat(v, 32)
		case float64:
			return jsonFloat(v, 64)
		}
		return scalar
	}))
	return text
}

// jsonFloat returns NaN and the infinities as strings, because JSON has no such numbers. It gives an exponent to a
// number that filters would otherwise take for an integer beyond 2^63, which is text to them.
func jsonFloat[F float32 | float64](f F, bits int) any {
	switch wide := float64(f); {
	case math.IsNaN(wide) || math.IsInf(wide, 0):
		return fmt.Sprint(f)
	case math.Abs(wide) >= 1<<63:
		return json.Number(strconv.FormatFloat(wide, 'e', -1, bits))
	}
	return f
}

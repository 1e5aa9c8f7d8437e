package bodyschema

import (
	"encoding/json"
	"fmt"
	"math"
	"math/big"

	"github.com/twmb/avro"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Avro reads the schema that the bodies were written with, also from an answer of the Schema Registry.
func Avro(file []byte) (ops.Schema, error) {
	text, err := topology.DecodeText(file)
	if err != nil {
		return nil, err
	}
	answer := struct{ Schema string }{string(text)}
	_ = json.Unmarshal(text, &answer) // a plain schema has no such field
	parsed, err := avro.Parse(answer.Schema)
	if err != nil {
		return nil, fmt.Errorf("it is no Avro schema (%.200w): pass the .avsc file of the publisher", err)
	}
	return schema("avro", func(body []byte, _ bool) []byte {
		var value any
		if rest, err := parsed.Decode(body, &value); err != nil || len(rest) > 0 {
			return nil
		}
		return encode(value)
	}), nil
}

// encode returns the JSON of a decoded value, or nil.
func encode(value any) []byte {
	text, _ := ops.PlainJSON(ops.MapScalars(value, func(scalar any) any {
		switch v := scalar.(type) {
		case *big.Rat:
			digits, _ := v.FloatPrec()
			return json.Number(v.FloatString(digits))
		case float32:
			return finite(v)
		case float64:
			return finite(v)
		}
		return scalar
	}))
	return text
}

// finite returns text for the numbers that JSON lacks.
func finite[F float32 | float64](f F) any {
	if math.IsNaN(float64(f)) || math.IsInf(float64(f), 0) {
		return fmt.Sprint(f)
	}
	return f
}

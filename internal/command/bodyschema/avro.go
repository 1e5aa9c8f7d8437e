package bodyschema

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"regexp"
	"slices"

	"github.com/twmb/avro"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// stringOrComment finds the comments that Avro's Java parser allows, and captures the strings that may look like them.
var stringOrComment = regexp.MustCompile(`("(?:[^"\\]|\\.)*")|//.*|(?s:/\*.*?\*/)`)

// File is a schema file.
type File struct {
	Name    string
	Content []byte
}

// Avro reads the schemas that the bodies were written with, also from answers of the Schema Registry. A file may use
// the types of other files. The first schema that reads a whole body applies, but a schema precedes its parts.
func Avro(files ...File) (ops.Schema, error) {
	var texts []string
	for _, file := range files {
		text, err := topology.DecodeText(file.Content)
		if err != nil {
			return nil, fmt.Errorf("%q: %w", file.Name, err)
		}
		text = stringOrComment.ReplaceAll(text, []byte("$1"))
		answer := struct{ Schema string }{string(text)}
		_ = json.Unmarshal(text, &answer) // a plain schema has no such field
		texts = append(texts, answer.Schema)
	}
	var all []*avro.Schema
	for i, text := range texts {
		parsed, err := parseAvro(text, texts)
		if err != nil {
			return nil, fmt.Errorf("%q: it is no complete Avro schema (%.200w): pass the .avsc file of the publisher, "+
				"and repeat the flag for each file that it refers to", files[i].Name, err)
		}
		whole := parsed.Canonical()
		at := slices.IndexFunc(all, func(part *avro.Schema) bool { return bytes.Contains(whole[1:], part.Canonical()) })
		if at < 0 {
			at = len(all)
		}
		all = slices.Insert(all, at, parsed)
	}
	return schema("avro", func(body []byte, _ bool) []byte {
		for _, parsed := range all {
			var value any
			if rest, err := parsed.Decode(body, &value); err == nil && len(rest) == 0 {
				return encode(value)
			}
		}
		return nil
	}), nil
}

// parseAvro takes the types that a schema lacks from the others, in any order. It skips other versions of the schema.
func parseAvro(text string, others []string) (*avro.Schema, error) {
	var cache avro.SchemaCache
	parsed, err := cache.Parse(text)
	own := avroName(text)
	pending := slices.DeleteFunc(slices.Clone(others), func(other string) bool { return avroName(other) == own })
	for before := 0; err != nil && before != len(pending); {
		before = len(pending)
		pending = slices.DeleteFunc(pending, func(other string) bool {
			_, unresolved := cache.Parse(other)
			return unresolved == nil
		})
		parsed, err = cache.Parse(text)
	}
	return parsed, err
}

func avroName(text string) (name struct{ Namespace, Name string }) {
	_ = json.Unmarshal([]byte(text), &name) // a union has no name
	return name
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

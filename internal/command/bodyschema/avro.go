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

// stringOrComment finds the comments that Avro's Java parser allows, so that they can be removed. It also matches JSON
// strings and captures them as $1, so that comment markers inside a string are kept.
var stringOrComment = regexp.MustCompile(`("(?:[^"\\]|\\.)*")|//.*|(?s:/\*.*?\*/)`)

// File is a schema file.
type File struct {
	Name    string
	Content []byte
}

// Avro parses the writer schemas of the bodies. A file is a schema or a Schema Registry response, and may use the types
// of other files. A body is decoded with the first schema that consumes all of its bytes. Schemas are tried in the
// order of the files, except that a schema comes before the schemas that it contains.
func Avro(files ...File) (ops.Schema, error) {
	var texts []string
	for _, file := range files {
		text, err := topology.DecodeText(file.Content)
		if err != nil {
			return nil, fmt.Errorf("%q: %w", file.Name, err)
		}
		text = stringOrComment.ReplaceAll(text, []byte("$1"))
		// A Schema Registry response has the schema in its "schema" field. Without that field, the whole text is the
		// schema.
		response := struct{ Schema string }{string(text)}
		_ = json.Unmarshal(text, &response)
		texts = append(texts, response.Schema)
	}
	var schemas []*avro.Schema
	for i, text := range texts {
		parsed, err := parseAvro(text, texts)
		if err != nil {
			return nil, fmt.Errorf("%q: it is no complete Avro schema (%.200w): pass the .avsc file of the publisher, "+
				"and repeat the flag for each file that it refers to", files[i].Name, err)
		}
		canonical := parsed.Canonical()
		index := slices.IndexFunc(schemas, func(part *avro.Schema) bool {
			return bytes.Contains(canonical[1:], part.Canonical())
		})
		if index < 0 {
			index = len(schemas)
		}
		schemas = slices.Insert(schemas, index, parsed)
	}
	return newSchema("avro", func(body []byte, _ bool) []byte {
		for _, parsed := range schemas {
			var value any
			if rest, err := parsed.Decode(body, &value); err == nil && len(rest) == 0 {
				return encode(value)
			}
		}
		return nil
	}), nil
}

// parseAvro parses a schema, and resolves its undefined types from the other schemas, which may be in any order. It
// skips schemas with the same name, which are other versions of it.
func parseAvro(text string, others []string) (*avro.Schema, error) {
	var cache avro.SchemaCache
	parsed, err := cache.Parse(text)
	ownName := avroName(text)
	pending := slices.DeleteFunc(slices.Clone(others), func(other string) bool { return avroName(other) == ownName })
	for previousCount := 0; err != nil && previousCount != len(pending); {
		previousCount = len(pending)
		pending = slices.DeleteFunc(pending, func(other string) bool {
			_, parseErr := cache.Parse(other)
			return parseErr == nil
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
			return jsonFloat(v)
		case float64:
			return jsonFloat(v)
		}
		return scalar
	}))
	return text
}

// jsonFloat returns NaN and the infinities as strings, because JSON has no such numbers.
func jsonFloat[F float32 | float64](f F) any {
	if math.IsNaN(float64(f)) || math.IsInf(float64(f), 0) {
		return fmt.Sprint(f)
	}
	return f
}

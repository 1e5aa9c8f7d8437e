package bodyschema

import (
	"bytes"
	"encoding/json"
	"fmt"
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
	var reader avroReader
	for i, text := range texts {
		parsed, err := parseAvro(text, texts, reader.options())
		if err != nil {
			return nil, fmt.Errorf("%q: it is no complete Avro schema (%.200w): pass the .avsc file of the publisher, "+
				"and repeat the flag for each file that it refers to", files[i].Name, err)
		}
		if _, err := (recordSizes{}).of(parsed.Root(), ""); err != nil {
			return nil, fmt.Errorf("%q: %w", files[i].Name, err)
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
		if len(body) == 0 {
			return nil
		}
		for _, parsed := range schemas {
			if text := reader.read(parsed, body); text != nil {
				return text
			}
		}
		return nil
	}), nil
}

// parseAvro parses a schema, and resolves its undefined types from the other schemas, which may be in any order. It
// skips schemas with the same name, which are other versions of it.
func parseAvro(text string, others []string, options []avro.SchemaOpt) (*avro.Schema, error) {
	var cache avro.SchemaCache
	parsed, err := cache.Parse(text, options...)
	ownName := avroName(text)
	pending := slices.DeleteFunc(slices.Clone(others), func(other string) bool { return avroName(other) == ownName })
	for previousCount := 0; err != nil && previousCount != len(pending); {
		previousCount = len(pending)
		pending = slices.DeleteFunc(pending, func(other string) bool {
			_, parseErr := cache.Parse(other, options...)
			return parseErr == nil
		})
		parsed, err = cache.Parse(text, options...)
	}
	return parsed, err
}

func avroName(text string) (name struct{ Namespace, Name string }) {
	_ = json.Unmarshal([]byte(text), &name) // a union has no name
	return name
}

package bodyschema_test

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/command/bodyschema"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

// testdata/generate.py has the values, and encodes them with Python's libraries.
func TestValuesOfOtherEncoders(t *testing.T) {
	t.Parallel()
	lines, err := os.ReadFile("testdata/bodies.jsonl")
	testkit.Must(t, err)
	set, err := os.ReadFile("testdata/types.pb")
	testkit.Must(t, err)
	for line := range bytes.Lines(lines) {
		var tt struct {
			Avro, Protobuf, Shown string
			Body                  []byte
		}
		testkit.Must(t, json.Unmarshal(line, &tt))
		schema, err := bodyschema.Protobuf(set, tt.Protobuf)
		if tt.Avro != "" {
			schema, err = bodyschema.Avro(avsc(tt.Avro))
		}
		if err != nil {
			t.Errorf("%s: %v", tt.Avro, err)
			continue
		}
		if d := schema(tt.Body); d == nil {
			t.Errorf("%s%s: not decoded, want %s", tt.Avro, tt.Protobuf, tt.Shown)
		} else if string(d.Body) != tt.Shown {
			t.Errorf("%s%s: %s, want %s", tt.Avro, tt.Protobuf, d.Body, tt.Shown)
		}
	}
}

// doubling returns a record whose levels each contain the level below twice. field formats the type of a field.
func doubling(levels int, leaf, field string) string {
	schema := `{"type":"record","name":"L0","fields":[` + leaf + `]}`
	for i := range levels {
		schema = fmt.Sprintf(`{"type":"record","name":"L%d","fields":[{"name":"a","type":%s},{"name":"b","type":%s}]}`,
			i+1, fmt.Sprintf(field, schema), fmt.Sprintf(field, fmt.Sprintf(`"L%d"`, i)))
	}
	return schema
}

func arrayOf(items string) string { return `{"type":"array","items":` + items + `}` }

func TestAvroRefusesHugeRecords(t *testing.T) {
	t.Parallel()
	for _, schema := range []string{
		doubling(30, "", "%s"), doubling(100, `{"name":"n","type":"null"}`, "%s"),
		doubling(30, `{"name":"n","type":"int"}`, "%s"), arrayOf(`["null",` + doubling(30, "", "%s") + `]`),
	} {
		if _, err := bodyschema.Avro(avsc(schema)); err == nil || !strings.Contains(err.Error(), "values") {
			t.Errorf("%.80s: error %v", schema, err)
		}
	}
}

func TestAvroBoundsItsWork(t *testing.T) {
	t.Parallel()
	block := func(count int64, items string) string {
		return string(binary.AppendVarint(nil, count)) + items + "\x00"
	}
	const (
		endless = `{"type":"record","name":"R","fields":[{"name":"a","type":"R"},{"name":"b","type":"R"}]}`
		list    = `{"type":"record","name":"R","fields":[{"name":"next","type":["null","R"]}]}`
	)
	nulls := arrayOf(`"null"`)
	for name, tt := range map[string]struct {
		schema, body string
		decodes      bool
	}{
		"optional levels":     {doubling(30, "", `["null",%s]`), "\x00\x00", true},
		"a few levels":        {doubling(8, `{"name":"n","type":"int"}`, "%s"), strings.Repeat("\x02", 256), true},
		"a list":              {list, strings.Repeat("\x02", 50) + "\x00", true},
		"many numbers":        {arrayOf(`"int"`), block(200_000, strings.Repeat("\x02", 200_000)), true},
		"some nulls":          {nulls, block(4000, ""), true},
		"an endless record":   {endless, "\x02", false},
		"an endless list":     {list, strings.Repeat("\x02", 1<<20), false},
		"a huge count":        {nulls, block(1<<62, ""), false},
		"many lists of nulls": {arrayOf(nulls), block(2000, strings.Repeat(block(4000, ""), 2000)), false},
		"many empty records":  {arrayOf(doubling(10, "", "%s")), block(4000, ""), false},
	} {
		schema, err := bodyschema.Avro(avsc(tt.schema))
		testkit.Must(t, err)
		if decodes := schema([]byte(tt.body)) != nil; decodes != tt.decodes {
			t.Errorf("%s: decoded is %v", name, decodes)
		}
	}
}

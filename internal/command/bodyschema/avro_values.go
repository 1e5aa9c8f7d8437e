package bodyschema

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"strings"
	"sync"
	"time"

	"github.com/twmb/avro"
)

const (
	// maxRecordValues bounds the values that one record must have. Nulls and records take no bytes, so a body's size
	// does not bound them.
	maxRecordValues = 50_000
	// A body may have maxRecordValues values, and maxValuesPerByte more for each of its bytes.
	maxValuesPerByte = 8
)

var errTooManyValues = errors.New("the body has too many values")

// avroReader decodes one body at a time, and counts its values.
type avroReader struct {
	mu         sync.Mutex
	valuesLeft int
}

// options make a schema pass each decoded value through the reader.
func (r *avroReader) options() (options []avro.SchemaOpt) {
	convert := func(value any, node *avro.SchemaNode) (any, error) {
		if r.valuesLeft--; r.valuesLeft < 0 {
			return nil, errTooManyValues
		}
		return logicalValue(value, node), nil
	}
	// The library applies its own logical types unless an option names the stored type. The empty name matches the rest.
	for _, storedType := range []string{"int", "long", "bytes", "fixed", ""} {
		options = append(options, avro.CustomType{AvroType: storedType, Decode: convert})
	}
	return options
}

// read returns the JSON of a body, or nil if the schema does not read all of it.
func (r *avroReader) read(schema *avro.Schema, body []byte) []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.valuesLeft = maxRecordValues + maxValuesPerByte*len(body)
	var value any
	if rest, err := schema.Decode(body, &value); err != nil || len(rest) > 0 {
		return nil
	}
	return encode(value)
}

// recordSizes has the least number of values of each record, by its full name.
type recordSizes map[string]int

// of returns the least number of values of a type. It returns an error if any record in the type has too many.
func (sizes recordSizes) of(node *avro.SchemaNode, namespace string) (int, error) {
	optional := node.Branches
	for _, part := range []*avro.SchemaNode{node.Items, node.Values} {
		if part != nil {
			optional = append(optional, *part)
		}
	}
	for i := range optional {
		if _, err := sizes.of(&optional[i], namespace); err != nil {
			return 0, err
		}
	}
	if len(node.Fields) == 0 {
		return max(1, sizes[fullName(namespace, node.Type)]), nil
	}
	name, size := fullName(node.Namespace, node.Name), 1
	for i := range node.Fields {
		fieldSize, err := sizes.of(&node.Fields[i].Type, name[:max(0, strings.LastIndex(name, "."))])
		if err != nil {
			return 0, err
		}
		if size += fieldSize; size > maxRecordValues {
			return 0, fmt.Errorf("each record %.100q has more than %d values, which is too many to decode: "+
				"pass the .avsc file of the publisher, or omit the flag", name, maxRecordValues)
		}
	}
	sizes[name] = size
	return size, nil
}

func fullName(namespace, name string) string {
	if namespace == "" || strings.Contains(name, ".") {
		return name
	}
	return namespace + "." + name
}

// logicalValue converts a stored value to the value of its logical type. A value that does not fit stays as it is.
func logicalValue(value any, node *avro.SchemaNode) any {
	switch v := value.(type) {
	case int32:
		return logicalTime(int64(v), node.LogicalType)
	case int64:
		return logicalTime(v, node.LogicalType)
	case []byte:
		return logicalBytes(v, node)
	}
	return value
}

func logicalTime(n int64, logicalType string) any {
	const secondsPerDay, maxYear = 24 * 60 * 60, 9999
	kind, unit, _ := strings.CutLast(logicalType, "-")
	var at time.Time
	switch {
	case logicalType == "date":
		at = time.Unix(n*secondsPerDay, 0).UTC()
	case unit == "millis":
		at = time.UnixMilli(n).UTC()
	case unit == "micros":
		at = time.UnixMicro(n).UTC()
	case unit == "nanos":
		at = time.Unix(0, n).UTC()
	default:
		return n
	}
	switch {
	case at.Year() < 0 || at.Year() > maxYear:
		return n
	case kind == "date", kind == "timestamp":
		return at.Format(time.RFC3339Nano)
	case kind == "local-timestamp":
		return at.Format("2006-01-02T15:04:05.999999999")
	case kind == "time" && n >= 0 && at.Unix() < secondsPerDay:
		return at.Format("15:04:05.999999999")
	}
	return n
}

var bigDecimal = avro.MustParse(`{"type":"bytes","logicalType":"big-decimal"}`)

func logicalBytes(b []byte, node *avro.SchemaNode) any {
	const uuidSize, durationSize, maxDecimalSize = 16, 12, 1024
	switch {
	case len(b) > maxDecimalSize: // the time to print a number grows faster than its length
	case node.LogicalType == "decimal" && node.Precision > 0:
		return json.Number(avro.RatFromBytes(b, node.Scale).FloatString(node.Scale))
	case node.LogicalType == "big-decimal":
		var number big.Rat
		if _, err := bigDecimal.Decode(append(binary.AppendVarint(nil, int64(len(b))), b...), &number); err == nil {
			digits, _ := number.FloatPrec()
			return json.Number(number.FloatString(digits))
		}
	case node.LogicalType == "uuid" && node.Size == uuidSize:
		return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
	case node.LogicalType == "duration" && node.Size == durationSize:
		return avro.DurationFromBytes(b)
	}
	return b
}

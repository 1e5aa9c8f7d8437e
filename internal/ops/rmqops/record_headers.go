package rmqops

import (
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer/jsonl"
)

// nanPrefix starts a NaN, and its bits follow in decimal.
const nanPrefix = "NaN:"

func encodeTable(table amqp091.Table) map[string]any {
	out := make(map[string]any, len(table))
	for name, value := range table {
		out[jsonl.Escape(name)] = encodeField(value)
	}
	return out
}

// encodeField converts a header's value to a JSON value that preserves its AMQP type.
func encodeField(value any) any {
	switch v := value.(type) {
	case nil, bool:
		return v
	case string:
		return jsonl.Escape(v)
	case []any:
		out := make([]any, len(v))
		for i := range v {
			out[i] = encodeField(v[i])
		}
		return out
	case amqp091.Table:
		return map[string]any{"table": encodeTable(v)}
	case []byte:
		return jsonl.Typed("bytes", base64.StdEncoding.EncodeToString(v))
	case time.Time:
		return jsonl.Typed("timestamp", strconv.FormatInt(v.Unix(), 10))
	case amqp091.Decimal:
		return jsonl.Typed("decimal", fmt.Sprintf("%de-%d", v.Value, v.Scale))
	case float32:
		if math.IsNaN(float64(v)) {
			return jsonl.Typed("float32", fmt.Sprint(nanPrefix, math.Float32bits(v)))
		}
	case float64:
		if math.IsNaN(v) {
			return jsonl.Typed("float64", fmt.Sprint(nanPrefix, math.Float64bits(v)))
		}
	}
	return jsonl.Typed(fmt.Sprintf("%T", value), fmt.Sprint(value)) // a number, under Go's name for its type
}

func decodeTable(object map[string]any, depth int) (amqp091.Table, error) {
	table := make(amqp091.Table, len(object))
	for key, value := range object {
		name, err := jsonl.Unescape(key)
		if err == nil {
			table[name], err = decodeField(value, depth)
		}
		if err != nil && depth == 0 {
			err = fmt.Errorf("header %.60q: %w", key, err)
		}
		if err != nil {
			return nil, err
		}
	}
	return table, nil
}

var errTooDeep = fmt.Errorf("tables and arrays nest more than %d levels deep: flatten them", amqp.MaxDepth)

// decodeField is the reverse of encodeField.
func decodeField(value any, depth int) (any, error) {
	switch v := value.(type) {
	case nil, bool:
		return v, nil
	case string:
		return jsonl.Unescape(v)
	case []any:
		if depth == amqp.MaxDepth {
			return nil, errTooDeep
		}
		out := make([]any, len(v))
		for i := range v {
			var err error
			if out[i], err = decodeField(v[i], depth+1); err != nil {
				return nil, err
			}
		}
		return out, nil
	case map[string]any:
		if table, ok := v["table"].(map[string]any); ok && len(v) == 1 {
			if depth == amqp.MaxDepth {
				return nil, errTooDeep
			}
			return decodeTable(table, depth+1)
		}
	}
	kind, text, ok := jsonl.Untyped(value)
	if !ok {
		return nil, errors.New(`the value has no AMQP type: write a number as {"int64": "5"} and a table as {"table": {...}}`)
	}
	return decodeTyped(kind, text)
}

func decodeTyped(kind, text string) (any, error) {
	switch kind {
	case "int8":
		return parseInteger[int8](text)
	case "uint8":
		return parseInteger[uint8](text)
	case "int16":
		return parseInteger[int16](text)
	case "uint16":
		return parseInteger[uint16](text)
	case "int32":
		return parseInteger[int32](text)
	case "uint32":
		return parseInteger[uint32](text)
	case "int64":
		return parseInteger[int64](text)
	case "float32":
		return parseFloat(text, 32, func(bits uint64) float32 { return math.Float32frombits(uint32(bits)) }) //nolint:gosec // parsed as 32 bits
	case "float64":
		return parseFloat(text, 64, math.Float64frombits)
	case "bytes":
		return jsonl.DecodeBase64(text)
	case "timestamp":
		return parseTime(text)
	case "decimal":
		digits, exponent, _ := strings.Cut(text, "e-")
		value, valueErr := parseInteger[int32](digits)
		scale, scaleErr := parseInteger[uint8](exponent)
		if valueErr != nil || scaleErr != nil {
			return nil, fmt.Errorf(`%.40q is not a decimal: write an int32 and a scale up to 255, such as "1250e-2" for 12.50`, text)
		}
		return amqp091.Decimal{Value: value, Scale: scale}, nil
	}
	return nil, fmt.Errorf("unknown type %.40q: use int8, int16, int32, int64, uint8, uint16, uint32, float32, float64, decimal, timestamp, bytes, "+
		"or table with an object", kind)
}

func parseInteger[T int8 | uint8 | int16 | uint16 | int32 | uint32 | int64](text string) (T, error) {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || int64(T(n)) != n {
		return 0, fmt.Errorf("%.40q is not a valid %T: write a whole number in its range", text, T(0))
	}
	return T(n), nil
}

func parseFloat[T float32 | float64](text string, size int, fromBits func(uint64) T) (T, error) {
	if digits, isNaN := strings.CutPrefix(text, nanPrefix); isNaN {
		if bits, err := strconv.ParseUint(digits, 10, size); err == nil {
			return fromBits(bits), nil
		}
	} else if x, err := strconv.ParseFloat(text, size); err == nil {
		return T(x), nil
	}
	return 0, fmt.Errorf("%.40q is not a valid %T: write a number in its range, such as 1.5", text, T(0))
}

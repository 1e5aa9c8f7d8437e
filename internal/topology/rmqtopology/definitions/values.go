package definitions

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// scalar is a JSON string, number or boolean, with or without quotes. It is "" for null and for a missing key.
type scalar string

func (t *scalar) UnmarshalJSON(raw []byte) error {
	switch raw[0] {
	case '"', 'n':
		return json.Unmarshal(raw, (*string)(t))
	case '{', '[':
		*t = "(not a single value)"
	default:
		*t = scalar(raw)
	}
	return nil
}

// valueParser converts the values of one object, and keeps the first error.
type valueParser struct{ err error }

func (v *valueParser) fail(format string, key string, value scalar) {
	v.err = cmp.Or(v.err, fmt.Errorf(format, key, value))
}

func (v *valueParser) boolean(key string, t scalar, fallback bool) bool {
	switch strings.ToLower(string(t)) {
	case "":
		return fallback
	case "true":
		return true
	case "false":
	default:
		v.fail("%q is %q: write true or false", key, t)
	}
	return false
}

func (v *valueParser) integer(key string, t scalar) int64 {
	parsed, _ := topology.ParseCanonical(map[string]string{key: strings.TrimSpace(string(t))})
	n, ok := parsed[key].(int64)
	// Refuse three decimal places, because "60.000" is 60 in some countries and 60,000 in others.
	if _, fraction, _ := strings.Cut(string(t), "."); !ok || len(fraction) == 3 {
		v.fail("%q is %q: write a whole number without separators or units", key, t)
	}
	return n
}

// convertNumbers converts quoted numbers in the settings that RabbitMQ accepts only as integers. Arguments have
// the prefix "x-", and policy keys have none.
func (v *valueParser) convertNumbers(table topology.Arguments, prefix string) {
	for _, key := range []string{"message-ttl", "expires", "max-length", "max-length-bytes", "max-priority", "delivery-limit"} {
		key = prefix + key
		switch value := table[key].(type) {
		case string:
			table[key] = v.integer(key, scalar(value))
		case float64:
			// Valid integers were decoded as int64, so this call only records the error.
			v.integer(key, scalar(topology.CanonicalJSON(value)))
		}
	}
}

func (v *valueParser) table(key string, raw json.RawMessage) topology.Arguments {
	table := topology.Arguments{}
	if len(raw) == 0 || string(raw) == "{}" {
		return table
	}
	raw = asObject(raw)
	if raw[0] != '{' && raw[0] != 'n' {
		v.fail("%q is not an object: write it like %s", key, `{"key": "value"}`)
	} else if err := table.UnmarshalJSON(raw); err != nil {
		v.err = cmp.Or(v.err, err)
	}
	return table
}

// asObject converts a list of key-value pairs, which is how RabbitMQ exports some objects. It returns other JSON as it is.
func asObject(raw json.RawMessage) json.RawMessage {
	var pairs [][2]json.RawMessage
	if len(raw) == 0 || raw[0] != '[' || json.Unmarshal(raw, &pairs) != nil {
		return raw
	}
	object := map[string]json.RawMessage{}
	for _, pair := range pairs {
		var key string
		if json.Unmarshal(pair[0], &key) != nil {
			return raw
		}
		object[key] = pair[1]
	}
	converted, err := json.Marshal(object)
	if err != nil {
		return raw
	}
	return converted
}

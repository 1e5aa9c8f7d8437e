package plansummary

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/each"
)

// These texts stand in for a value.
const (
	unknownText   = "(unknown)"
	sensitiveText = "(sensitive)"
)

// value is a Terraform value, or a tree of marks in which true marks the value at the same path. Its zero is null.
type value struct {
	// text is a string, a number or a boolean.
	text      string
	isString  bool
	isUnknown bool
	fields    map[string]value
	items     []value
}

// decodeValue takes valid JSON, or nothing.
func decodeValue(raw []byte) value {
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.UseNumber()

	var decoded any
	_ = decoder.Decode(&decoded) // an absent value is null
	return valueOf(decoded)
}

// UnmarshalJSON implements [json.Unmarshaler].
func (v *value) UnmarshalJSON(raw []byte) error {
	*v = decodeValue(raw)
	return nil
}

func valueOf(decoded any) value {
	switch decoded := decoded.(type) {
	case nil:
		return value{}
	case string:
		return value{text: decoded, isString: true}
	case []any:
		return value{items: append([]value{}, each.Map(decoded, valueOf)...)}
	case map[string]any:
		fields := make(map[string]value, len(decoded))
		for name, field := range decoded {
			fields[name] = valueOf(field)
		}
		return value{fields: fields}
	default:
		return value{text: fmt.Sprint(decoded)}
	}
}

// withUnknown adds the unknown values, which Terraform omits or writes as null.
func (v value) withUnknown(marks value) value {
	if marks.isTrue() {
		return value{isUnknown: true}
	}

	if v.fields != nil {
		for name, mark := range marks.fields {
			v.fields[name] = v.fields[name].withUnknown(mark)
		}
	}
	for i := range min(len(v.items), len(marks.items)) {
		v.items[i] = v.items[i].withUnknown(marks.items[i])
	}
	return v
}

// get returns a field. The fields of an unknown value are unknown.
func (v value) get(name string) value {
	if v.isUnknown {
		return v
	}
	return v.fields[name]
}

func (v value) isTrue() bool { return v.text == "true" }

func (v value) isNull() bool {
	return v.text == "" && !v.isString && !v.isUnknown && v.fields == nil && v.items == nil
}

// leaves returns the value itself, or all that it contains.
func (v value) leaves() []value {
	if v.fields == nil && v.items == nil {
		return []value{v}
	}

	var leaves []value
	for _, child := range slices.AppendSeq(slices.Clone(v.items), maps.Values(v.fields)) {
		leaves = append(leaves, child.leaves()...)
	}
	return leaves
}

func (v value) hasUnknown() bool {
	return slices.ContainsFunc(v.leaves(), func(leaf value) bool { return leaf.isUnknown })
}

// name returns a string without quotes.
func (v value) name() string {
	if v.isUnknown {
		return unknownText
	}
	return v.text
}

// settings returns a map of strings.
func (v value) settings() settings {
	out := settings{}
	for name, field := range v.fields {
		out[name] = field.text
	}
	return out
}

// String writes the value on one line, like HCL. Null is "".
func (v value) String() string {
	switch {
	case v.isString:
		return topology.CanonicalJSON(v.text)
	case v.items != nil:
		return "[" + strings.Join(each.Map(v.items, value.String), ", ") + "]"
	case v.fields == nil:
		return v.name()
	}

	var fields []string
	for _, name := range sortedKeys(v.fields) {
		if field := v.fields[name]; !field.isNull() {
			fields = append(fields, name+" = "+field.String())
		}
	}
	return "{" + strings.Join(fields, ", ") + "}"
}

// sortedKeys returns the keys that any of the maps has.
func sortedKeys[V any](all ...map[string]V) []string {
	var keys []string
	for _, m := range all {
		keys = slices.AppendSeq(keys, maps.Keys(m))
	}

	slices.Sort(keys)
	return slices.Compact(keys)
}

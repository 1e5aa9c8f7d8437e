package bodyschema

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

const (
	wellKnownPackage = "google.protobuf"
	protocFix        = "write it with protoc --include_imports --descriptor_set_out=FILE, or buf build -o FILE"
)

// Protobuf reads a descriptor set. name is the bodies' message type, and may be empty if the set has only one.
func Protobuf(file []byte, name string) (ops.Schema, error) {
	var set descriptorpb.FileDescriptorSet
	if proto.Unmarshal(file, &set) != nil || len(set.GetFile()) == 0 {
		return nil, errors.New("it is no descriptor set: " + protocFix)
	}
	files, err := protodesc.NewFiles(&set)
	if err != nil {
		return nil, fmt.Errorf("%w: %s", err, protocFix)
	}
	defaultType, err := findMessageType(files, name)
	if err != nil {
		return nil, err
	}
	types := dynamicpb.NewTypes(files)
	c := converter{
		wireOptions: proto.UnmarshalOptions{Resolver: types},
		jsonOptions: protojson.MarshalOptions{Resolver: types, UseProtoNames: true},
	}
	return newSchema("protobuf", func(body []byte, isFramed bool) []byte {
		descriptor := defaultType
		if isFramed {
			descriptor, body = cutIndexes(defaultType.ParentFile(), body)
			if descriptor == nil {
				return nil
			}
		}
		m := dynamicpb.NewMessage(descriptor)
		if c.wireOptions.Unmarshal(body, m) != nil || len(body) > 0 && len(m.GetUnknown()) == len(body) {
			return nil
		}
		return encode(c.message(m))
	}), nil
}

// findMessageType returns the message type whose full name is name, or else the only type with that short name.
func findMessageType(files *protoregistry.Files, name string) (protoreflect.MessageDescriptor, error) {
	descriptor, _ := files.FindDescriptorByName(protoreflect.FullName(name))
	if message, ok := descriptor.(protoreflect.MessageDescriptor); ok {
		return message, nil
	}
	var names []string
	var matches []protoreflect.MessageDescriptor
	for file := range files.RangeFiles {
		for i := 0; i < file.Messages().Len() && file.Package() != wellKnownPackage; i++ {
			message := file.Messages().Get(i)
			names = append(names, string(message.FullName()))
			if name == "" || name == string(message.Name()) {
				matches = append(matches, message)
			}
		}
	}
	if len(matches) != 1 {
		slices.Sort(names)
		return nil, fmt.Errorf("the bodies' type is not known: pass --proto-type with one of %.1000s",
			topology.QuotedList(names))
	}
	return matches[0], nil
}

// cutIndexes removes the message indexes that follow the Schema Registry's header, and returns the type that they
// select in file. An empty list selects the first type. The type is nil if the indexes are invalid.
func cutIndexes(file protoreflect.FileDescriptor, body []byte) (message protoreflect.MessageDescriptor, rest []byte) {
	count, n := binary.Varint(body)
	if n <= 0 {
		return nil, nil
	}
	rest, candidates := body[n:], file.Messages()
	if count == 0 {
		return candidates.Get(0), rest
	}
	for range count {
		index, n := binary.Varint(rest)
		if n <= 0 || index < 0 || index >= int64(candidates.Len()) {
			return nil, nil
		}
		message = candidates.Get(int(index))
		rest, candidates = rest[n:], message.Messages()
	}
	return message, rest
}

// converter follows Protobuf's JSON mapping, except that 64-bit integers stay numbers, which filters can compare, and
// that field masks keep their names.
type converter struct {
	wireOptions proto.UnmarshalOptions
	jsonOptions protojson.MarshalOptions
	// depth counts the Any messages around a value.
	depth int
}

// unpackAny returns the fields of the message in an Any, or nil.
func (c converter) unpackAny(m protoreflect.Message) map[string]any {
	// Limit the nesting of Any messages, because unpacking each level copies its content.
	const maxDepth = 16
	anyFields := c.object(m)
	c.depth++
	if c.depth > maxDepth {
		return anyFields
	}
	url, _ := anyFields["type_url"].(string)
	content, _ := anyFields["value"].([]byte)
	messageType, err := c.jsonOptions.Resolver.FindMessageByURL(url)
	if err != nil {
		return nil
	}
	inner := messageType.New()
	if c.wireOptions.Unmarshal(content, inner.Interface()) != nil {
		return nil
	}
	if inner.Descriptor().ParentFile().Package() == wellKnownPackage {
		return map[string]any{"@type": url, "value": c.message(inner)}
	}
	object := c.object(inner)
	object["@type"] = url
	return object
}

func (c converter) message(m protoreflect.Message) any {
	d := m.Descriptor()
	if d.FullName() == wellKnownPackage+".Any" {
		if object := c.unpackAny(m); object != nil {
			return object
		}
	}
	paths := d.Fields().ByName("paths")
	if d.FullName() == wellKnownPackage+".FieldMask" && paths != nil && paths.IsList() {
		var names []string
		for i := range m.Get(paths).List().Len() {
			names = append(names, m.Get(paths).List().Get(i).String())
		}
		return strings.Join(names, ",")
	}
	if d.ParentFile().Package() == wellKnownPackage {
		if valueField := d.Fields().ByName("value"); valueField != nil && d.Fields().Len() == 1 {
			return c.field(valueField, m.Get(valueField))
		}
		if text, err := c.jsonOptions.Marshal(m.Interface()); err == nil {
			return json.RawMessage(text)
		}
	}
	return c.object(m)
}

func (c converter) object(m protoreflect.Message) map[string]any {
	d, object := m.Descriptor(), map[string]any{}
	for i := range d.Fields().Len() {
		if f := d.Fields().Get(i); m.Has(f) || !f.HasPresence() {
			object[string(f.Name())] = c.field(f, m.Get(f))
		}
	}
	for f, value := range m.Range {
		if f.IsExtension() {
			object[f.TextName()] = c.field(f, value)
		}
	}
	return object
}

func (c converter) field(f protoreflect.FieldDescriptor, value protoreflect.Value) any {
	switch v := value.Interface().(type) {
	case protoreflect.Message:
		return c.message(v)
	case protoreflect.List:
		list := make([]any, v.Len())
		for i := range list {
			list[i] = c.field(f, v.Get(i))
		}
		return list
	case protoreflect.Map:
		object := map[string]any{}
		for key, entry := range v.Range {
			object[key.String()] = c.field(f.MapValue(), entry)
		}
		return object
	case protoreflect.EnumNumber:
		if enumValue := f.Enum().Values().ByNumber(v); enumValue != nil {
			return enumValue.Name()
		}
	}
	return value.Interface()
}

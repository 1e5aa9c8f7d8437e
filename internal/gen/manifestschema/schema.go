// Package manifestschema writes the JSON Schema of the manifest from the Go
// types that encode it, so that the two cannot disagree. Descriptions are the
// doc comments of those types. Only the generator and tests import it: package
// topology itself depends on no schema library.
//
// Start reading at [Generate].
package manifestschema

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect" //nolint:depguard // a schema of Go types is read off the types; only the generator and tests get here
	"slices"
	"strings"

	"github.com/google/jsonschema-go/jsonschema"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// ID is the schema's identity.
const ID = "https://github.com/redeliver/terraform-provider-redeliver/schemas/manifest.v1.json"

// durationPattern is the canonical form of topology.FormatDuration; no duration in the manifest is zero.
const durationPattern = `^([1-9][0-9]*d)?([1-9][0-9]*h)?([1-9][0-9]*m)?([1-9][0-9]*s)?([1-9][0-9]*ms)?$`

// Generate returns the schema as indented JSON. sourceDir holds the source of
// package topology, for its comments.
func Generate(sourceDir string) ([]byte, error) {
	comments, err := readComments(sourceDir)
	if err != nil {
		return nil, err
	}
	manifest := reflect.TypeFor[topology.Manifest]()
	schema, err := jsonschema.ForType(manifest, &jsonschema.ForOptions{TypeSchemas: customTypeSchemas()})
	if err != nil {
		return nil, fmt.Errorf("schema of the manifest: %w", err)
	}
	if err := describe(schema, manifest, comments); err != nil {
		return nil, err
	}
	if err := constrain(schema); err != nil {
		return nil, err
	}
	schema.AllOf = brokerRules()
	schema.Schema = "https://json-schema.org/draft/2020-12/schema"
	schema.ID = ID
	schema.Title = "Manifest of a redeliver topic"
	schema.Description = comments["Manifest"]
	compact, err := json.Marshal(schema)
	if err != nil {
		return nil, fmt.Errorf("schema of the manifest: %w", err)
	}
	var out bytes.Buffer
	if err := json.Indent(&out, compact, "", "  "); err != nil {
		return nil, fmt.Errorf("schema of the manifest: %w", err)
	}
	out.WriteByte('\n')
	return out.Bytes(), nil
}

// customTypeSchemas returns the schemas of the types whose JSON form cannot be inferred from their Go type.
func customTypeSchemas() map[reflect.Type]*jsonschema.Schema {
	one, conventions := 1, topology.ConventionsAndCustom()
	for _, broker := range brokers.All {
		conventions = append(conventions, broker.OwnConventions...)
	}
	return map[reflect.Type]*jsonschema.Schema{
		reflect.TypeFor[topology.Duration]():      {Type: "string", Pattern: durationPattern, MinLength: &one, Examples: []any{"500ms", "30s", "1h30m"}},
		reflect.TypeFor[topology.Arguments]():     {Type: "object", AdditionalProperties: &jsonschema.Schema{}},
		reflect.TypeFor[sqstopology.Attributes](): {Type: "object", AdditionalProperties: &jsonschema.Schema{Type: "string"}},
		reflect.TypeFor[topology.Convention]():    {Type: "string", Enum: values(conventions...)},
		reflect.TypeFor[topology.QueueType]():     {Type: "string", Enum: values(rmqtopology.Classic, rmqtopology.Quorum, sqstopology.Standard, sqstopology.FIFO)},
		reflect.TypeFor[topology.Strategy]():      {Type: "string", Enum: values(topology.Strategies()...)},
		reflect.TypeFor[topology.ParkMode]():      {Type: "string", Enum: values(topology.ParkReject, topology.ParkPublish)},
		reflect.TypeFor[topology.FinalMode]():     {Type: "string", Enum: values(topology.FinalBroker, topology.FinalPublish)},
	}
}

func values[T any](list ...T) []any {
	out := make([]any, len(list))
	for i, v := range list {
		out[i] = v
	}
	return out
}

// describe gives every property of a struct its title and description, and
// disallows null for lists, which are always written. It recurses into nested types.
func describe(schema *jsonschema.Schema, t reflect.Type, comments map[string]string) error {
	if t.Kind() == reflect.Slice {
		schema.Types, schema.Type = nil, "array"
		return describe(schema.Items, t.Elem(), comments)
	}
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct {
		return nil
	}
	for _, field := range reflect.VisibleFields(t) {
		if field.Anonymous {
			continue
		}
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if name == "-" {
			continue
		}
		property := schema.Properties[name]
		if property == nil {
			return fmt.Errorf("type %s: field %s has no property %q in the schema", t.Name(), field.Name, name)
		}
		owner := t
		if len(field.Index) > 1 {
			owner = t.FieldByIndex(field.Index[:len(field.Index)-1]).Type // declared in an embedded struct
		}
		comment := comments[owner.Name()+"."+field.Name]
		if comment == "" {
			return fmt.Errorf("type %s: field %s has no doc comment to describe it", owner.Name(), field.Name)
		}
		property.Title = title(name)
		// Go documentation starts with the field's name in Go; the reader of a schema sees its JSON name.
		property.Description = strings.Replace(comment, field.Name+" ", property.Title+" ", 1)
		if err := describe(property, field.Type, comments); err != nil {
			return err
		}
	}
	return nil
}

// title writes a field's name for people: "retry_exchange" is "Retry exchange".
func title(name string) string {
	words := strings.ReplaceAll(name, "_", " ")
	return strings.ToUpper(words[:1]) + words[1:]
}

// constrain adds the limits that Go's types do not have.
func constrain(root *jsonschema.Schema) error {
	zero, one, maxNameLength := 0.0, 1.0, rmqtopology.MaxNameBytes
	minNameLength := 1
	for path, limit := range map[string]jsonschema.Schema{
		"version":                  {Const: constant(topology.ManifestVersion)},
		"broker":                   {Enum: values(brokers.All.Names()...)},
		"vhost":                    {MinLength: &minNameLength, MaxLength: &maxNameLength},
		"topic":                    {MinLength: &minNameLength, MaxLength: &maxNameLength},
		"work_queue/name":          {MinLength: &minNameLength, MaxLength: &maxNameLength},
		"sequence/shards/name":     {MinLength: &minNameLength, MaxLength: &maxNameLength},
		"hold_queues/name":         {MinLength: &minNameLength, MaxLength: &maxNameLength},
		"hold_queues/tier":         {Minimum: &zero},
		"hold_queues/shard":        {Minimum: &zero},
		"dead_letter/name":         {MinLength: &minNameLength, MaxLength: &maxNameLength},
		"parked/name":              {MinLength: &minNameLength, MaxLength: &maxNameLength},
		"retry/max_retries":        {Minimum: &zero},
		"retry/jitter":             {Minimum: &zero, ExclusiveMaximum: &one},
		"headers/retry_count_from": {Minimum: &zero, Maximum: &one},
		"headers/error_max":        {Minimum: &zero},
		"fingerprint":              {Pattern: `^sha256:[0-9a-f]{64}$`},
		"bindings/exchange":        {MinLength: &minNameLength, MaxLength: &maxNameLength},
	} {
		target := root
		for step := range strings.SplitSeq(path, "/") {
			if target.Items != nil {
				target = target.Items
			}
			target = target.Properties[step]
			if target == nil {
				return fmt.Errorf("schema of the manifest: there is no field %q to constrain", path)
			}
		}
		target.Const, target.Enum, target.Pattern = limit.Const, limit.Enum, limit.Pattern
		target.MinLength, target.MaxLength = limit.MinLength, limit.MaxLength
		target.Minimum, target.Maximum, target.ExclusiveMaximum = limit.Minimum, limit.Maximum, limit.ExclusiveMaximum
	}
	return nil
}

// brokerRules returns the if/then rules for the fields that depend on the kind of broker.
func brokerRules() []*jsonschema.Schema {
	properties := func(p map[string]*jsonschema.Schema) *jsonschema.Schema { return &jsonschema.Schema{Properties: p} }
	streamBrokers := slices.DeleteFunc(slices.Clone(brokers.All), func(b topology.Broker) bool {
		return b.QueueObject == ""
	})
	fields := []string{"arguments", "url", "arn", "attributes"}
	for _, broker := range streamBrokers {
		fields = append(fields, broker.QueueObject)
	}
	// queue requires the broker-specific fields in required, allows the fields in optional, and forbids the rest.
	queue := func(types []any, required []string, optional ...string) *jsonschema.Schema {
		s := properties(map[string]*jsonschema.Schema{"type": never()})
		s.Required = required
		if types != nil {
			s.Properties["type"] = &jsonschema.Schema{Enum: types}
		}
		for _, name := range fields {
			if !slices.Contains(required, name) && !slices.Contains(optional, name) {
				s.Properties[name] = never()
			}
		}
		return s
	}
	ruleFor := func(broker string, hasVHost bool, q, target *jsonschema.Schema) *jsonschema.Schema {
		then := properties(map[string]*jsonschema.Schema{
			"work_queue": q, "dead_letter": target, "parked": target, "hold_queues": {Items: q},
			"sequence": properties(map[string]*jsonschema.Schema{"shards": {Items: q}}),
		})
		if hasVHost {
			then.Required = []string{"vhost"}
		} else {
			then.Properties["vhost"] = never()
		}
		return &jsonschema.Schema{If: properties(map[string]*jsonschema.Schema{"broker": {Const: constant(broker)}}), Then: then}
	}
	rabbitMQ := queue(values(rmqtopology.Classic, rmqtopology.Quorum), []string{"arguments"})
	types := values(sqstopology.Standard, sqstopology.FIFO)
	rules := []*jsonschema.Schema{
		ruleFor(rmqtopology.Name, true, rabbitMQ, rabbitMQ),
		ruleFor(sqstopology.Name, false, queue(types, []string{"url", "arn", "attributes"}),
			queue(types, []string{"url", "arn"}, "attributes")),
	}
	for _, broker := range streamBrokers {
		q := queue(nil, []string{broker.QueueObject})
		rules = append(rules, ruleFor(broker.Name, false, q, q))
	}
	return rules
}

// never returns a schema that matches no value, so a property with this schema must be absent.
func never() *jsonschema.Schema { return &jsonschema.Schema{Not: &jsonschema.Schema{}} }

func constant(value any) *any { return &value }

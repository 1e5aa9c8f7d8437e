package compat_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"testing"

	tfjson "github.com/hashicorp/terraform-json"
	"github.com/hashicorp/terraform-plugin-framework/providerserver"
	"github.com/zclconf/go-cty/cty"

	"github.com/redeliver/terraform-provider-redeliver/internal/gen/schemajson"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider"
)

func TestProviderSchema(t *testing.T) {
	t.Parallel()
	server, err := providerserver.NewProtocol6WithError(provider.New("test")())()
	if err != nil {
		t.Fatal(err)
	}
	text, err := schemajson.Marshal(t.Context(), server, "redeliver")
	if err != nil {
		t.Fatal(err)
	}

	if latest.updating() {
		latest.keep(t, withoutTexts(t, text), "schema.json")
	}
	old := parseSchema(t, read(t, latest.fixture("schema.json")))
	now := parseSchema(t, text)

	c := &schemas{}
	c.schema("the provider's configuration", old.ConfigSchema, now.ConfigSchema)
	c.all("the resource", old.ResourceSchemas, now.ResourceSchemas)
	c.all("the data source", old.DataSourceSchemas, now.DataSourceSchemas)
	c.all("the ephemeral resource", old.EphemeralResourceSchemas, now.EphemeralResourceSchemas)
	c.all("the list resource", old.ListResourceSchemas, now.ListResourceSchemas)
	for name, action := range old.ActionSchemas {
		if now.ActionSchemas[name] == nil {
			c.differs("the action %s is gone", name)
			continue
		}
		c.block("the action "+name, action.Block, now.ActionSchemas[name].Block)
	}
	for name, identity := range old.ResourceIdentitySchemas {
		c.identity("the identity of "+name, identity, now.ResourceIdentitySchemas[name])
	}
	for name, function := range old.Functions {
		c.function("the function "+name, function, now.Functions[name])
	}
	expectListed(t, "schema", c.differences)
}

func parseSchema(t *testing.T, text []byte) *tfjson.ProviderSchema {
	t.Helper()
	var all tfjson.ProviderSchemas
	if err := json.Unmarshal(text, &all); err != nil {
		t.Fatal(err)
	}
	return all.Schemas["redeliver"]
}

// withoutTexts leaves out what is for readers only.
func withoutTexts(t *testing.T, text []byte) []byte {
	t.Helper()
	var document any
	if err := json.Unmarshal(text, &document); err != nil {
		t.Fatal(err)
	}
	var strip func(value any)
	strip = func(value any) {
		switch value := value.(type) {
		case map[string]any:
			for key, inner := range value {
				if _, isText := inner.(string); isText && slices.Contains([]string{"description", "description_kind", "summary"}, key) {
					delete(value, key)
				}
				strip(inner)
			}
		case []any:
			for _, inner := range value {
				strip(inner)
			}
		}
	}
	strip(document)
	text, err := json.MarshalIndent(document, "", " ")
	if err != nil {
		t.Fatal(err)
	}
	return append(text, '\n')
}

// schemas compares the release's schemas with today's.
type schemas struct {
	differences []string
}

func (c *schemas) differs(format string, args ...any) {
	c.differences = append(c.differences, fmt.Sprintf(format, args...))
}

func (c *schemas) all(kind string, old, now map[string]*tfjson.Schema) {
	for name, schema := range old {
		c.schema(kind+" "+name, schema, now[name])
	}
}

func (c *schemas) schema(what string, old, now *tfjson.Schema) {
	if now == nil {
		c.differs("%s is gone", what)
		return
	}
	if now.Version < old.Version {
		c.differs("%s has schema version %d, and states of version %d exist", what, now.Version, old.Version)
	}
	c.block(what, old.Block, now.Block)
}

func (c *schemas) block(what string, old, now *tfjson.SchemaBlock) {
	c.attributes(what, old.Attributes, now.Attributes)
	for name, block := range old.NestedBlocks {
		nested := now.NestedBlocks[name]
		switch {
		case nested == nil:
			c.differs("%s has no block %s any more", what, name)
		case nested.NestingMode != block.NestingMode || nested.MinItems > block.MinItems || nested.MaxItems != block.MaxItems:
			c.differs("%s takes other numbers of blocks %s", what, name)
		default:
			c.block(what+", block "+name, block.Block, nested.Block)
		}
	}
	for name, block := range now.NestedBlocks {
		if old.NestedBlocks[name] == nil && block.MinItems > 0 {
			c.differs("%s needs a block %s, which is new", what, name)
		}
	}
}

func (c *schemas) attributes(what string, old, now map[string]*tfjson.SchemaAttribute) {
	for _, name := range slices.Sorted(maps.Keys(old)) {
		before, after := old[name], now[name]
		path := what + ", attribute " + name
		if after == nil {
			c.differs("%s is gone", path)
			continue
		}
		switch {
		case after.Required && !before.Required:
			c.differs("%s is required now", path)
		case (before.Required || before.Optional) && !after.Required && !after.Optional:
			c.differs("%s cannot be set any more", path)
		case before.Computed && !after.Computed:
			c.differs("%s is not computed any more", path)
		case after.Sensitive && !before.Sensitive:
			c.differs("%s is sensitive now, which outputs have to say", path)
		case after.WriteOnly != before.WriteOnly:
			c.differs("%s changed whether it is write-only", path)
		}
		nested := after.AttributeNestedType
		switch {
		case before.AttributeNestedType == nil && nested == nil:
			same := before.AttributeType.Equals(after.AttributeType)
			if !before.Required && !before.Optional { // it is only read
				same = extends(before.AttributeType, after.AttributeType)
			}
			if !same {
				c.differs("%s was %s and is %s", path, before.AttributeType.FriendlyName(), after.AttributeType.FriendlyName())
			}
		case before.AttributeNestedType == nil || nested == nil || nested.NestingMode != before.AttributeNestedType.NestingMode:
			c.differs("%s is of another type", path)
		default:
			c.attributes(path, before.AttributeNestedType.Attributes, nested.Attributes)
		}
	}
	for name, attribute := range now {
		if old[name] == nil && attribute.Required {
			c.differs("%s needs the attribute %s, which is new", what, name)
		}
	}
}

func (c *schemas) identity(what string, old, now *tfjson.IdentitySchema) {
	if now == nil {
		c.differs("%s is gone", what)
		return
	}
	for name, before := range old.Attributes {
		after := now.Attributes[name]
		if after == nil || !after.IdentityType.Equals(before.IdentityType) || after.RequiredForImport && !before.RequiredForImport {
			c.differs("%s has another attribute %s", what, name)
		}
	}
	for name, attribute := range now.Attributes {
		if old.Attributes[name] == nil && attribute.RequiredForImport {
			c.differs("%s needs %s, which is new", what, name)
		}
	}
}

func (c *schemas) function(what string, old, now *tfjson.FunctionSignature) {
	if now == nil {
		c.differs("%s is gone", what)
		return
	}
	if len(now.Parameters) != len(old.Parameters) {
		c.differs("%s had %d parameters and has %d", what, len(old.Parameters), len(now.Parameters))
		return
	}
	for i, before := range old.Parameters {
		c.parameter(what, before, now.Parameters[i])
	}
	if old.VariadicParameter != nil {
		c.parameter(what, old.VariadicParameter, now.VariadicParameter)
	}
	if !extends(old.ReturnType, now.ReturnType) {
		c.differs("%s returned %s and returns %s", what, old.ReturnType.GoString(), now.ReturnType.GoString())
	}
}

func (c *schemas) parameter(what string, old, now *tfjson.FunctionParameter) {
	if now == nil || !now.Type.Equals(old.Type) || old.IsNullable && !now.IsNullable {
		c.differs("%s takes another %s", what, old.Name)
	}
}

// extends reports whether whoever reads a value of the old type can read one of the new: objects may have more attributes.
func extends(old, now cty.Type) bool {
	switch {
	case old.IsObjectType() && now.IsObjectType():
		for name, inner := range old.AttributeTypes() {
			if !now.HasAttribute(name) || !extends(inner, now.AttributeType(name)) {
				return false
			}
		}
		return true
	case old.IsListType() && now.IsListType(), old.IsSetType() && now.IsSetType(), old.IsMapType() && now.IsMapType():
		return extends(old.ElementType(), now.ElementType())
	default:
		return old.Equals(now)
	}
}

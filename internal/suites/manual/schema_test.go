package manual

import (
	"slices"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/hashicorp/terraform-plugin-go/tftypes"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// schemas has the provider's types, by keys such as "resource redeliver_sqs_topic". They serve for what Terraform does
// not check: it drops the unknown keys of a nested attribute, and older versions lack lists, actions and identities.
type schemas map[string]tftypes.Type

func loadSchemas(p *tftest.Protocol) schemas {
	all := schemas{"provider redeliver": p.Schemas.Provider.ValueType()}
	for name, schema := range p.Schemas.ResourceSchemas {
		all["resource "+name] = schema.ValueType()
	}
	for name, schema := range p.Schemas.DataSourceSchemas {
		all["data "+name] = schema.ValueType()
	}
	for name, schema := range p.Schemas.ListResourceSchemas {
		all["list "+name] = schema.ValueType()
	}
	for name, action := range p.Schemas.ActionSchemas {
		all["action "+name] = action.Schema.ValueType()
	}
	for name, identity := range p.Identities {
		all["identity "+name] = identity
	}
	return all
}

func (s schemas) find(b *block, kind, name string) tftypes.Type {
	found := s[kind+" "+name]
	if found == nil {
		b.failf("the provider has no %s %q", kind, name)
	}
	return found
}

// attributeType returns nil if the type of the attribute is not known.
func attributeType(b *block, parent tftypes.Type, name string) tftypes.Type {
	switch parent := parent.(type) {
	case tftypes.Map:
		return parent.ElementType
	case tftypes.Object:
		if parent.AttributeTypes[name] == nil {
			b.failf("the schema has no attribute %q", name)
		}
		return parent.AttributeTypes[name]
	}
	return nil
}

func checkBody(b *block, body *hclsyntax.Body, schema tftypes.Type) {
	metaArguments := []string{"alias", "count", "depends_on", "for_each", "include_resource", "provider"}
	for name, attribute := range body.Attributes {
		if !slices.Contains(metaArguments, name) {
			checkKeys(b, attribute.Expr, attributeType(b, schema, name))
		}
	}

	for _, nested := range body.Blocks {
		if nested.Type == "config" {
			checkBody(b, nested.Body, schema)
		}
	}
}

// checkKeys checks the keys of the literal objects in an expression.
func checkKeys(b *block, expression hcl.Expression, schema tftypes.Type) {
	pairs, _ := hcl.ExprMap(expression)
	for _, pair := range pairs {
		if key, problems := pair.Key.Value(nil); !problems.HasErrors() {
			checkKeys(b, pair.Value, attributeType(b, schema, key.AsString()))
		}
	}

	elements, _ := hcl.ExprList(expression)
	for _, element := range elements {
		switch schema := schema.(type) {
		case tftypes.List:
			checkKeys(b, element, schema.ElementType)
		case tftypes.Set:
			checkKeys(b, element, schema.ElementType)
		}
	}
}

// checkAddresses checks the resource types and the identity of an import, moved or removed block.
func (s schemas) checkAddresses(b *block, body *hclsyntax.Body) {
	for name, attribute := range body.Attributes {
		if !slices.Contains([]string{"from", "to", "id", "identity", "for_each", "provider"}, name) {
			b.failf("unknown argument %q", name)
		}

		address, problems := hcl.AbsTraversalForExpr(attribute.Expr)
		if problems.HasErrors() || name == "provider" || !isOurs(address.RootName()) {
			continue
		}
		s.find(b, "resource", address.RootName())
		if identity := body.Attributes["identity"]; identity != nil {
			checkKeys(b, identity.Expr, s.find(b, "identity", address.RootName()))
		}
	}
}

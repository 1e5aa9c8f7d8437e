package tftest

import (
	"encoding/json"
	"math/big"
	"testing"

	"github.com/hashicorp/terraform-plugin-framework/providerserver"
	"github.com/hashicorp/terraform-plugin-go/tfprotov6"
	"github.com/hashicorp/terraform-plugin-go/tftypes"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider"
)

// Protocol calls the provider's server in this process, as Terraform would. It tests features that the installed
// Terraform is too old to support.
type Protocol struct {
	T       *testing.T
	Server  tfprotov6.ProviderServer
	Schemas *tfprotov6.GetProviderSchemaResponse
	// Identities are the types of the resources' identities.
	Identities map[string]tftypes.Type
}

// Configure configures the provider.
func (p *Protocol) Configure(config map[string]any) {
	p.T.Helper()
	response, err := p.Server.ConfigureProvider(p.T.Context(), &tfprotov6.ConfigureProviderRequest{
		Config: p.Value(p.Schemas.Provider.ValueType(), config),
	})
	if err != nil {
		p.T.Fatal(err)
	}
	p.NoErrors(response.Diagnostics)
}

// NewProtocol serves a provider that is not configured.
func NewProtocol(t *testing.T) *Protocol {
	t.Helper()
	server, err := providerserver.NewProtocol6WithError(provider.NewWithEnv("test", func(string) string { return "" }))()
	if err != nil {
		t.Fatal(err)
	}
	p := &Protocol{T: t, Server: server, Identities: map[string]tftypes.Type{}}
	if p.Schemas, err = server.GetProviderSchema(t.Context(), &tfprotov6.GetProviderSchemaRequest{}); err != nil {
		t.Fatal(err)
	}
	p.NoErrors(p.Schemas.Diagnostics)
	identities, err := server.GetResourceIdentitySchemas(t.Context(), &tfprotov6.GetResourceIdentitySchemasRequest{})
	if err != nil {
		t.Fatal(err)
	}
	p.NoErrors(identities.Diagnostics)
	for name, schema := range identities.IdentitySchemas {
		p.Identities[name] = schema.ValueType()
	}
	return p
}

// NoErrors ends the test at the first error.
func (p *Protocol) NoErrors(diagnostics []*tfprotov6.Diagnostic) {
	p.T.Helper()
	for _, d := range diagnostics {
		if d.Severity == tfprotov6.DiagnosticSeverityError {
			p.T.Fatalf("%s: %s", d.Summary, d.Detail)
		}
	}
}

// ExpectError expects an error that contains all of the texts.
func (p *Protocol) ExpectError(diagnostics []*tfprotov6.Diagnostic, texts ...string) {
	p.T.Helper()
	for _, d := range diagnostics {
		if d.Severity == tfprotov6.DiagnosticSeverityError {
			Expect(p.T, d.Summary+": "+d.Detail, texts...)
			return
		}
	}
	p.T.Fatalf("no error, want %q", texts)
}

// Value encodes input as a value of the type; attributes that are left out are null.
func (p *Protocol) Value(valueType tftypes.Type, input any) *tfprotov6.DynamicValue {
	p.T.Helper()
	encoded, err := tfprotov6.NewDynamicValue(valueType, p.toTerraform(valueType, input))
	if err != nil {
		p.T.Fatal(err)
	}
	return &encoded
}

func (p *Protocol) toTerraform(valueType tftypes.Type, input any) tftypes.Value {
	p.T.Helper()
	if input == nil {
		return tftypes.NewValue(valueType, nil)
	}
	switch kind := valueType.(type) {
	case tftypes.Object:
		fields := map[string]tftypes.Value{}
		for name, field := range kind.AttributeTypes {
			fields[name] = p.toTerraform(field, input.(map[string]any)[name])
		}
		return tftypes.NewValue(valueType, fields)
	case tftypes.List:
		var elements []tftypes.Value
		for _, element := range input.([]any) {
			elements = append(elements, p.toTerraform(kind.ElementType, element))
		}
		return tftypes.NewValue(valueType, elements)
	default:
		return tftypes.NewValue(valueType, input)
	}
}

// Decode returns a value as Go maps, slices and scalars.
func (p *Protocol) Decode(valueType tftypes.Type, value *tfprotov6.DynamicValue) any {
	p.T.Helper()
	tfValue, err := value.Unmarshal(valueType)
	if err != nil {
		p.T.Fatal(err)
	}
	return p.toGo(tfValue)
}

func (p *Protocol) toGo(value tftypes.Value) any {
	p.T.Helper()
	if value.IsNull() || !value.IsKnown() {
		return nil
	}
	var result any
	var err error
	switch kind := value.Type(); {
	case kind.Is(tftypes.String):
		var text string
		err = value.As(&text)
		result = text
	case kind.Is(tftypes.Bool):
		var flag bool
		err = value.As(&flag)
		result = flag
	case kind.Is(tftypes.Number):
		var number big.Float
		err = value.As(&number)
		n, _ := number.Float64()
		result = n
	case kind.Is(tftypes.Object{}), kind.Is(tftypes.Map{}):
		fields, plain := map[string]tftypes.Value{}, map[string]any{}
		err = value.As(&fields)
		for name, field := range fields {
			plain[name] = p.toGo(field)
		}
		result = plain
	default:
		var elements []tftypes.Value
		err = value.As(&elements)
		plain := make([]any, len(elements))
		for i, element := range elements {
			plain[i] = p.toGo(element)
		}
		result = plain
	}
	if err != nil {
		p.T.Fatal(err)
	}
	return result
}

// ResourceType is the type of a resource's state.
func (p *Protocol) ResourceType(name string) tftypes.Type {
	p.T.Helper()
	schema := p.Schemas.ResourceSchemas[name]
	if schema == nil {
		p.T.Fatalf("there is no resource %q", name)
	}
	return schema.ValueType()
}

// Identity returns a resource identity as a Go map.
func (p *Protocol) Identity(name string, data *tfprotov6.ResourceIdentityData) map[string]any {
	p.T.Helper()
	if data == nil {
		p.T.Fatalf("%s has no identity", name)
	}
	fields, _ := p.Decode(p.Identities[name], data.IdentityData).(map[string]any)
	return fields
}

// ImportResult is the result of importing and then reading a resource.
type ImportResult struct {
	State, Identity map[string]any
	Raw             *tfprotov6.DynamicValue
	RawIdentity     *tfprotov6.ResourceIdentityData
}

// ImportResource imports a resource by id, or by identity if id is empty. It then reads the resource.
func (p *Protocol) ImportResource(name, id string, identity map[string]any) ImportResult {
	p.T.Helper()
	req := &tfprotov6.ImportResourceStateRequest{TypeName: name, ID: id}
	if id == "" {
		req.Identity = &tfprotov6.ResourceIdentityData{IdentityData: p.Value(p.Identities[name], identity)}
	}
	response, err := p.Server.ImportResourceState(p.T.Context(), req)
	if err != nil {
		p.T.Fatal(err)
	}
	p.NoErrors(response.Diagnostics)
	resource := response.ImportedResources[0]
	return p.Read(name, resource.State, resource.Identity, resource.Private)
}

// Read refreshes a resource.
func (p *Protocol) Read(
	name string, state *tfprotov6.DynamicValue, identity *tfprotov6.ResourceIdentityData, private []byte,
) ImportResult {
	p.T.Helper()
	response, err := p.Server.ReadResource(p.T.Context(), &tfprotov6.ReadResourceRequest{
		TypeName: name, CurrentState: state, CurrentIdentity: identity, Private: private,
	})
	if err != nil {
		p.T.Fatal(err)
	}
	p.NoErrors(response.Diagnostics)
	fields, _ := p.Decode(p.ResourceType(name), response.NewState).(map[string]any)
	return ImportResult{
		State: fields, Identity: p.Identity(name, response.NewIdentity), Raw: response.NewState,
		RawIdentity: response.NewIdentity,
	}
}

// PlainJSON is the state and the identity as JSON.
func (p *Protocol) PlainJSON(i ImportResult) string {
	p.T.Helper()
	text, err := json.Marshal([]any{i.State, i.Identity})
	if err != nil {
		p.T.Fatal(err)
	}
	return string(text)
}

package tfutil

import (
	"context"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/resource/identityschema"
	"github.com/hashicorp/terraform-plugin-framework/tfsdk"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// IdentityForm describes a resource identity, which has one attribute for each part of the import id. Terraform and
// OpenTofu 1.12 and later can import by identity, and list resources return it. Older versions use only the id.
type IdentityForm struct {
	// Segments are the required parts of the import id, in order. Params are the optional parts.
	Segments, Params []IdentityPart
}

// IdentityPart is one attribute of an identity.
type IdentityPart struct{ Name, Description string }

// TopicIdentityParams lists the optional identity attributes of a topic's resources.
var TopicIdentityParams = []IdentityPart{
	{
		Name:        "convention",
		Description: "The naming and argument scheme. Defaults to redeliver, regardless of the provider's convention.",
	},
	{Name: "consumer_group", Description: "The consumer group, under the shove convention."},
}

// Schema returns the identity schema.
func (f IdentityForm) Schema() identityschema.Schema {
	attributes := map[string]identityschema.Attribute{}
	for _, part := range f.Segments {
		attributes[part.Name] = identityschema.StringAttribute{RequiredForImport: true, Description: part.Description}
	}
	for _, part := range f.Params {
		attributes[part.Name] = identityschema.StringAttribute{OptionalForImport: true, Description: part.Description}
	}
	return identityschema.Schema{Attributes: attributes}
}

// Parse reads an import id that has the form's parts.
func (f IdentityForm) Parse(text string) (ImportID, error) {
	return ParseImportID(text, strings.ToUpper(strings.Join(partNames(f.Segments), "/")), partNames(f.Params)...)
}

func partNames(parts []IdentityPart) (names []string) {
	for _, part := range parts {
		names = append(names, part.Name)
	}
	return names
}

// ImportText returns the request's import id. If the request has an identity instead, the id is built from it.
func (f IdentityForm) ImportText(ctx context.Context, req resource.ImportStateRequest, diags *diag.Diagnostics) string {
	if req.ID != "" || req.Identity == nil {
		return req.ID
	}
	value := func(name string) string {
		var text types.String
		diags.Append(req.Identity.GetAttribute(ctx, path.Root(name), &text)...)
		return text.ValueString()
	}
	id := ImportID{Params: map[string]string{}}
	for _, part := range f.Segments {
		id.Segments = append(id.Segments, value(part.Name))
	}
	for _, part := range f.Params {
		id.Params[part.Name] = value(part.Name)
	}
	return id.String()
}

// SetIdentity sets a resource's identity from the id in its state, and does nothing if the state is null. Methods that
// read or write the state defer this call. Read passes the prior state, because a deleted resource also needs an
// identity.
func (f IdentityForm) SetIdentity(
	ctx context.Context, state *tfsdk.State, identity *tfsdk.ResourceIdentity, diags *diag.Diagnostics,
) {
	if identity == nil || state.Raw.IsNull() {
		return
	}
	var id types.String
	diags.Append(state.GetAttribute(ctx, path.Root("id"), &id)...)
	if id.ValueString() == "" {
		return
	}
	f.SetIdentityFromID(ctx, id.ValueString(), identity, diags)
}

// SetIdentityFromID sets an identity from an import id. It always sets the convention, so that the identity does not
// depend on a default.
func (f IdentityForm) SetIdentityFromID(
	ctx context.Context, text string, identity *tfsdk.ResourceIdentity, diags *diag.Diagnostics,
) {
	segmentNames, params := partNames(f.Segments), partNames(f.Params)
	id, err := ParseImportID(text, strings.Join(segmentNames, "/"), params...)
	if err != nil {
		AddError(diags, "Could not determine the resource's identity", err)
		return
	}
	set := func(name string, value types.String) {
		diags.Append(identity.SetAttribute(ctx, path.Root(name), value)...)
	}
	for i, name := range segmentNames {
		set(name, types.StringValue(id.Segments[i]))
	}
	for _, name := range params {
		value := id.Params[name]
		if name == "convention" && value == "" {
			value = string(topology.Redeliver)
		}
		set(name, OptionalText(value))
	}
}

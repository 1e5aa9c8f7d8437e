package lifecycle

import (
	"context"
	"fmt"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// ResourceType has a resource type's name, and the formats of its identity and import id.
type ResourceType struct {
	tfutil.ResourceType
	// ParseID parses and validates an import id, and returns it in its full form.
	ParseID func(string) (tfutil.ImportID, error)
}

// NewResourceType returns a resource type whose import id is one name with parameters. The function validate checks
// the id's convention and name.
func NewResourceType(
	suffix string, name tfutil.IdentityPart, params []tfutil.IdentityPart, validate func(topology.Names, string) error,
) ResourceType {
	form := tfutil.IdentityForm{Segments: []tfutil.IdentityPart{name}, Params: params}
	return ResourceType{
		ResourceType: tfutil.ResourceType{TypeName: tfutil.TypeName + suffix, Identity: form},
		ParseID: func(text string) (tfutil.ImportID, error) {
			id, err := form.Parse(text)
			if err != nil {
				return id, err
			}
			if existing := id.Params["existing"]; !slices.Contains([]string{"", "true", "false"}, existing) {
				return id, fmt.Errorf("parameter existing is %q: use true or false", existing)
			}
			return id, validate(topology.Names{Convention: topology.Convention(id.Params["convention"])}, id.Segments[0])
		},
	}
}

// Kind is a type of resource. M is the interface of a broker's models.
type Kind[M Modeler] struct {
	ResourceType
	// Noun names the resource in errors.
	Noun, Description string
	Role              topology.Role
	Attributes        func(context.Context) map[string]schema.Attribute
	NewModel          func() M
}

// Schema implements [resource.Resource].
func (k Kind[M]) Schema(ctx context.Context, _ resource.SchemaRequest, resp *resource.SchemaResponse) {
	resp.Schema = schema.Schema{MarkdownDescription: k.Description, Attributes: k.Attributes(ctx)}
}

// ImportState sets the id in its full form. The Read that follows sets the rest.
func (k Kind[M]) ImportState(ctx context.Context, req resource.ImportStateRequest, resp *resource.ImportStateResponse) {
	id, err := k.ParseID(k.Identity.ImportText(ctx, req, &resp.Diagnostics))
	if err != nil {
		tfutil.AddError(&resp.Diagnostics, "Invalid import id", err)
		return
	}
	resp.Diagnostics.Append(resp.State.SetAttribute(ctx, path.Root("id"), id.String())...)
	k.Identity.SetIdentity(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
}

// modelSource is a configuration, a plan or a state.
type modelSource interface {
	Get(ctx context.Context, target any) diag.Diagnostics
}

func (k Kind[M]) load(ctx context.Context, source modelSource, diags *diag.Diagnostics) M {
	m := k.NewModel()
	diags.Append(source.Get(ctx, m)...)
	m.Common().Role = k.Role
	return m
}

package tfutil

import (
	"context"
	"iter"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/list"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/tfsdk"
)

// ResourceType is embedded in every resource. It gives the framework the resource's name and identity.
type ResourceType struct {
	TypeName string
	Identity IdentityForm
	// HasFixedIdentity is true if a rename replaces the resource. Otherwise an update can change the identity.
	HasFixedIdentity bool
}

// Metadata implements [resource.Resource].
func (t ResourceType) Metadata(_ context.Context, _ resource.MetadataRequest, resp *resource.MetadataResponse) {
	resp.TypeName, resp.ResourceBehavior.MutableIdentity = t.TypeName, !t.HasFixedIdentity
}

// IdentitySchema implements [resource.ResourceWithIdentity].
func (t ResourceType) IdentitySchema(
	_ context.Context, _ resource.IdentitySchemaRequest, resp *resource.IdentitySchemaResponse,
) {
	resp.IdentitySchema = t.Identity.Schema()
}

// IdentityForm implements [ManagedResource].
func (t ResourceType) IdentityForm() IdentityForm { return t.Identity }

// ManagedResource is a resource that can be imported, listed, and moved in from another provider.
type ManagedResource interface {
	resource.ResourceWithConfigure
	resource.ResourceWithModifyPlan
	resource.ResourceWithIdentity
	resource.ResourceWithImportState
	resource.ResourceWithMoveState
	IdentityForm() IdentityForm
}

// Listed is an object that a list resource has found.
type Listed struct{ ImportID, DisplayName string }

// ListResults returns each object's identity and, if requested, the state that an import would give it. If diags has an
// error, that is the only result.
func ListResults(
	ctx context.Context, req list.ListRequest, managed ManagedResource, objects []Listed, diags diag.Diagnostics,
) iter.Seq[list.ListResult] {
	if diags.HasError() {
		return list.ListResultsStreamDiagnostics(diags)
	}
	return func(push func(list.ListResult) bool) {
		for i, o := range objects {
			result := req.NewListResult(ctx)
			result.DisplayName = o.DisplayName
			managed.IdentityForm().SetIdentityFromID(ctx, o.ImportID, result.Identity, &result.Diagnostics)
			if req.IncludeResource {
				includeResource(ctx, managed, o.ImportID, &result)
			}
			if !push(result) || int64(i+1) == req.Limit {
				return
			}
		}
	}
}

// includeResource imports and reads a resource, and adds the resulting state to a list result.
func includeResource(ctx context.Context, managed ManagedResource, id string, result *list.ListResult) {
	importResp := resource.ImportStateResponse{
		State: tfsdk.State{Raw: result.Resource.Raw, Schema: result.Resource.Schema},
	}
	managed.ImportState(ctx, resource.ImportStateRequest{ID: id}, &importResp)
	readResp := resource.ReadResponse{State: importResp.State, Diagnostics: importResp.Diagnostics}
	if !readResp.Diagnostics.HasError() {
		managed.Read(ctx, resource.ReadRequest{State: importResp.State}, &readResp)
	}
	result.Diagnostics.Append(readResp.Diagnostics...)
	result.Resource.Raw = readResp.State.Raw
}

package tfutil

import (
	"context"

	"github.com/hashicorp/terraform-plugin-framework/list"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/tfsdk"
)

// ManagedResource is a resource that can be imported, which a list resource needs to return its state.
type ManagedResource interface {
	resource.ResourceWithConfigure
	resource.ResourceWithImportState
}

// IncludeResource imports and reads a resource, and adds the resulting state to a list result.
func IncludeResource(ctx context.Context, managed ManagedResource, id string, result *list.ListResult) {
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

package tfutil

import (
	"context"

	"github.com/hashicorp/terraform-plugin-framework/list"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/tfsdk"
)

// ManagedResource is a resource that can be imported, and so listed.
type ManagedResource interface {
	resource.ResourceWithConfigure
	resource.ResourceWithImportState
}

// IncludeResource imports and reads a resource, and adds the resulting state to a list result.
func IncludeResource(ctx context.Context, managed ManagedResource, id string, result *list.ListResult) {
	imported := resource.ImportStateResponse{State: tfsdk.State{Raw: result.Resource.Raw, Schema: result.Resource.Schema}}
	managed.ImportState(ctx, resource.ImportStateRequest{ID: id}, &imported)
	read := resource.ReadResponse{State: imported.State, Diagnostics: imported.Diagnostics}
	if !read.Diagnostics.HasError() {
		managed.Read(ctx, resource.ReadRequest{State: imported.State}, &read)
	}
	result.Diagnostics.Append(read.Diagnostics...)
	result.Resource.Raw = read.State.Raw
}

package streams

import (
	"context"

	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
)

// Kind names and identifies a type of resource.
type Kind struct {
	TypeName string
	Identity tfutil.IdentityForm
	// ParseID reads an import id into its full form.
	ParseID func(string) (tfutil.ImportID, error)
}

// Metadata implements [resource.Resource].
func (k Kind) Metadata(_ context.Context, _ resource.MetadataRequest, resp *resource.MetadataResponse) {
	resp.TypeName = k.TypeName
	resp.ResourceBehavior.MutableIdentity = true // the reader, topic and convention change in place
}

// IdentitySchema implements [resource.ResourceWithIdentity].
func (k Kind) IdentitySchema(_ context.Context, _ resource.IdentitySchemaRequest, resp *resource.IdentitySchemaResponse) {
	resp.IdentitySchema = k.Identity.Schema()
}

// ImportState sets the id in its full form. The Read that follows sets the rest.
func (k Kind) ImportState(ctx context.Context, req resource.ImportStateRequest, resp *resource.ImportStateResponse) {
	id, err := k.ParseID(k.Identity.ImportText(ctx, req, &resp.Diagnostics))
	if err != nil {
		tfutil.AddError(&resp.Diagnostics, "Invalid import id", err)
		return
	}
	resp.Diagnostics.Append(resp.State.SetAttribute(ctx, path.Root("id"), id.String())...)
	k.Identity.Identify(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
}

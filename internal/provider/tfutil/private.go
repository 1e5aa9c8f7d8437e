package tfutil

import (
	"context"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"
)

// IsReplacementCreate reports whether a plan without prior state is the create half of a replacement. Such a plan still
// has the private state of the replaced resource.
func IsReplacementCreate(ctx context.Context, private PrivateState) bool {
	storedValue, _ := private.GetKey(ctx, deleteAnywayKey)
	return len(storedValue) > 0
}

// deleteAnywayKey is the private state key under which a plan passes the attribute delete_non_empty, or an exchange's
// delete_in_use, to the Delete of a replacement. That Delete sees only the prior state.
const deleteAnywayKey = "delete_anyway"

// PrivateState is the part of the framework's private state that is used here.
type PrivateState interface {
	GetKey(ctx context.Context, key string) ([]byte, diag.Diagnostics)
	SetKey(ctx context.Context, key string, value []byte) diag.Diagnostics
}

// StoreDeleteAnyway stores the configured delete_non_empty in the private state. The Delete of a replacement would
// otherwise see only the old value.
func StoreDeleteAnyway(ctx context.Context, private PrivateState, value types.Bool, diags *diag.Diagnostics) {
	text := "false"
	if value.ValueBool() {
		text = "true"
	}
	diags.Append(private.SetKey(ctx, deleteAnywayKey, []byte(text))...)
}

// DeleteAnyway returns the value that [StoreDeleteAnyway] stored, or the state's value if none was stored.
func DeleteAnyway(ctx context.Context, private PrivateState, state types.Bool) bool {
	storedValue, _ := private.GetKey(ctx, deleteAnywayKey)
	switch string(storedValue) {
	case "true":
		return true
	case "false":
		return false
	default:
		return state.ValueBool()
	}
}

// ClearDeleteAnyway removes the value that [StoreDeleteAnyway] stored. A refused Delete calls it.
func ClearDeleteAnyway(ctx context.Context, private PrivateState, diags *diag.Diagnostics) {
	diags.Append(private.SetKey(ctx, deleteAnywayKey, []byte("null"))...)
}

// importedKey marks a resource that this run imports, or moves in from another provider. The next refresh clears it.
const importedKey = "imported"

// NoteImported records in a Read whether the resource is being imported.
func NoteImported(ctx context.Context, isImport bool, resp *resource.ReadResponse) {
	switch {
	case resp.Private == nil: // called from a list resource, which keeps no state
	case isImport:
		resp.Diagnostics.Append(resp.Private.SetKey(ctx, importedKey, []byte("true"))...)
	case WasImported(ctx, resp.Private):
		resp.Diagnostics.Append(resp.Private.SetKey(ctx, importedKey, []byte("false"))...)
	}
}

// WasImported reports whether this run imports the resource.
func WasImported(ctx context.Context, private PrivateState) bool {
	value, _ := private.GetKey(ctx, importedKey)
	return string(value) == "true"
}

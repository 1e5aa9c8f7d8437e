package tfutil

import (
	"context"
	"encoding/json"
	"strconv"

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

// Load returns a value of the private state, or the zero value if the key is absent.
func Load[T any](ctx context.Context, private PrivateState, key string) (value T) {
	text, _ := private.GetKey(ctx, key)
	_ = json.Unmarshal(text, &value) // an absent key has no text
	return value
}

// StoreList stores a list in the private state. An empty list removes the key.
func StoreList[T any](ctx context.Context, private PrivateState, key string, list []T, diags *diag.Diagnostics) {
	var text []byte
	if len(list) > 0 {
		text, _ = json.Marshal(list) // the callers' types always encode
	}
	diags.Append(private.SetKey(ctx, key, text)...)
}

// SetFlag stores true in the private state, or removes the key.
func SetFlag(ctx context.Context, private PrivateState, key string, isSet bool, diags *diag.Diagnostics) {
	var text []byte
	if isSet {
		text = []byte("true")
	}
	diags.Append(private.SetKey(ctx, key, text)...)
}

// HasFlag reports whether the private state has true under a key.
func HasFlag(ctx context.Context, private PrivateState, key string) bool {
	return Load[bool](ctx, private, key)
}

// StoreDeleteAnyway stores the configured delete_non_empty in the private state. The Delete of a replacement would
// otherwise see only the old value.
func StoreDeleteAnyway(ctx context.Context, private PrivateState, value types.Bool, diags *diag.Diagnostics) {
	diags.Append(private.SetKey(ctx, deleteAnywayKey, strconv.AppendBool(nil, value.ValueBool()))...)
}

// DeleteAnyway returns the value that [StoreDeleteAnyway] stored, or the state's value if none was stored.
func DeleteAnyway(ctx context.Context, private PrivateState, state types.Bool) bool {
	storedValue, _ := private.GetKey(ctx, deleteAnywayKey)
	if value, err := strconv.ParseBool(string(storedValue)); err == nil {
		return value
	}
	return state.ValueBool()
}

// ClearDeleteAnyway removes the value that [StoreDeleteAnyway] stored. A refused Delete calls it.
func ClearDeleteAnyway(ctx context.Context, private PrivateState, diags *diag.Diagnostics) {
	diags.Append(private.SetKey(ctx, deleteAnywayKey, []byte("null"))...)
}

const (
	// importingKey marks a resource that this run imports, or moves in from another provider. The next refresh clears
	// it.
	importingKey = "imported"
	// importedKey marks such a resource until its first update. The command "terraform import" plans nothing, and
	// Terraform does not save the private state of an empty plan, so nothing earlier shows that the state matches a
	// configuration.
	importedKey = "not_updated"
)

// NoteImported records in a Read whether the resource is being imported.
func NoteImported(ctx context.Context, isImport bool, resp *resource.ReadResponse) {
	switch {
	case resp.Private == nil: // called from a list resource, which keeps no state
	case isImport:
		resp.Diagnostics.Append(resp.Private.SetKey(ctx, importingKey, []byte("true"))...)
		resp.Diagnostics.Append(resp.Private.SetKey(ctx, importedKey, []byte("true"))...)
	case IsImporting(ctx, resp.Private):
		resp.Diagnostics.Append(resp.Private.SetKey(ctx, importingKey, []byte("false"))...)
	}
}

// IsImporting reports whether this run imports the resource.
func IsImporting(ctx context.Context, private PrivateState) bool {
	return HasFlag(ctx, private, importingKey)
}

// WasImported reports whether the resource has not been updated since its import. Its state then describes the broker,
// and may have more than any configuration had.
func WasImported(ctx context.Context, private PrivateState) bool {
	return HasFlag(ctx, private, importedKey)
}

// SaveUpdate makes an update's plan the new state, which ends [WasImported].
func SaveUpdate[Model any](ctx context.Context, plan Model, resp *resource.UpdateResponse) {
	resp.Diagnostics.Append(resp.State.Set(ctx, plan)...)
	resp.Diagnostics.Append(resp.Private.SetKey(ctx, importedKey, nil)...)
	resp.Diagnostics.Append(resp.Private.SetKey(ctx, appliedKey, nil)...)
}

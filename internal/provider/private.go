package provider

import (
	"context"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/types"
)

// isSecondPlan reports whether what is planned without a state is the create of a replacement: the private state of what
// it replaces is still there.
func isSecondPlan(ctx context.Context, private privateState) bool {
	passed, _ := private.GetKey(ctx, passedKey)
	return len(passed) > 0
}

// passedKey is where a plan leaves delete_non_empty (delete_in_use of an exchange) for the Delete of a
// replacement, which sees the state from before the plan only.
const passedKey = "delete_anyway"

// privateState is the part of the framework's private state that is used here.
type privateState interface {
	GetKey(ctx context.Context, key string) ([]byte, diag.Diagnostics)
	SetKey(ctx context.Context, key string, value []byte) diag.Diagnostics
}

func passToDelete(ctx context.Context, private privateState, value types.Bool, diags *diag.Diagnostics) {
	text := "false"
	if value.ValueBool() {
		text = "true"
	}
	diags.Append(private.SetKey(ctx, passedKey, []byte(text))...)
}

// deleteAnyway is what the configuration that led to a Delete said.
func deleteAnyway(ctx context.Context, private privateState, state types.Bool) bool {
	passed, _ := private.GetKey(ctx, passedKey)
	switch string(passed) {
	case "true":
		return true
	case "false":
		return false
	default:
		return state.ValueBool()
	}
}

// clearPassed makes a refused Delete forget what its plan passed.
func clearPassed(ctx context.Context, private privateState, diags *diag.Diagnostics) {
	diags.Append(private.SetKey(ctx, passedKey, []byte("null"))...)
}

package tfutil

import (
	"context"
	"encoding/json"

	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/tfsdk"
	"github.com/hashicorp/terraform-plugin-framework/types"
	"github.com/hashicorp/terraform-plugin-go/tfprotov6"
	"github.com/hashicorp/terraform-plugin-go/tftypes"
)

// Some defaults apply only when a resource is created. The resource then keeps its values, also through a replacement.
//
// Terraform plans a replacement three times: as an update, as a create, and as a create again after the delete. The
// first plan passes the values to the second in the private state, and the second to Delete. The third plan gets no
// private state, so Delete leaves the values in the [Run].

// KeptDescription ends the description of an attribute whose default applies only to a new resource.
const KeptDescription = "An existing or imported resource keeps its value, also if you remove the attribute or use " +
	"`-replace`."

// keptKey is the private state key for [keptValues].
const keptKey = "kept"

// keptValues are the attributes that a resource keeps through a replacement.
type keptValues struct {
	// Object is the resource's key in [Run.Predecessor].
	Object     string                            `json:"object"`
	Attributes map[string]tfprotov6.DynamicValue `json:"attributes"`
	// IsReplaced is true once Terraform has planned the create of a replacement.
	IsReplaced bool `json:"replaced,omitempty"`
}

// Predecessor returns the state from which a plan takes the named attributes, if the configuration omits them. That is
// the resource's own state, or else those attributes of the resource that it replaces. exists is false for a new
// resource. A resource is also new if it is tainted, or replaces another object than the one that it creates.
//
// The parameter object identifies the resource's type and its object on the broker: the state's if there is a state,
// and otherwise the planned one. If it is unknown, the caller must leave the attributes unknown. Delete must call
// [Run.PassOn].
func (rt *Run) Predecessor(
	ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse, object types.String,
	attributes ...string,
) (predecessor tfsdk.State, exists bool) {
	predecessor = PriorState(ctx, req)
	if !predecessor.Raw.IsNull() {
		kept := keptValues{Object: object.ValueString(), Attributes: map[string]tfprotov6.DynamicValue{}}
		values := fieldsOf(predecessor.Raw)
		for _, name := range attributes {
			var err error
			kept.Attributes[name], err = tfprotov6.NewDynamicValue(tftypes.DynamicPseudoType, values[name])
			AddError(&resp.Diagnostics, "Could not save the plan", err)
		}

		kept.store(ctx, resp)
		return predecessor, true
	}

	kept, found := storedKeptValues(ctx, req.Private)
	isSameObject := found && kept.Object == object.ValueString()
	if isSameObject || found && object.IsUnknown() {
		kept.IsReplaced = true
		kept.store(ctx, resp)
	}
	if isSameObject {
		return kept.into(ctx, predecessor), true
	}

	if passed, found := rt.passedOn.Load(object.ValueString()); found {
		return passed.(keptValues).into(ctx, predecessor), true //nolint:forcetypeassert // PassOn stores no other type
	}
	return predecessor, false
}

// PassOn lets the create of a replacement find its [Run.Predecessor]. It does nothing for any other delete.
func (rt *Run) PassOn(ctx context.Context, req resource.DeleteRequest, resp *resource.DeleteResponse) {
	kept, found := storedKeptValues(ctx, req.Private)
	if !found || !kept.IsReplaced {
		return
	}

	rt.passedOn.Store(kept.Object, kept)
	// Terraform saves the private state of a delete that fails.
	resp.Diagnostics.Append(resp.Private.SetKey(ctx, keptKey, nil)...)
}

func storedKeptValues(ctx context.Context, private PrivateState) (kept keptValues, found bool) {
	text, _ := private.GetKey(ctx, keptKey)
	return kept, json.Unmarshal(text, &kept) == nil
}

func (k keptValues) store(ctx context.Context, resp *resource.ModifyPlanResponse) {
	text, _ := json.Marshal(k) // strings and bytes always encode
	resp.Diagnostics.Append(resp.Private.SetKey(ctx, keptKey, text)...)
}

// into returns a state with the kept attributes. All others are null.
func (k keptValues) into(ctx context.Context, state tfsdk.State) tfsdk.State {
	objectType, _ := state.Schema.Type().TerraformType(ctx).(tftypes.Object) // every schema is an object

	values := map[string]tftypes.Value{}
	for name, attributeType := range objectType.AttributeTypes {
		values[name] = tftypes.NewValue(attributeType, nil)
	}
	for name, encoded := range k.Attributes {
		values[name], _ = encoded.Unmarshal(tftypes.DynamicPseudoType) // the same plan has encoded it
	}

	state.Raw = tftypes.NewValue(objectType, values)
	return state
}

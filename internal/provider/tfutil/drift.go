package tfutil

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/tfsdk"
	"github.com/hashicorp/terraform-plugin-framework/types"
	"github.com/hashicorp/terraform-plugin-go/tfprotov6"
	"github.com/hashicorp/terraform-plugin-go/tftypes"
)

// A refresh writes the broker's value into each attribute that has drifted, because ignore_changes takes its values
// from the state. The last applied values stay in the private state, so that a plan can tell drift from an edit.

// appliedKey is the private state key for the last applied values of the drifted attributes.
const appliedKey = "applied"

// Drift has the broker's values of the configurable attributes that differ from their last applied values, by name.
type Drift map[string]attr.Value

// SaveRefresh ends a Read. The model has the last applied attributes, and the live values of the computed ones.
func SaveRefresh[Model any](ctx context.Context, model Model, drift Drift, resp *resource.ReadResponse) {
	diags := &resp.Diagnostics
	diags.Append(resp.State.Set(ctx, model)...)
	if resp.Private == nil || IsImporting(ctx, resp.Private) {
		return
	}
	var text []byte // removes the key
	if len(drift) > 0 {
		values, applied := fieldsOf(resp.State.Raw), map[string]tfprotov6.DynamicValue{}
		for name, live := range drift {
			var err error
			applied[name], err = tfprotov6.NewDynamicValue(tftypes.DynamicPseudoType, values[name])
			AddError(diags, "Could not save the state", err)
			diags.Append(resp.State.SetAttribute(ctx, path.Root(name), live)...)
		}
		text, _ = json.Marshal(applied) // bytes always encode
	}
	diags.Append(resp.Private.SetKey(ctx, appliedKey, text)...)
}

// Applied returns a state with the last applied values in place of its [Drift].
func Applied(ctx context.Context, state tfsdk.State, private PrivateState) tfsdk.State {
	return appliedExcept(ctx, state, private, tftypes.Value{})
}

// PriorState is [Applied] for a plan. It keeps a drifted value that the configuration has too, or ignores.
func PriorState(ctx context.Context, req resource.ModifyPlanRequest) tfsdk.State {
	return appliedExcept(ctx, req.State, req.Private, req.Config.Raw)
}

func appliedExcept(ctx context.Context, state tfsdk.State, private PrivateState, config tftypes.Value) tfsdk.State {
	var applied map[string]tfprotov6.DynamicValue
	if text, _ := private.GetKey(ctx, appliedKey); json.Unmarshal(text, &applied) != nil || state.Raw.IsNull() {
		return state
	}
	values, configured := fieldsOf(state.Raw), fieldsOf(config)
	objectType := state.Schema.Type().TerraformType(ctx)
	for name, encoded := range applied {
		if value, err := encoded.Unmarshal(tftypes.DynamicPseudoType); err == nil && !values[name].Equal(configured[name]) {
			values[name] = value
		}
	}
	if tftypes.ValidateValue(objectType, values) == nil { // another release may have other nested attributes
		state.Raw = tftypes.NewValue(objectType, values)
	}
	return state
}

// fieldsOf returns a copy of an object's attributes. A null object has none.
func fieldsOf(object tftypes.Value) (fields map[string]tftypes.Value) {
	_ = object.As(&fields)
	return maps.Clone(fields)
}

// WithField returns an object with one attribute changed. The other attributes of a null object are null.
func WithField(ctx context.Context, object types.Object, name string, value attr.Value) types.Object {
	fields, fieldTypes := object.Attributes(), object.AttributeTypes(ctx)
	for other, t := range fieldTypes {
		if fields[other] == nil {
			fields[other], _ = t.ValueFromTerraform(ctx, tftypes.NewValue(t.TerraformType(ctx), nil)) // null has any type
		}
	}
	fields[name] = value
	return types.ObjectValueMust(fieldTypes, fields)
}

// liveValuesKey is the private state key for the names of the attributes whose values came from the broker.
const liveValuesKey = "live_values"

// liveAttributes returns and records the attributes whose drift the configuration ignores or has adopted, in this plan
// or an earlier one. A provider cannot tell the two cases apart.
func liveAttributes(ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse) []string {
	if req.Config.Raw.IsNull() || req.State.Raw.IsNull() {
		return nil
	}
	earlier := Load[[]string](ctx, req.Private, liveValuesKey)
	config, state := fieldsOf(req.Config.Raw), fieldsOf(req.State.Raw)
	applied := fieldsOf(Applied(ctx, req.State, req.Private).Raw)
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(state)), func(name string) bool {
		return !config[name].Equal(state[name]) || state[name].Equal(applied[name]) && !slices.Contains(earlier, name)
	})
	StoreList(ctx, resp.Private, liveValuesKey, names, &resp.Diagnostics)
	return names
}

// ExplainLiveValues ends a ModifyPlan. If the configuration has taken a drifted value from the broker, it says so in
// each diagnostic that names the attribute. With ignore_changes, advice to edit that attribute would have no effect.
func ExplainLiveValues(ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse) {
	for _, name := range liveAttributes(ctx, req, resp) {
		mention := regexp.MustCompile(`\b` + name + `\b`)
		for i, d := range resp.Diagnostics {
			at, hasPath := d.(diag.DiagnosticWithPath)
			// A warning without a path may describe a setting, but does not ask for its edit.
			isAbout := hasPath && at.Path().Equal(path.Root(name)) ||
				(hasPath || d.Severity() == diag.SeverityError) && mention.MatchString(d.Detail())
			if !isAbout {
				continue
			}
			detail := fmt.Sprintf("%s\nThe value of %s comes from the broker. If ignore_changes has that attribute, change "+
				"the value on the broker, or remove the attribute from ignore_changes.", d.Detail(), name)
			resp.Diagnostics[i] = diag.NewWarningDiagnostic(d.Summary(), detail)
			if d.Severity() == diag.SeverityError {
				resp.Diagnostics[i] = diag.NewErrorDiagnostic(d.Summary(), detail)
			}
			if hasPath {
				resp.Diagnostics[i] = diag.WithPath(at.Path(), resp.Diagnostics[i])
			}
		}
	}
}

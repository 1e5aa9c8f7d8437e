package tfutil

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/terraform-plugin-framework-timeouts/resource/timeouts"
	"github.com/hashicorp/terraform-plugin-framework-validators/setvalidator"
	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema/booldefault"
	"github.com/hashicorp/terraform-plugin-framework/schema/validator"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/each"
)

// StringsOf converts a Terraform set to a slice of strings.
func StringsOf(ctx context.Context, set types.Set) []string {
	var out []string
	set.ElementsAs(ctx, &out, false)
	return out
}

// MapOf converts a Terraform map to a Go map. It returns nil if the map is null or unknown.
func MapOf(ctx context.Context, m types.Map) map[string]string {
	if m.IsNull() || m.IsUnknown() {
		return nil
	}
	out := map[string]string{}
	m.ElementsAs(ctx, &out, false)
	return out
}

// StringSet converts strings to a Terraform set.
func StringSet(values []string) types.Set {
	return types.SetValueMust(types.StringType, stringValues(values))
}

// OptionalSet is [StringSet], but null if there are no values.
func OptionalSet(values []string) types.Set {
	if len(values) == 0 {
		return types.SetNull(types.StringType)
	}
	return StringSet(values)
}

// StringList converts strings to a Terraform list, which is never null.
func StringList(values ...string) types.List {
	return types.ListValueMust(types.StringType, stringValues(values))
}

func stringValues(values []string) []attr.Value {
	return each.Map(values, func(v string) attr.Value { return types.StringValue(v) })
}

// DurationList converts durations to a Terraform list, which is never null.
func DurationList(delays ...time.Duration) types.List { return StringList(DurationTexts(delays)...) }

// DurationTexts formats durations as a configuration has them.
func DurationTexts(delays []time.Duration) []string {
	return each.Map(delays, topology.FormatDuration)
}

// StringMap converts a Go map to a Terraform map.
func StringMap(values map[string]string) types.Map {
	elements := make(map[string]attr.Value, len(values))
	for key, v := range values {
		elements[key] = types.StringValue(v)
	}
	return types.MapValueMust(types.StringType, elements)
}

// NestedMap converts a Go map of maps to a Terraform map of maps.
func NestedMap(values map[string]map[string]string) types.Map {
	elements := make(map[string]attr.Value, len(values))
	for key, v := range values {
		elements[key] = StringMap(v)
	}
	return types.MapValueMust(types.MapType{ElemType: types.StringType}, elements)
}

// OptionalText converts text to a Terraform string, which is null if text is empty.
func OptionalText(text string) types.String {
	if text == "" {
		return types.StringNull()
	}
	return types.StringValue(text)
}

// Durations parses a list of durations. known is false if the list or an element is not known yet.
func Durations(ctx context.Context, list types.List) (delays []time.Duration, known bool, err error) {
	if list.IsUnknown() {
		return nil, false, nil
	}
	var texts []types.String
	list.ElementsAs(ctx, &texts, false)
	for i, text := range texts {
		if text.IsUnknown() {
			return nil, false, nil
		}
		if text.IsNull() {
			return nil, true, fmt.Errorf("delay number %d is null: leave it out, or write it as 500ms, 5s, 2m, 1h30m or 1d", i+1)
		}
		delay, err := topology.ParseDuration(text.ValueString())
		if err != nil {
			return nil, true, err
		}
		delays = append(delays, delay)
	}
	return delays, true, nil
}

// WarningsAttribute returns the schema of the attribute that suppresses warnings by id.
func WarningsAttribute(ids ...string) schema.Attribute {
	return schema.SetAttribute{
		Optional: true, ElementType: types.StringType,
		Validators: []validator.Set{setvalidator.ValueStringsAre(warningName(ids))},
		MarkdownDescription: "The warnings to suppress in plans: `" + strings.Join(ids, "`, `") + "`. " +
			"The warning of a [hazard](../guides/drift.md) may give a longer name, which accepts only that cause.",
	}
}

// FlagAttribute returns the schema of a bool that defaults to false.
func FlagAttribute(description string) schema.Attribute {
	return schema.BoolAttribute{
		Optional: true, Computed: true, Default: booldefault.StaticBool(false), MarkdownDescription: description,
	}
}

// DurationAttribute returns the schema of an optional duration.
func DurationAttribute(description string) schema.Attribute {
	return schema.StringAttribute{Optional: true, Validators: DurationValidators(), MarkdownDescription: description}
}

// ChoiceAttribute returns the schema of an optional string that has one of these values.
func ChoiceAttribute[T ~string](values []T, description string) schema.Attribute {
	return schema.StringAttribute{Optional: true, Validators: OneOf(values), MarkdownDescription: description}
}

// TimeoutsAttribute returns the framework's timeouts attribute with a description and this provider's duration syntax.
// Read its values with [Timeout].
func TimeoutsAttribute(ctx context.Context, opts timeouts.Opts) schema.Attribute {
	nested := timeouts.Attributes(ctx, opts).(schema.SingleNestedAttribute)
	nested.MarkdownDescription = "How long operations may take, as durations such as `30m`."
	for name, attribute := range nested.Attributes {
		operation := attribute.(schema.StringAttribute)
		operation.Validators = []validator.String{positiveTimeout}
		nested.Attributes[name] = operation
	}
	return nested
}

var positiveTimeout = textValidator{"longer than zero", "Invalid duration", func(text string) error {
	d, err := topology.ParseGoDuration(text)
	if err == nil && d <= 0 {
		return fmt.Errorf("a timeout of %s is too short: use a positive duration, or omit it for the default", text)
	}
	return err
}}

// Timeout returns the configured timeout of "create", "update" or "delete", or fallback if there is none.
func Timeout(configured timeouts.Value, operation string, fallback time.Duration) time.Duration {
	text, _ := configured.Attributes()[operation].(types.String)
	if d, err := topology.ParseGoDuration(text.ValueString()); err == nil { // positiveTimeout has refused invalid text
		return d
	}
	return fallback
}

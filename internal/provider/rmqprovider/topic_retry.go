package rmqprovider

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/types"
	"github.com/hashicorp/terraform-plugin-framework/types/basetypes"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

var retrySchema = tfutil.RetrySchema{
	Description: "The retry policy that consumers apply. Changing it changes the manifest. The queue changes only if " +
		"its delivery limit is derived from `max_retries`, or with the strategy `broker_delayed`.",
	DelaysDescription: "The delays, shortest first; the last one repeats. Conflicts with `hold_queues`, " +
		"which supplies the delays.",
	MaxRetriesDescription: fmt.Sprintf("The number of retries after the first attempt, before a message is "+
		"dead-lettered. Defaults to `%d`. On a classic queue or a sequenced topic, all in-place retries of a message "+
		"must together fit into three quarters of the consumer timeout.", topology.DefaultMaxRetries),
	GiveUpAfterDescription: "The age after which a message is no longer retried, even if it has " +
		"retries left. It does not apply to a message of unknown age. No limit by default.",
	JitterDescription: fmt.Sprintf("The factor by which in-place delays vary up or down, from 0 to below 1. "+
		"Defaults to `%v`.", topology.DefaultJitter),
	ShowsDefaults: true,
	Own: map[string]schema.Attribute{
		"strategy": schema.StringAttribute{
			Optional: true, Computed: true, Validators: tfutil.OneOf(topology.Strategies()),
			MarkdownDescription: "Where a retry waits: `in_place` (in the consumer; the default), " +
				"`broker_delayed` (in the work queue; RabbitMQ " + rmqtopology.BrokerDelayedSince + " or later), " +
				"`republish` (in a hold queue), `hybrid` (in a hold queue from `hold_from`, otherwise in place) " +
				"or, under `custom`, " +
				"`dead_letter_loop` (sent to one hold queue). Changing to or from `broker_delayed` recreates the queue, " +
				"unless `settings_via = \"policy\"`. " +
				"See [Retry strategies](../guides/strategies.md) for the permissions and limits of each.",
		},
		"delay_min": tfutil.DurationAttribute("The delay step for `broker_delayed`, instead of `delays`: a message " +
			"waits `delay_min` times its retry count, up to `delay_max`. Changing it recreates the queue, unless " +
			"`settings_via = \"policy\"`."),
		"delay_max": tfutil.DurationAttribute("The longest delay for `broker_delayed`. Changing it recreates the " +
			"queue, unless `settings_via = \"policy\"`."),
		"last_delay_repeats": schema.BoolAttribute{
			Optional: true,
			MarkdownDescription: "Under `rabbitkit`, allow fewer delays than retries; " +
				"Go consumers then reuse the last hold queue. " +
				"RabbitKit itself does not, so the plan warns unless you repeat the delay in the ladder. " +
				"Defaults to `false`.",
		},
		"hold_from": schema.StringAttribute{
			Optional: true, Computed: true, Validators: tfutil.DurationValidators(),
			MarkdownDescription: "The shortest delay for which the `hybrid` strategy uses a hold queue. " +
				"Defaults to `" + topology.FormatDuration(topology.DefaultHoldFrom) + "`.",
		},
	},
}

var retryAttrTypes = retrySchema.Types()

type retryModel struct {
	tfutil.RetryModel
	Strategy         types.String `tfsdk:"strategy"`
	DelayMin         types.String `tfsdk:"delay_min"`
	DelayMax         types.String `tfsdk:"delay_max"`
	LastDelayRepeats types.Bool   `tfsdk:"last_delay_repeats"`
	HoldFrom         types.String `tfsdk:"hold_from"`
}

// retry returns the retry attribute. Its values are null if the attribute is null or unknown.
func (m *topicModel) retry(ctx context.Context) retryModel {
	var r retryModel
	r.Delays = types.ListNull(types.StringType)
	if !m.Retry.IsNull() && !m.Retry.IsUnknown() {
		m.Retry.As(ctx, &r, basetypes.ObjectAsOptions{}) // the model has the type's attributes
	}
	return r
}

// retryWithUnknowns keeps the configured parts of the retry attribute and sets the computed parts to unknown.
func (m *topicModel) retryWithUnknowns(ctx context.Context) types.Object {
	if m.Retry.IsNull() || m.Retry.IsUnknown() {
		return types.ObjectUnknown(retryAttrTypes)
	}

	attributes := retrySchema.Attribute().Attributes
	fields := m.Retry.Attributes()
	for name, value := range fields {
		if value.IsNull() && attributes[name].IsComputed() {
			fields[name] = tfutil.UnknownOf(ctx, retryAttrTypes[name])
		}
	}
	return types.ObjectValueMust(retryAttrTypes, fields)
}

// retryWithDefaults returns the configured retry attribute, with its unset values taken from the manifest.
func (m *topicModel) retryWithDefaults(
	ctx context.Context, manifestRetry topology.ManifestRetry, diags *diag.Diagnostics,
) types.Object {
	r := m.retry(ctx)
	r.Strategy = types.StringValue(string(manifestRetry.Strategy))
	r.MaxRetries = types.Int64Value(int64(manifestRetry.MaxRetries))
	r.Jitter = types.Float64Value(manifestRetry.Jitter)
	if r.Delays.IsNull() || r.Delays.IsUnknown() {
		delays := make([]attr.Value, len(manifestRetry.Delays))
		for i, delay := range manifestRetry.Delays {
			delays[i] = types.StringValue(delay.String())
		}
		r.Delays = types.ListValueMust(types.StringType, delays)
	}
	if r.HoldFrom.IsNull() || r.HoldFrom.IsUnknown() {
		r.HoldFrom = types.StringNull()
		if manifestRetry.HoldFrom > 0 {
			r.HoldFrom = types.StringValue(manifestRetry.HoldFrom.String())
		}
	}
	object, d := types.ObjectValueFrom(ctx, retryAttrTypes, r)
	diags.Append(d...)
	return object
}

// dependsOnUnknownRetry reports whether the queue's arguments follow from a part of retry that is not known.
func (m *topicModel) dependsOnUnknownRetry(ctx context.Context) bool {
	r := m.retry(ctx)
	return m.Retry.IsUnknown() || !tfutil.AllKnown([]attr.Value{r.Strategy, r.DelayMin, r.DelayMax}) ||
		r.MaxRetries.IsUnknown() && m.DeliveryLimit.IsNull()
}

// retryPolicy reads the retry attribute, with the provider's defaults for unset attributes.
func (m *topicModel) retryPolicy(
	ctx context.Context, holdDelays []time.Duration, diags *diag.Diagnostics,
) topology.RetryPolicy {
	r := m.retry(ctx)
	duration := func(name string, text types.String) time.Duration {
		return retryDuration(path.Root("retry").AtName(name), text, "", diags)
	}
	holdFrom := duration("hold_from", r.HoldFrom)

	policy := tfutil.RetrySettings(m.Retry, retryDuration, diags)
	policy.Strategy = topology.Strategy(r.Strategy.ValueString())
	policy.LastDelayRepeats = r.LastDelayRepeats.ValueBool()
	policy.HoldFrom = holdFrom
	policy.DelayMin = duration("delay_min", r.DelayMin)
	policy.DelayMax = duration("delay_max", r.DelayMax)

	policy.Delays = holdDelays
	if len(holdDelays) == 0 && !r.Delays.IsNull() {
		policy.Delays = tfutil.RetryDelays(ctx, m.Retry, diags)
	}
	return policy
}

// zeroAdvice has the end of the error for a duration of 0s.
var zeroAdvice = map[string]string{
	"retry.hold_from": fmt.Sprintf(": omit it for the default. To always or never use hold queues, "+
		"use the strategy %q or %q", topology.Republish, topology.InPlace),
	"retry.give_up_after": ", which would never retry: set retry.max_retries = 0 for that, or omit it for no age limit",
	"retry.delay_min":     ", which disables the delay: use a positive duration",
	"retry.delay_max":     ", which disables the delay: use retry.delay_min or more",
}

// retryDuration is [tfutil.DurationOf], with its own errors for the attributes in zeroAdvice.
func retryDuration(at path.Path, text types.String, zeroReason string, diags *diag.Diagnostics) time.Duration {
	advice, hasAdvice := zeroAdvice[at.String()]
	if !hasAdvice || text.IsNull() {
		return tfutil.DurationOf(at, text, zeroReason, diags)
	}

	duration, err := topology.ParseDuration(text.ValueString())
	if err == nil && duration == 0 {
		err = topology.Attribute(fmt.Sprint(at)).Errorf("is 0s%s", advice)
	}
	if err != nil {
		diags.AddAttributeError(at, "Invalid retry policy", topology.Sentence(err))
	}
	return duration
}

// retryObject returns a retry attribute with a strategy and a retry limit. The strategy "" means the default.
func retryObject(strategy topology.Strategy, maxRetries int) types.Object {
	ctx := context.Background()

	retry := types.ObjectNull(retryAttrTypes)
	retry = tfutil.WithField(ctx, retry, "strategy", tfutil.OptionalText(string(strategy)))
	return tfutil.WithField(ctx, retry, "max_retries", types.Int64Value(int64(maxRetries)))
}

package tfutil

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/hashicorp/terraform-plugin-framework-validators/int64validator"
	"github.com/hashicorp/terraform-plugin-framework-validators/listvalidator"
	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/schema/validator"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// RetryModel has the attributes of retry that every broker has. A broker's own model embeds it.
type RetryModel struct {
	MaxRetries  types.Int64   `tfsdk:"max_retries"`
	Delays      types.List    `tfsdk:"delays"`
	GiveUpAfter types.String  `tfsdk:"give_up_after"`
	Jitter      types.Float64 `tfsdk:"jitter"`
}

// RetrySchema has what differs between the brokers in a topic's retry attribute.
type RetrySchema struct {
	Description       string
	DelaysDescription string

	// These replace the common descriptions, unless they are empty.
	MaxRetriesDescription  string
	GiveUpAfterDescription string
	JitterDescription      string

	// ShowsDefaults makes retry and its attributes with a default computed, so that a plan shows their values.
	ShowsDefaults bool
	// Own has the attributes that the broker adds.
	Own map[string]schema.Attribute
}

// Attribute returns the schema of retry.
func (s RetrySchema) Attribute() schema.SingleNestedAttribute {
	attributes := map[string]schema.Attribute{
		"max_retries": schema.Int64Attribute{
			Optional:   true,
			Computed:   s.ShowsDefaults,
			Validators: []validator.Int64{int64validator.AtLeast(0)},
			MarkdownDescription: cmp.Or(s.MaxRetriesDescription, fmt.Sprintf("The maximum number of retries. A message "+
				"that always fails is handled `max_retries` + 1 times, then dead-lettered. Defaults to `%d`.",
				topology.DefaultMaxRetries)),
		},
		"delays": schema.ListAttribute{
			Optional:    true,
			Computed:    s.ShowsDefaults,
			ElementType: types.StringType,
			Validators:  []validator.List{listvalidator.ValueStringsAre(Duration)},
			MarkdownDescription: fmt.Sprintf("%s Defaults to `%s`.",
				s.DelaysDescription, DurationList(topology.DefaultDelays()...)),
		},
		"give_up_after": DurationAttribute(cmp.Or(s.GiveUpAfterDescription,
			"The age at which a message is no longer retried, even if it has retries left. Defaults to no limit.")),
		"jitter": schema.Float64Attribute{
			Optional: true,
			Computed: s.ShowsDefaults,
			MarkdownDescription: cmp.Or(s.JitterDescription, fmt.Sprintf("The fraction by which each delay randomly "+
				"varies up or down, from 0 to below 1. Defaults to `%v`.", topology.DefaultJitter)),
		},
	}
	maps.Copy(attributes, s.Own)

	return schema.SingleNestedAttribute{
		Optional:            true,
		Computed:            s.ShowsDefaults,
		MarkdownDescription: s.Description,
		Attributes:          attributes,
	}
}

// Types returns the types of retry's attributes.
func (s RetrySchema) Types() map[string]attr.Type {
	attrTypes := map[string]attr.Type{}
	for name, attribute := range s.Attribute().Attributes {
		attrTypes[name] = attribute.GetType()
	}
	return attrTypes
}

// RetryAttribute returns the schema of retry for a broker that adds nothing to it.
func RetryAttribute(description, delaysDescription string) schema.SingleNestedAttribute {
	return RetrySchema{Description: description, DelaysDescription: delaysDescription}.Attribute()
}

// RetryTypes are the types of [RetryAttribute].
var RetryTypes = RetrySchema{}.Types()

// DurationReader is [DurationOf], or a broker's variant with its own errors.
type DurationReader func(at path.Path, text types.String, zeroReason string, diags *diag.Diagnostics) time.Duration

// RetrySettings reads the attributes of [RetryModel], with defaults for omitted ones. It leaves out the delays, which
// may come from a ladder.
func RetrySettings(retry types.Object, durationOf DurationReader, diags *diag.Diagnostics) topology.RetryPolicy {
	policy := topology.RetryPolicy{MaxRetries: topology.DefaultMaxRetries, Jitter: topology.DefaultJitter}
	fields := retry.Attributes()

	if maxRetries, _ := fields["max_retries"].(types.Int64); !maxRetries.IsNull() {
		policy.MaxRetries = int(maxRetries.ValueInt64())
	}
	if jitter, _ := fields["jitter"].(types.Float64); !jitter.IsNull() {
		policy.Jitter = jitter.ValueFloat64()
	}

	giveUpAfter, _ := fields["give_up_after"].(types.String)
	policy.GiveUpAfter = durationOf(path.Root("retry").AtName("give_up_after"), giveUpAfter,
		"no message would ever be retried: use retry.max_retries = 0 for that", diags)

	return policy
}

// RetryDelays reads retry.delays. It returns nil if they are omitted.
func RetryDelays(ctx context.Context, retry types.Object, diags *diag.Diagnostics) []time.Duration {
	list, _ := retry.Attributes()["delays"].(types.List)
	if list.IsNull() {
		return nil
	}

	delays, _, err := Durations(ctx, list)
	if err != nil {
		diags.AddAttributeError(path.Root("retry").AtName("delays"), "Invalid retry policy", topology.Sentence(err))
	}
	return delays
}

// RetryPolicy reads a fully known [RetryAttribute] value, and uses defaults for omitted fields. The delays of a ladder
// come before the default delays. It ignores the fields that a broker has added.
func RetryPolicy(
	ctx context.Context, retry types.Object, diags *diag.Diagnostics, ladder ...time.Duration,
) topology.RetryPolicy {
	policy := RetrySettings(retry, DurationOf, diags)

	policy.Delays = RetryDelays(ctx, retry, diags)
	if len(policy.Delays) == 0 {
		policy.Delays = ladder
	}
	return policy.WithDefaultDelays()
}

// RetryValue returns the [RetryAttribute] value of an imported topic.
func RetryValue(maxRetries types.Int64, delays []time.Duration) types.Object {
	ctx := context.Background()

	retry := WithField(ctx, types.ObjectNull(RetryTypes), "max_retries", maxRetries)
	if len(delays) > 0 {
		retry = WithField(ctx, retry, "delays", DurationList(delays...))
	}
	return retry
}

// DurationOf parses a duration attribute. It returns 0 if text is null or unknown. If zeroReason is not empty, "0s" is
// an error, and zeroReason explains why.
func DurationOf(attrPath path.Path, text types.String, zeroReason string, diags *diag.Diagnostics) time.Duration {
	if text.IsNull() || text.IsUnknown() {
		return 0
	}
	d, err := topology.ParseDuration(text.ValueString())
	if err == nil && d == 0 && zeroReason != "" {
		err = topology.Attribute(attrPath.String()).Errorf("is 0s: %s; leave it out for the default", zeroReason)
	}
	if err != nil {
		diags.AddAttributeError(attrPath, "Invalid duration", topology.Sentence(err))
	}
	return d
}

// UnusedLadder warns if a topic gets hold queues, and its configured retry attribute has no strategy.
func UnusedLadder(topic types.String, retry types.Object, before, after types.List) []topology.Finding {
	strategy, _ := retry.Attributes()["strategy"].(types.String)
	getsLadder := len(before.Elements()) == 0 && len(after.Elements()) > 0

	return topology.Finding{
		Severity: topology.SeverityWarning, Title: "No retry waits in a hold queue", Attribute: "hold_queues",
		Effect: fmt.Sprintf("Topic %s has hold_queues and no retry.strategy, so its retries wait in the consumer. To use "+
			"the hold queues, set retry.strategy = %q. That needs redeliver's consumer, because the broker moves no retry "+
			"to them. If they are for other clients or delayed publishing, set %q.",
			topic, topology.Republish, topology.InPlace),
	}.When(getsLadder && !retry.IsUnknown() && strategy.IsNull())
}

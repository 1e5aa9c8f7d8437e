package sqs

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/hashicorp/terraform-plugin-framework-timeouts/resource/timeouts"
	"github.com/hashicorp/terraform-plugin-framework-validators/int64validator"
	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema/booldefault"
	"github.com/hashicorp/terraform-plugin-framework/schema/validator"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	sqstopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/sqs"
)

// partModel are the attributes that every queue of a topic on SQS has: the topic's own, its dead-letter queue and its
// parked queue. What is configured stays as it is configured; what SQS has is in ARN, URL, Attributes and TagsAll.
type partModel struct {
	ID                        types.String   `tfsdk:"id"`
	Convention                types.String   `tfsdk:"convention"`
	ConsumerGroup             types.String   `tfsdk:"consumer_group"`
	FIFO                      types.Bool     `tfsdk:"fifo"`
	VisibilityTimeout         types.String   `tfsdk:"visibility_timeout"`
	Retention                 types.String   `tfsdk:"retention"`
	Delay                     types.String   `tfsdk:"delay"`
	ReceiveWait               types.String   `tfsdk:"receive_wait"`
	MaxMessageSize            types.Int64    `tfsdk:"max_message_size"`
	Encryption                types.String   `tfsdk:"encryption"`
	KMSKey                    types.String   `tfsdk:"kms_key"`
	KMSDataKeyReuse           types.String   `tfsdk:"kms_data_key_reuse"`
	ContentBasedDeduplication types.Bool     `tfsdk:"content_based_deduplication"`
	DeduplicationScope        types.String   `tfsdk:"deduplication_scope"`
	ThroughputLimit           types.String   `tfsdk:"throughput_limit"`
	AccessPolicy              types.String   `tfsdk:"policy"`
	Tags                      types.Map      `tfsdk:"tags"`
	TagsAll                   types.Map      `tfsdk:"tags_all"`
	DeleteNonEmpty            types.Bool     `tfsdk:"delete_non_empty"`
	AdoptExisting             types.Bool     `tfsdk:"adopt_existing"`
	ARN                       types.String   `tfsdk:"arn"`
	URL                       types.String   `tfsdk:"url"`
	Attributes                types.Map      `tfsdk:"attributes"`
	Timeouts                  timeouts.Value `tfsdk:"timeouts"`
}

// sqsTimeout bounds every operation on a queue unless timeouts says otherwise. SQS takes up to a minute to show a write, and a
// minute until a deleted queue's name can be used again.
const sqsTimeout = 5 * time.Minute

// sqsPartAttributes adds the attributes of [sqsPartModel] to a resource's own. object says what the resource makes, and
// retention what it keeps messages for by default, for the documentation.
func sqsPartAttributes(ctx context.Context, object, params string, retention time.Duration, own map[string]schema.Attribute) map[string]schema.Attribute {
	length := func(what string, otherwise time.Duration) schema.Attribute {
		text := what
		if otherwise > 0 {
			text += " Defaults to `" + topology.FormatDuration(otherwise) + "`."
		}
		return schema.StringAttribute{Optional: true, Validators: tfutil.DurationText(), MarkdownDescription: text}
	}
	retentionDefault := "`" + topology.FormatDuration(retention) + "`"
	if retention != sqstopology.DefaultRetention {
		retentionDefault += ", or under the `custom` convention to `" + topology.FormatDuration(sqstopology.DefaultRetention) + "`"
	}
	attributes := map[string]schema.Attribute{
		"id": schema.StringAttribute{
			Computed:            true,
			MarkdownDescription: "The import id: the queue's ARN, with `?" + params + "` if needed. Import also accepts the queue's name or URL.",
		},
		"convention": schema.StringAttribute{
			Optional: true, Computed: true, Validators: tfutil.OneOf(topology.ConventionsAndCustom()),
			MarkdownDescription: "The naming convention: `redeliver`, `shove`, or `custom`, " +
				"which implies no names or attributes; the others use dots, which SQS does not allow. " +
				"Defaults to the provider's. Changing it replaces the resource, except to or from `custom`.",
		},
		"consumer_group": schema.StringAttribute{
			Optional: true, Computed: true,
			MarkdownDescription: "The consumer group, which the `shove` convention inserts after the topic's name in " +
				"derived names; other conventions have none. Defaults to the provider's. Changing it replaces the resource.",
		},
		"fifo": schema.BoolAttribute{
			Optional: true, Computed: true, Default: booldefault.StaticBool(false),
			MarkdownDescription: "Whether this is a FIFO queue, which keeps each message group in order and has the " +
				"suffix `.fifo`. Defaults to `false`, and must be the same for all queues of a topic. Changing it replaces the resource.",
		},
		"visibility_timeout": length("How long a received message stays invisible, "+
			"unless its consumer sets another timeout. The Go consumer extends it while a handler runs.", sqstopology.DefaultVisibilityTimeout),
		"retention": length("How long SQS keeps a message before silently deleting it, from `"+
			topology.FormatDuration(sqstopology.MinRetention)+"` to `"+topology.FormatDuration(sqstopology.MaxRetention)+
			"`. The time counts from the first send, even after a standard queue moves the message to its dead-letter "+
			"queue. Defaults to "+retentionDefault+".", 0),
		"delay": length("The delivery delay for new messages, at most `"+topology.FormatDuration(sqstopology.MaxQueueDelay)+
			"`. Defaults to none.", 0),
		"receive_wait": length("The long polling wait time for receives that do not set their own, at most `"+
			topology.FormatDuration(sqstopology.MaxReceiveWait)+"`. The Go consumer sets its own. Defaults to none (short polling).", 0),
		"max_message_size": schema.Int64Attribute{
			Optional: true, Validators: []validator.Int64{int64validator.Between(sqstopology.MinMessageSize, sqstopology.MaxMessageSize)},
			MarkdownDescription: fmt.Sprintf("The maximum message size in bytes, from `%d` to `%d`. "+
				"Defaults to AWS's default: `%d`, or `%d` in some regions and on older queues. Neither default counts as drift.",
				sqstopology.MinMessageSize, sqstopology.MaxMessageSize, sqstopology.MaxMessageSize, sqstopology.OldMaxMessageSize),
		},
		"encryption": schema.StringAttribute{
			Optional: true, Validators: tfutil.OneOf(sqstopology.SSEModes()),
			MarkdownDescription: "Server-side encryption: `sqs` (SQS-managed keys), `kms` (with `kms_key`) or `none`. " +
				"Defaults to `kms` if `kms_key` is set, and to `sqs` otherwise.",
		},
		"kms_key": schema.StringAttribute{
			Optional: true, MarkdownDescription: "The id, ARN or alias (`alias/NAME`) of the key for `kms` encryption. " +
				"Consumers and publishers need permissions on it, which `build_iam_policy` includes.",
		},
		"kms_data_key_reuse": length("How long SQS reuses a data key before it calls KMS again, at most `"+
			topology.FormatDuration(sqstopology.MaxKMSReuse)+"`.", sqstopology.DefaultKMSReuse),
		"content_based_deduplication": schema.BoolAttribute{
			Optional: true, MarkdownDescription: "Whether a FIFO queue uses a hash of the message body as the " +
				"deduplication id. Defaults to `false`.",
		},
		"deduplication_scope": schema.StringAttribute{
			Optional: true, Validators: tfutil.OneOf(sqstopology.DeduplicationScopes()), MarkdownDescription: "The deduplication scope of a FIFO queue: " +
				"`queue` (the default) or `messageGroup`.",
		},
		"throughput_limit": schema.StringAttribute{
			Optional: true, Validators: tfutil.OneOf(sqstopology.ThroughputLimits()),
			MarkdownDescription: "The scope of a FIFO queue's throughput quota: `perQueue` (the default) or " +
				"`perMessageGroupId`, which requires `deduplication_scope = \"messageGroup\"`.",
		},
		"policy": schema.StringAttribute{
			Optional: true, MarkdownDescription: "The queue's access policy in JSON, for senders such as SNS or S3; " +
				"equivalent policies are not drift. Removing this attribute removes the policy from the queue. " +
				"If it is not set, a policy attached by something else, such as `aws_sqs_queue_policy`, is left alone.",
		},
		"tags": schema.MapAttribute{
			Optional: true, ElementType: types.StringType, MarkdownDescription: "The queue's tags. They override the provider's `sqs.default_tags`.",
		},
		"tags_all": schema.MapAttribute{
			Computed: true, ElementType: types.StringType, MarkdownDescription: "All of the queue's tags, " +
				"including the provider's `sqs.default_tags`. Drift is repaired in place.",
		},
		"delete_non_empty": schema.BoolAttribute{
			Optional: true, Computed: true, Default: booldefault.StaticBool(false),
			MarkdownDescription: "Allows deleting or replacing " + object + ", or lowering its `retention`, " +
				"even if it has messages or another queue redrives to it; those messages are lost. " +
				"Defaults to `false`. To destroy the queue, first set this in a separate apply.",
		},
		"adopt_existing": schema.BoolAttribute{
			Optional: true, Computed: true, Default: booldefault.StaticBool(false),
			MarkdownDescription: "On create, adopts " + object + " if it already exists and updates its attributes, " +
				"instead of failing. Defaults to `false`.",
		},
		"arn": schema.StringAttribute{Computed: true, MarkdownDescription: "The queue's ARN."},
		"url": schema.StringAttribute{Computed: true, MarkdownDescription: "The queue's URL."},
		"attributes": schema.MapAttribute{
			Computed: true, ElementType: types.StringType,
			MarkdownDescription: "The queue's managed attributes under their SQS names: the live values in the state, " +
				"and the configured values in a plan. Drift is repaired in place.",
		},
		"timeouts": sqsTimeouts(ctx),
	}
	maps.Copy(attributes, own)
	return attributes
}

func sqsTimeouts(ctx context.Context) schema.Attribute {
	otherwise := " Defaults to `" + topology.FormatDuration(sqsTimeout) + "`."
	return tfutil.TimeoutsAttribute(ctx, timeouts.Opts{
		Create: true, CreateDescription: "How long a create may take until SQS shows the queue. " +
			"This includes the minute in which a deleted queue's name cannot be reused." + otherwise,
		Update: true, UpdateDescription: "How long an update may take until SQS shows the change." + otherwise,
		Delete: true, DeleteDescription: "How long a delete may take, from counting the queue's messages until SQS no " +
			"longer shows the queue." + otherwise,
	})
}

// nullSQSPart is a model in which nothing is set, in the types that the framework wants.
func nullSQSPart() partModel {
	return partModel{
		FIFO: types.BoolValue(false), DeleteNonEmpty: types.BoolValue(false), AdoptExisting: types.BoolValue(false),
		Tags: types.MapNull(types.StringType), TagsAll: types.MapNull(types.StringType), Attributes: types.MapNull(types.StringType),
		Timeouts: timeouts.Value{Object: types.ObjectNull(map[string]attr.Type{"create": types.StringType, "update": types.StringType, "delete": types.StringType})},
	}
}

// resolve fills in what the configuration leaves to the provider's defaults. known is false while any of it is not known.
func (m *partModel) resolve(rt *runtime, state *partModel) (known bool) {
	before := &partModel{Convention: types.StringUnknown(), ConsumerGroup: types.StringUnknown()}
	if state != nil {
		before = state
	}
	m.Convention, m.ConsumerGroup = rt.Names(m.Convention, m.ConsumerGroup, before.Convention, before.ConsumerGroup)
	return !m.Convention.IsUnknown() && !m.ConsumerGroup.IsUnknown() && !m.FIFO.IsUnknown()
}

// settle is resolve once everything can be known: what the plan knew is kept.
func (m *partModel) settle(rt *runtime) (known bool) {
	for _, attribute := range []*types.String{&m.Convention, &m.ConsumerGroup} {
		if attribute.IsUnknown() {
			*attribute = types.StringNull()
		}
	}
	return m.resolve(rt, nil)
}

// identityOf is the identity that state or a finished plan holds, but for where it is.
func (m *partModel) identityOf(topic types.String) sqstopology.Identity {
	return sqstopology.Identity{
		Topic: topic.ValueString(), Convention: topology.Convention(m.Convention.ValueString()), ConsumerGroup: m.ConsumerGroup.ValueString(), FIFO: m.FIFO.ValueBool(),
	}
}

// custom reports whether the queue follows no convention.
func (m *partModel) custom() bool { return m.Convention.ValueString() == string(topology.Custom) }

// params are the import id's parameters that tell the identity from the default.
func (m *partModel) params() map[string]string {
	return tfutil.NamesParams(m.Convention, m.ConsumerGroup)
}

// settings reads the configured settings of the queue, its tags among them. known is false while any of them is not known,
// but for its access policy and its tags, on which nothing else depends: they are left out then.
func (m *partModel) settings(ctx context.Context, diags *diag.Diagnostics) (q sqstopology.QueueSettings, known bool) {
	for _, value := range []attr.Value{
		m.VisibilityTimeout, m.Retention, m.Delay, m.ReceiveWait, m.MaxMessageSize, m.Encryption, m.KMSKey, m.KMSDataKeyReuse,
		m.ContentBasedDeduplication, m.DeduplicationScope, m.ThroughputLimit,
	} {
		if value.IsUnknown() {
			return q, false
		}
	}
	noZero := "every message would be received again at once"
	if m.custom() || m.Convention.IsUnknown() {
		noZero = ""
	}
	visibility := tfutil.DurationOf(path.Root("visibility_timeout"), m.VisibilityTimeout, noZero, diags)
	return sqstopology.QueueSettings{
		VisibilityTimeout: visibility, ZeroVisibility: visibility == 0 && !m.VisibilityTimeout.IsNull(),
		Retention:      tfutil.DurationOf(path.Root("retention"), m.Retention, "SQS keeps messages for at least a minute", diags),
		Delay:          tfutil.DurationOf(path.Root("delay"), m.Delay, "", diags),
		ReceiveWait:    tfutil.DurationOf(path.Root("receive_wait"), m.ReceiveWait, "", diags),
		MaxMessageSize: int(m.MaxMessageSize.ValueInt64()),
		SSE:            m.Encryption.ValueString(), KMSKey: m.KMSKey.ValueString(),
		KMSDataKeyReuse:           tfutil.DurationOf(path.Root("kms_data_key_reuse"), m.KMSDataKeyReuse, "SQS reuses a data key for at least a minute", diags),
		ContentBasedDeduplication: m.ContentBasedDeduplication.ValueBool(),
		DeduplicationScope:        m.DeduplicationScope.ValueString(), ThroughputLimit: m.ThroughputLimit.ValueString(),
		Policy: m.AccessPolicy.ValueString(), Tags: tfutil.MapOf(ctx, m.TagsAll),
	}, true
}

// recogniseSettings fills in the settings of a queue that is being imported: those that are not what they are by default.
func (m *partModel) recogniseSettings(q sqstopology.QueueSettings) {
	length := func(d time.Duration) types.String {
		if d == 0 {
			return types.StringNull()
		}
		return types.StringValue(topology.FormatDuration(d))
	}
	m.VisibilityTimeout, m.Retention, m.Delay = length(q.VisibilityTimeout), length(q.Retention), length(q.Delay)
	if q.ZeroVisibility {
		m.VisibilityTimeout = types.StringValue(topology.FormatDuration(0))
	}
	m.ReceiveWait, m.KMSDataKeyReuse = length(q.ReceiveWait), length(q.KMSDataKeyReuse)
	if q.MaxMessageSize != 0 {
		m.MaxMessageSize = types.Int64Value(int64(q.MaxMessageSize))
	}
	m.Encryption, m.KMSKey, m.AccessPolicy = tfutil.OptionalText(q.SSE), tfutil.OptionalText(q.KMSKey), tfutil.OptionalText(q.Policy)
	if q.ContentBasedDeduplication {
		m.ContentBasedDeduplication = types.BoolValue(true)
	}
	m.DeduplicationScope, m.ThroughputLimit = tfutil.OptionalText(q.DeduplicationScope), tfutil.OptionalText(q.ThroughputLimit)
}

// recogniseTags fills in the tags of a queue that is being imported: those that no default tag explains.
func (m *partModel) recogniseTags(rt *runtime, live map[string]string) {
	own := maps.Clone(live)
	for key, value := range rt.defaultTags.Elements() {
		if text, ok := value.(types.String); ok && own[key] == text.ValueString() {
			delete(own, key)
		}
	}
	if len(own) > 0 {
		m.Tags = tfutil.StringMap(own)
	}
}

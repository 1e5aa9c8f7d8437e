package sqsprovider

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/hashicorp/terraform-plugin-framework-timeouts/resource/timeouts"
	"github.com/hashicorp/terraform-plugin-framework-validators/int64validator"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/schema/validator"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// defaultTimeout bounds an operation on a queue. SQS takes up to a minute to show a write, and a minute to free the
// name of a deleted queue.
const defaultTimeout = 5 * time.Minute

// renameNote ends the description of an attribute that the queue's name depends on.
const renameNote = "Changing it creates a queue and retires the old one."

// describeRetention returns the description of retention, up to its default.
func describeRetention() string {
	return "How long after its first send SQS silently deletes a message, from `" +
		topology.FormatDuration(sqstopology.MinRetention) + "` to `" + topology.FormatDuration(sqstopology.MaxRetention) +
		"`, even if a standard queue has moved it to its dead-letter queue. "
}

// queueAttributes adds the attributes of [queueModel], except retention, to resourceAttributes. Two parameters go into
// the documentation: object (a phrase such as "the work queue") and params (the query of the import id).
func queueAttributes(
	ctx context.Context, object, params string, resourceAttributes map[string]schema.Attribute,
) map[string]schema.Attribute {
	durationAttribute := func(description string, defaultValue time.Duration) schema.Attribute {
		return tfutil.DurationAttribute(description + " Defaults to `" + topology.FormatDuration(defaultValue) + "`.")
	}
	attributes := map[string]schema.Attribute{
		"id": schema.StringAttribute{
			Computed: true,
			MarkdownDescription: "The import id: the queue's ARN, with `?" + params + "` if needed. " +
				"Import also accepts the queue's name or URL. " +
				"Unlike the id of an `aws_sqs_queue`, it is no URL: use `url` for a `queue_url`.",
		},
		"convention": schema.StringAttribute{
			Optional: true, Computed: true, Validators: tfutil.OneOf(topology.ConventionsAndCustom()),
			MarkdownDescription: "The naming convention: `redeliver`, `shove`, or `custom`, " +
				"which implies no names or attributes; the others use dots, which SQS does not allow. " +
				"Defaults to the provider's.",
		},
		"consumer_group": schema.StringAttribute{
			Optional: true, Computed: true,
			MarkdownDescription: "The consumer group, which the `shove` convention inserts after the topic's name in " +
				"derived names; other conventions have none. Defaults to the provider's.",
		},
		"fifo": tfutil.FlagAttribute("Whether this is a FIFO queue, which keeps each message group in order and has the " +
			"suffix `.fifo`. Defaults to `false`, and must be the same for all queues of a topic. " + renameNote),
		"visibility_timeout": durationAttribute("How long a received message stays invisible, "+
			"unless its consumer sets another timeout. The Go consumer extends it while a handler runs.", sqstopology.DefaultVisibilityTimeout),
		"delay": tfutil.DurationAttribute("The delivery delay for new messages, at most `" +
			topology.FormatDuration(sqstopology.MaxQueueDelay) + "`. Defaults to none."),
		"receive_wait": tfutil.DurationAttribute("The long polling wait time for receives that do not set their own, at " +
			"most `" + topology.FormatDuration(sqstopology.MaxReceiveWait) + "`. The Go consumer sets its own. Defaults to " +
			"none (short polling)."),
		"max_message_size": schema.Int64Attribute{
			Optional: true, Validators: []validator.Int64{int64validator.Between(sqstopology.MinMessageSize, sqstopology.MaxMessageSize)},
			MarkdownDescription: fmt.Sprintf("The maximum message size in bytes, from `%d` to `%d`. "+
				"Defaults to AWS's default: `%d`, or `%d` in some regions and on older queues. Neither default counts as drift.",
				sqstopology.MinMessageSize, sqstopology.MaxMessageSize, sqstopology.MaxMessageSize, sqstopology.OldMaxMessageSize),
		},
		"encryption": tfutil.ChoiceAttribute(sqstopology.SSEModes(),
			"Server-side encryption: `sqs` (SQS-managed keys), `kms` (with `kms_key`) or `none`. Defaults to `kms` if "+
				"`kms_key` is set, and to `sqs` otherwise."),
		"kms_key": schema.StringAttribute{
			Optional: true, MarkdownDescription: "The id, ARN or alias (`alias/NAME`) of the key for `kms` encryption. " +
				"Consumers and publishers need permissions on it, which `build_iam_policy` includes.",
		},
		"kms_data_key_reuse": durationAttribute("How long SQS reuses a data key before it calls KMS again, at most `"+
			topology.FormatDuration(sqstopology.MaxKMSReuse)+"`.", sqstopology.DefaultKMSReuse),
		"content_based_deduplication": schema.BoolAttribute{
			Optional: true, MarkdownDescription: "Whether a FIFO queue uses a hash of the message body as the " +
				"deduplication id. Defaults to `false`.",
		},
		"deduplication_scope": tfutil.ChoiceAttribute(sqstopology.DeduplicationScopes(),
			"The deduplication scope of a FIFO queue: `queue` (the default) or `messageGroup`."),
		"throughput_limit": tfutil.ChoiceAttribute(sqstopology.ThroughputLimits(),
			"The scope of a FIFO queue's throughput quota: `perQueue` (the default) or `perMessageGroupId`, which requires "+
				"`deduplication_scope = \"messageGroup\"`."),
		"policy": schema.StringAttribute{
			Optional: true, MarkdownDescription: "The queue's access policy in JSON, for senders such as SNS or S3; " +
				"it is sent as written, and equivalent policies are not drift. " +
				"Removing this attribute removes the policy from the queue. " +
				"If it is not set, a policy attached by something else, such as `aws_sqs_queue_policy`, is left alone; " +
				"setting it later is [refused](../guides/sqs.md#a-policy-that-another-stack-attached) " +
				"if a sender would lose its access.",
		},
		"tags": schema.MapAttribute{
			Optional: true, ElementType: types.StringType, MarkdownDescription: "The queue's tags. They override the provider's `sqs.default_tags`.",
		},
		"tags_all": schema.MapAttribute{
			Computed: true, ElementType: types.StringType, MarkdownDescription: "All of the queue's tags, " +
				"including the provider's `sqs.default_tags`. Drift is repaired in place.",
		},
		"delete_non_empty": tfutil.FlagAttribute("Allows deleting or replacing " + object + ", or lowering its " +
			"`retention`, even if it has messages or another queue redrives to it; those messages are lost. While it is set, " +
			"an apply deletes the `retired` queues. Defaults to `false`; to destroy the queue, first set this in a separate " +
			"apply."),
		"adopt_existing": tfutil.FlagAttribute("On a create or rename, adopts " + object + " if it already exists and " +
			"updates its attributes, instead of failing. Defaults to `false`."),
		"retired": schema.SetAttribute{
			Computed: true, ElementType: types.StringType,
			MarkdownDescription: "The names of the queues that the resource had before it was renamed. They keep working " +
				"until you delete them, set `delete_non_empty`, or destroy the resource.",
		},
		"arn": schema.StringAttribute{Computed: true, MarkdownDescription: "The queue's ARN."},
		"url": schema.StringAttribute{Computed: true, MarkdownDescription: "The queue's URL."},
		"attributes": schema.MapAttribute{
			Computed: true, ElementType: types.StringType,
			MarkdownDescription: "The queue's managed attributes under their SQS names: the live values in the state, " +
				"and the configured values in a plan. Drift is repaired in place.",
		},
		"timeouts": timeoutsAttribute(ctx),
	}
	maps.Copy(attributes, resourceAttributes)
	return attributes
}

func timeoutsAttribute(ctx context.Context) schema.Attribute {
	defaultNote := " Defaults to `" + topology.FormatDuration(defaultTimeout) + "`."
	return tfutil.TimeoutsAttribute(ctx, timeouts.Opts{
		Create: true, CreateDescription: "How long a create may take until SQS shows the queue. " +
			"This includes the minute in which a deleted queue's name cannot be reused." + defaultNote,
		Update: true, UpdateDescription: "How long an update or a rename may take until SQS shows the change." + defaultNote,
		Delete: true, DeleteDescription: "How long a delete may take, from counting the queue's messages until SQS no " +
			"longer shows the queue." + defaultNote,
	})
}

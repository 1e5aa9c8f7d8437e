package sqsprovider

import (
	"context"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

type topicModel struct {
	queueModel
	Name             types.String `tfsdk:"name"`
	DeadLetterQueue  types.String `tfsdk:"dead_letter_queue"`
	ParkedQueue      types.String `tfsdk:"parked_queue"`
	QueueName        types.String `tfsdk:"queue_name"`
	DeadLetterKMSKey types.String `tfsdk:"dead_letter_kms_key"`
	ParkedKMSKey     types.String `tfsdk:"parked_kms_key"`
	DeadLetterVia    types.String `tfsdk:"dead_letter_via"`
	Retry            types.Object `tfsdk:"retry"`
	Park             types.String `tfsdk:"park"`
	HandlerTimeout   types.String `tfsdk:"handler_timeout"`
	AllowMessageLoss types.Bool   `tfsdk:"allow_message_loss"`
	Paused           types.Bool   `tfsdk:"paused"`
	Manifest         types.String `tfsdk:"manifest"`
}

func (*topicResource) Schema(ctx context.Context, _ resource.SchemaRequest, resp *resource.SchemaResponse) {
	warnings := append(sqstopology.WarningIDs(), tfutil.WarningForeignFailureQueue)
	resp.Schema = schema.Schema{
		MarkdownDescription: "Manages a topic on Amazon SQS: the work queue for one message type, " +
			"with its redrive policy. Consumers read its `manifest`.",
		Attributes: queueAttributes(ctx, "the work queue", "convention=...&consumer_group=...", map[string]schema.Attribute{
			"retention": schema.StringAttribute{
				Optional: true, Computed: true, Validators: tfutil.DurationValidators(),
				MarkdownDescription: describeRetention() + "Defaults to the dead-letter queue's retention, or to `" +
					topology.FormatDuration(sqstopology.MaxRetention) + "` without one; with `adopt_existing`, an existing " +
					"queue keeps its retention. Null means `" +
					topology.FormatDuration(sqstopology.DefaultRetention) + "`, which is the default under `custom` and " +
					"the lowest default of a FIFO queue.",
			},
			"name": schema.StringAttribute{
				Required: true, MarkdownDescription: "The name of the topic and its work queue; " +
					"a FIFO queue adds the suffix `.fifo`. " + renameNote,
			},
			"queue_name": schema.StringAttribute{
				Computed: true, MarkdownDescription: "The queue's name in SQS, with `.fifo` for a FIFO queue. " +
					"Use it for CloudWatch's dimension `QueueName`.",
			},
			"dead_letter_queue": schema.StringAttribute{
				Optional: true, Validators: tfutil.QueueNameValidators(),
				MarkdownDescription: "The queue for messages that failed permanently: " +
					"the `name` of a `redeliver_sqs_dead_letter_queue`, or of a `custom` topic's queue. " +
					"Required unless `allow_message_loss` is true.",
			},
			"parked_queue": schema.StringAttribute{
				Optional: true, Validators: tfutil.QueueNameValidators(),
				MarkdownDescription: "The queue for unreadable messages: the `name` of a `redeliver_sqs_parked_queue`.",
			},
			"dead_letter_kms_key": schema.StringAttribute{
				Optional: true, MarkdownDescription: "The `kms_key` of the dead-letter queue. " +
					"It is added to the manifest, so that `build_iam_policy` allows its use.",
			},
			"parked_kms_key": schema.StringAttribute{
				Optional: true, MarkdownDescription: "The `kms_key` of the parked queue. It is added to the manifest, " +
					"so that `build_iam_policy` allows its use.",
			},
			"dead_letter_via": schema.StringAttribute{
				Optional: true, Computed: true, Validators: tfutil.OneOf(sqstopology.DeadLetterVias()),
				MarkdownDescription: "Set `redrive` if other code than redeliver's consumer reads the queue, because `send` " +
					"raises `maxReceiveCount` to 50 or more. With `redrive` or null, SQS moves a failed message after " +
					"`max_retries` + 1 receives; with `send`, [usually the default](../guides/sqs.md#dead-lettering), " +
					"the consumer sends it with its error and needs `sqs:SendMessage`.",
			},
			"retry": tfutil.RetryAttribute(
				"The retry policy. A message stays invisible in the queue while it waits for a "+
					"retry. Every receive counts as a retry, including one after Defer, a crash or an expired visibility timeout.",
				"The delays in whole seconds, shortest first; the last one repeats. Their total, including jitter, must fit into `retention`."),
			"park": tfutil.ChoiceAttribute([]topology.ParkMode{topology.ParkReject, topology.ParkPublish},
				"How a consumer parks a message: `reject` dead-letters it, and `publish` sends it to the parked queue, which "+
					"needs `sqs:SendMessage`. Defaults to `publish` if the topic has a parked queue and `dead_letter_via = "+
					"\"send\"`, and to `reject` otherwise."),
			"handler_timeout": tfutil.DurationAttribute("How long you expect a handler to take at most, for the plan's " +
				"checks: `visibility_timeout` must not be shorter, and all attempts must fit into `retention`. It stops no " +
				"handler. For that, set the library's `Config.HandlerTimeout`, or the sidecar's `--timeout`."),
			"allow_message_loss": tfutil.FlagAttribute("Allows a topic without a dead-letter queue, which discards rejected " +
				"and exhausted messages. Defaults to `false`."),
			"acknowledge_warnings": tfutil.WarningsAttribute(warnings...),
			"paused":               tfutil.PausedAttribute(),
			"manifest": schema.StringAttribute{
				Computed: true,
				MarkdownDescription: "The JSON manifest for consumers, which contains no secrets. " +
					"It is computed from the configuration, so it is known at plan time if the account id is. " +
					"Pass it to applications as a file, an environment variable or a parameter.",
			},
		}),
	}
}

// spec converts the model. The parameter loc is empty if the region and account are unknown. The result known is false
// if a value that the queue's attributes depend on is unknown.
func (m *topicModel) spec(
	ctx context.Context, loc location, diags *diag.Diagnostics,
) (spec sqstopology.Spec, known bool) {
	settings, known := m.settings(ctx, diags)
	for _, value := range []attr.Value{m.Name, m.DeadLetterQueue, m.ParkedQueue, m.DeadLetterKMSKey, m.ParkedKMSKey, m.DeadLetterVia, m.Retry, m.Park, m.HandlerTimeout, m.AllowMessageLoss} {
		known = known && tfutil.FullyKnown(value)
	}
	if !known || diags.HasError() {
		return spec, false
	}
	return sqstopology.Spec{
		Identity: loc.qualify(m.identityOf(m.Name)), QueueSettings: settings, Endpoint: loc.endpoint,
		DeadLetterQueue: m.DeadLetterQueue.ValueString(), ParkedQueue: m.ParkedQueue.ValueString(),
		DeadLetterKMSKey: m.DeadLetterKMSKey.ValueString(), ParkedKMSKey: m.ParkedKMSKey.ValueString(),
		DeadLetterVia: sqstopology.DeadLetterVia(m.DeadLetterVia.ValueString()), AllowMessageLoss: m.AllowMessageLoss.ValueBool(),
		Park: topology.ParkMode(m.Park.ValueString()), Retry: tfutil.RetryPolicy(ctx, m.Retry, diags),
		HandlerTimeout: tfutil.DurationOf(path.Root("handler_timeout"), m.HandlerTimeout, "every handler would time out", diags),
	}, !diags.HasError()
}

// workQueue is the name of the topic's queue; null while it is not known.
func (m *topicModel) workQueue() types.String {
	if m.Name.IsUnknown() || m.FIFO.IsUnknown() {
		return types.StringNull()
	}
	return types.StringValue(m.identityOf(m.Name).WorkQueueName())
}

// importAttributes sets an imported topic's attributes from its live queue.
func (m *topicModel) importAttributes(live sqstopology.Attributes) {
	spec := sqstopology.SpecOf(m.identityOf(m.Name), live).Explicit()
	m.importSettings(spec.QueueSettings)
	m.DeadLetterVia = tfutil.OptionalText(string(spec.DeadLetterVia))
	m.DeadLetterQueue, m.AllowMessageLoss = tfutil.OptionalText(spec.DeadLetterQueue), types.BoolValue(spec.AllowMessageLoss)
	m.Retry = tfutil.RetryValue(types.Int64Value(int64(spec.Retry.MaxRetries)), spec.Retry.Delays[:min(1, len(spec.Retry.Delays))])
}

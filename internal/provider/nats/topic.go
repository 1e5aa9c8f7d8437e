package nats

import (
	"context"
	"fmt"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework-validators/int64validator"
	"github.com/hashicorp/terraform-plugin-framework-validators/setvalidator"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema/booldefault"
	"github.com/hashicorp/terraform-plugin-framework/schema/validator"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	natstopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/nats"
)

var topicKind = kind{
	typeName: tfutil.TypeName + "_nats_topic", noun: "topic", role: topology.RoleWork, attributes: topicAttributes, identity: topicIdentity,
	newModel: func() model { return &topicModel{} },
	description: "Manages a topic on NATS JetStream: a work-queue stream and its durable pull consumer, " +
		"or only a consumer of an existing stream. Applications read its `manifest`.",
}

type topicModel struct {
	queueModel
	Subjects         types.Set    `tfsdk:"subjects"`
	ExistingStream   types.String `tfsdk:"existing_stream"`
	AckWait          types.String `tfsdk:"ack_wait"`
	MaxAckPending    types.Int64  `tfsdk:"max_ack_pending"`
	DeliverPolicy    types.String `tfsdk:"deliver_policy"`
	DeadLetterQueue  types.String `tfsdk:"dead_letter_queue"`
	ParkedQueue      types.String `tfsdk:"parked_queue"`
	Retry            types.Object `tfsdk:"retry"`
	AllowMessageLoss types.Bool   `tfsdk:"allow_message_loss"`
	Manifest         types.String `tfsdk:"manifest"`
	Permissions      types.Map    `tfsdk:"permissions"`
}

func topicAttributes() map[string]schema.Attribute {
	return map[string]schema.Attribute{
		"name": schema.StringAttribute{
			Required: true, MarkdownDescription: "The topic's name. Without `existing_stream` it is also the stream's name, and changing it replaces the stream.",
		},
		"subjects": schema.SetAttribute{
			Optional: true, ElementType: types.StringType, Validators: []validator.Set{setvalidator.SizeAtLeast(1), setvalidator.NoNullValues()},
			MarkdownDescription: "The subjects that the stream stores, with wildcards if needed; the default is the topic's name. " +
				"With `existing_stream` they are the consumer's filter, and the default is the whole stream.",
		},
		"existing_stream": schema.StringAttribute{
			Optional: true, Validators: notEmpty(),
			MarkdownDescription: "A stream that is managed elsewhere, which the topic consumes and never changes or deletes. " +
				"Conflicts with `replicas`, `storage`, `duplicate_window` and the stream's limits.",
		},
		"consumer": schema.StringAttribute{
			Optional: true, Computed: true, Validators: notEmpty(),
			MarkdownDescription: "The durable consumer's name. Defaults to the topic's name with `-consumer`. Changing it recreates the consumer.",
		},
		"ack_wait": schema.StringAttribute{
			Optional: true, Validators: tfutil.DurationText(),
			MarkdownDescription: fmt.Sprintf("How soon the messages of a crashed consumer are redelivered. "+
				"Changing it shifts waiting retries by the difference. Defaults to `%s`.", topology.FormatDuration(natstopology.DefaultAckWait)),
		},
		"max_ack_pending": schema.Int64Attribute{
			Optional: true, Validators: []validator.Int64{int64validator.NoneOf(0)},
			MarkdownDescription: fmt.Sprintf("How many messages may be unacked or wait for a retry before deliveries stop; `-1` is no limit. "+
				"Keep it above the failure rate times the total delay. Defaults to `%d`.", natstopology.DefaultMaxAckPending),
		},
		"deliver_policy": schema.StringAttribute{
			Optional: true, Validators: tfutil.OneOf([]string{natstopology.DeliverAll, natstopology.DeliverNew}),
			MarkdownDescription: "Where a new consumer of `existing_stream` starts: `all` (the default) at the first stored message, " +
				"or `new` after the last. Changing it recreates the consumer.",
		},
		"dead_letter_queue": schema.StringAttribute{
			Optional: true,
			MarkdownDescription: "The stream for messages that failed permanently: the `name` of a `redeliver_nats_dead_letter_queue`. " +
				"Required unless `allow_message_loss` is true.",
		},
		"parked_queue": schema.StringAttribute{
			Optional: true, MarkdownDescription: "The stream for unreadable messages: the `name` of a `redeliver_nats_parked_queue`.",
		},
		"retry": tfutil.RetryAttribute(
			"The retry policy. A message stays in the stream while it waits for a retry. Every redelivery counts as a retry, including one after a crash.",
			"The delays, shortest first; the last one repeats. Their total, including jitter, must fit into the stream's `max_age`."),
		"allow_message_loss": schema.BoolAttribute{
			Optional: true, Computed: true, Default: booldefault.StaticBool(false),
			MarkdownDescription: "Allows a topic without a dead-letter queue, which discards rejected and exhausted messages. Defaults to `false`.",
		},
		"manifest": schema.StringAttribute{
			Computed: true,
			MarkdownDescription: "The JSON manifest for consumers, which contains no secrets. It is computed from the configuration, " +
				"so it is known at plan time. Pass it to applications as a file, an environment variable or a parameter.",
		},
		"permissions": schema.MapAttribute{
			Computed: true, ElementType: types.StringType,
			MarkdownDescription: "The least permissions of the roles `consumer`, `publisher` and `operator`. " +
				"Each is JSON in the form of a user's `permissions` in the server's configuration.",
		},
	}
}

func (m *topicModel) manifest() types.String { return m.Manifest }

func (m *topicModel) resolve() {
	if m.Stream = m.ExistingStream; m.Stream.IsNull() {
		m.Stream = m.Name
	}
	if m.Consumer.IsNull() {
		m.Consumer = derived(m.Name, natstopology.ConsumerName)
	}
	if m.AllowMessageLoss.IsNull() {
		m.AllowMessageLoss = types.BoolValue(false)
	}
}

func (m *topicModel) spec(ctx context.Context, diags *diag.Diagnostics) natstopology.Spec {
	spec := natstopology.Spec{
		Names: m.names(m.Name), StreamOptions: m.options(diags), ExistingStream: m.ExistingStream.ValueString(),
		Subjects: tfutil.StringsOf(ctx, m.Subjects), Consumer: m.Consumer.ValueString(),
		AckWait:       tfutil.DurationOf(path.Root("ack_wait"), m.AckWait, "every message would time out", diags),
		MaxAckPending: m.MaxAckPending.ValueInt64(), DeliverPolicy: m.DeliverPolicy.ValueString(),
		DeadLetterQueue: m.DeadLetterQueue.ValueString(), ParkedQueue: m.ParkedQueue.ValueString(), AllowMessageLoss: m.AllowMessageLoss.ValueBool(),
	}
	if tfutil.FullyKnown(m.Retry) {
		spec.Retry = tfutil.RetryPolicy(ctx, m.Retry, diags)
	}
	return spec
}

func (m *topicModel) wanted(ctx context.Context, diags *diag.Diagnostics) wanted {
	spec := m.spec(ctx, diags)
	return wanted{
		JetStreamQueue: spec.Queue(), known: m.queueKnown(m.Subjects, m.AckWait, m.MaxAckPending, m.DeliverPolicy),
		topic: spec.Topic, retry: spec.Retry.InPlaceManifest(natstopology.MaxDelay),
		failureQueues: slices.DeleteFunc([]string{spec.DeadLetterQueue, spec.ParkedQueue}, func(name string) bool { return name == "" }),
	}
}

func (m *topicModel) complete(ctx context.Context, known bool, diags *diag.Diagnostics) {
	m.ID, m.Manifest, m.Permissions = types.StringUnknown(), types.StringUnknown(), types.MapUnknown(types.StringType)
	if !known {
		return
	}
	m.ID = m.id()
	manifest, err := m.spec(ctx, diags).Manifest()
	permissions := map[string]string{}
	for _, role := range []topology.AccessRole{topology.AccessConsumer, topology.AccessPublisher, topology.AccessOperator} {
		var grant topology.Grant
		if err == nil {
			grant, err = natstopology.Broker.Grant(manifest, role)
		}
		permissions[string(role)] = grant.Policy
	}
	if err != nil {
		m.Manifest, m.Permissions = types.StringNull(), types.MapNull(types.StringType)
		tfutil.AddError(diags, "Invalid topic", err)
		return
	}
	m.Manifest, m.Permissions = types.StringValue(string(manifest.Encode())), tfutil.StringMap(permissions)
}

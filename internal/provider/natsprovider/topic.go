package natsprovider

import (
	"context"
	"fmt"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework-validators/int64validator"
	"github.com/hashicorp/terraform-plugin-framework-validators/mapvalidator"
	"github.com/hashicorp/terraform-plugin-framework-validators/setvalidator"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/schema/validator"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/lifecycle"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

var topicKind = kind{
	ResourceType: resourceIdentity("topic", topology.RoleWork, topicIdentity), Noun: "topic", Role: topology.RoleWork,
	Attributes: topicAttributes,
	NewModel:   func() model { return &topicModel{} },
	Description: "Manages a topic on NATS JetStream: a work-queue stream and its durable pull consumer, " +
		"or only a consumer of an existing stream. Applications read its `manifest`.",
}

type topicModel struct {
	queueModel
	lifecycle.Topic
	Subjects      types.Set    `tfsdk:"subjects"`
	AckWait       types.String `tfsdk:"ack_wait"`
	MaxAckPending types.Int64  `tfsdk:"max_ack_pending"`
	DeliverPolicy types.String `tfsdk:"deliver_policy"`
	Extra         types.Map    `tfsdk:"extra_consumer_settings"`
}

func topicAttributes(ctx context.Context) map[string]schema.Attribute {
	const (
		delaysDoc      = "Their total, including jitter, must fit into the stream's `max_age`."
		permissionsDoc = "Each is JSON in the form of a user's `permissions` in the server's configuration."
	)
	attributes := lifecycle.TopicAttributes(natstopology.Name, delaysDoc, permissionsDoc, map[string]schema.Attribute{
		"subjects": schema.SetAttribute{
			Optional: true, ElementType: types.StringType, Validators: []validator.Set{setvalidator.SizeAtLeast(1), setvalidator.NoNullValues()},
			MarkdownDescription: "The subjects that the stream stores, with wildcards if needed; the default is the topic's name. " +
				"With `existing_stream` they are the consumer's filter, and the default is the whole stream.",
		},
		"existing_stream": schema.StringAttribute{
			Optional: true, Validators: lifecycle.NotEmpty(),
			MarkdownDescription: "A stream that is managed elsewhere, which the topic consumes and never changes or deletes. " +
				"Conflicts with `replicas`, `storage`, `duplicate_window` and the stream's limits.",
		},
		"consumer": schema.StringAttribute{
			Optional: true, Computed: true, Validators: lifecycle.NotEmpty(),
			MarkdownDescription: "The durable consumer's name. Defaults to the topic's name with `-consumer`. " +
				"A consumer with a new name continues at the first unacked message.",
		},
		"ack_wait": schema.StringAttribute{
			Optional: true, Validators: tfutil.DurationValidators(),
			MarkdownDescription: fmt.Sprintf("How soon the messages of a crashed consumer are redelivered. "+
				"Changing it shifts waiting retries by the difference. Defaults to `%s`.", topology.FormatDuration(natstopology.DefaultAckWait)),
		},
		"max_ack_pending": schema.Int64Attribute{
			Optional: true, Validators: []validator.Int64{int64validator.NoneOf(0)},
			MarkdownDescription: fmt.Sprintf("How many messages may be unacked or wait for a retry before deliveries stop; `-1` is no limit. "+
				"Keep it above the failure rate times the total delay. Defaults to `%d`, "+
				"or to a lower limit of the server, the account or the stream.", natstopology.DefaultMaxAckPending),
		},
		"deliver_policy": tfutil.ChoiceAttribute([]string{natstopology.DeliverAll, natstopology.DeliverNew},
			"Where a new consumer of `existing_stream` starts: `all` (the default) at the first stored message, or `new` "+
				"after the last. A consumer that exists keeps its position."),
		"extra_consumer_settings": schema.MapAttribute{
			Optional: true, ElementType: types.StringType, Validators: []validator.Map{mapvalidator.NoNullValues()},
			MarkdownDescription: "Settings of a consumer that another client library reads, " +
				"in the form of `consumer_settings`: `" +
				strings.Join(natstopology.ExtraSettings(), "`, `") +
				"`. The Go library refuses `backoff`, `headers_only`, " +
				"`max_deliver` and `priority_groups`, so remove those before it takes over.",
		},
	})
	attributes["name"] = schema.StringAttribute{
		Required: true,
		MarkdownDescription: "The topic's name. Without `existing_stream` it is also the stream's name, " +
			"and changing it moves the messages to a new stream.",
	}
	return withSharedAttributes(ctx, attributes)
}

func (m *topicModel) manifest() types.String { return m.Manifest }

func (m *topicModel) existingStream() types.String { return m.ExistingStream }

func (m *topicModel) applyDefaults() {
	m.Resolve(&m.Model)
	if m.Consumer.IsNull() {
		m.Consumer = deriveName(m.Name, natstopology.ConsumerName)
	}
}

func (m *topicModel) spec(ctx context.Context, diags *diag.Diagnostics) natstopology.Spec {
	spec := natstopology.Spec{
		Names: m.Names(m.Name), StreamOptions: m.options(diags), ExistingStream: m.ExistingStream.ValueString(),
		Subjects: tfutil.StringsOf(ctx, m.Subjects), Consumer: m.Consumer.ValueString(),
		AckWait:       tfutil.DurationOf(path.Root("ack_wait"), m.AckWait, "every message would time out", diags),
		MaxAckPending: m.MaxAckPending.ValueInt64(), DeliverPolicy: m.DeliverPolicy.ValueString(),
		DeadLetterQueue: m.DeadLetterQueue.ValueString(), ParkedQueue: m.ParkedQueue.ValueString(), AllowMessageLoss: m.AllowMessageLoss.ValueBool(),
	}
	spec.Domain = m.domain.ValueString()
	if tfutil.FullyKnown(m.Extra) {
		spec.Extra = tfutil.MapOf(ctx, m.Extra)
	}
	if tfutil.FullyKnown(m.Retry) {
		spec.Retry = tfutil.RetryPolicy(ctx, m.Retry, diags)
	}
	return spec
}

func (m *topicModel) desiredState(ctx context.Context, diags *diag.Diagnostics) desiredState {
	spec := m.spec(ctx, diags)
	return desiredState{
		JetStreamQueue: spec.Queue(),
		isKnown:        m.queueKnown(m.Subjects, m.AckWait, m.MaxAckPending, m.DeliverPolicy, m.Extra),
		topic:          spec.Topic, retry: spec.Retry.InPlaceManifest(natstopology.MaxDelay),
		failureQueues: m.FailureQueues(),
	}
}

func (m *topicModel) validateAndSetOutputs(ctx context.Context, known bool, diags *diag.Diagnostics) {
	if !known {
		return
	}

	spec := m.spec(ctx, diags)
	if m.publishesDefaultReplicas {
		spec.Replicas = natstopology.DefaultReplicas
	}
	m.ID = m.id()
	m.SetOutputs(natstopology.Broker, spec.Manifest, diags)
}

package natsprovider

import (
	"context"
	"fmt"
	"maps"

	"github.com/hashicorp/terraform-plugin-framework-validators/int64validator"
	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/schema/validator"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/lifecycle"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

type (
	kind = lifecycle.Kind[model]
	edit = lifecycle.Edit[model]
)

// model is a resource's configuration, plan or state.
type model interface {
	lifecycle.Modeler
	shared() *queueModel
	// applyDefaults sets the stream, the consumer and the defaults of a configuration.
	applyDefaults()
	// desiredState converts the attributes to a stream and a consumer. Unknown attributes count as unset.
	desiredState(context.Context, *diag.Diagnostics) desiredState
	// validateAndSetOutputs validates the attributes and sets the id and other outputs. The parameter known says
	// whether all inputs are known. If it is false, the outputs stay unknown.
	validateAndSetOutputs(ctx context.Context, known bool, diags *diag.Diagnostics)
	// importFrom sets the attributes from an import id, the stream that it names, and the server.
	importFrom(ctx context.Context, conn *natsapi.Conn, id tfutil.ImportID, stream natsapi.Stream) error
	manifest() types.String
	// existingStream is null if the resource manages its stream.
	existingStream() types.String
}

// desiredState is the stream and consumer that a resource's attributes describe.
type desiredState struct {
	topology.JetStreamQueue
	// configured has the stream's settings without the drift that [plannedState] keeps in StreamSettings.
	configured topology.JetStreamSettings
	// removesMirror is true if the stream has become a mirror, and an update makes it an ordinary stream again.
	removesMirror bool
	// isKnown is true if the queue depends on no unknown attribute.
	isKnown bool
	// topic is the topic that the queue belongs to. Only a topic has failureQueues and retry.
	topic         string
	failureQueues []string
	retry         topology.ManifestRetry
}

// queueModel has the attributes that the topic, dead-letter queue and parked queue resources share.
type queueModel struct {
	lifecycle.Model
	Consumer         types.String `tfsdk:"consumer"`
	Replicas         types.Int64  `tfsdk:"replicas"`
	Storage          types.String `tfsdk:"storage"`
	MaxAge           types.String `tfsdk:"max_age"`
	MaxMessages      types.Int64  `tfsdk:"max_messages"`
	MaxBytes         types.Int64  `tfsdk:"max_bytes"`
	MaxMessageSize   types.Int64  `tfsdk:"max_message_size"`
	DuplicateWindow  types.String `tfsdk:"duplicate_window"`
	StreamSettings   types.Map    `tfsdk:"stream_settings"`
	ConsumerSettings types.Map    `tfsdk:"consumer_settings"`

	// domain is the provider's JetStream domain. It is set only in a plan and an import, which compute the manifest.
	domain types.String
	// choosesReplicas is true if Replicas is unknown until the stream is created. publishesDefaultReplicas is true if the
	// manifest has the default instead of Replicas.
	choosesReplicas, publishesDefaultReplicas bool
}

// withSharedAttributes returns resourceAttributes plus the attributes that all three resources share.
func withSharedAttributes(
	ctx context.Context, resourceAttributes map[string]schema.Attribute,
) map[string]schema.Attribute {
	limitAttribute := func(description string) schema.Attribute {
		return schema.Int64Attribute{
			Optional: true, Validators: []validator.Int64{int64validator.AtLeast(1)}, MarkdownDescription: description + " Defaults to no limit.",
		}
	}
	attributes := map[string]schema.Attribute{
		"replicas": schema.Int64Attribute{
			Optional: true, Computed: true, Validators: []validator.Int64{int64validator.Between(1, 5)},
			MarkdownDescription: "How many servers of a cluster store the stream, from 1 to 5. A new stream gets three, " +
				"or as many as the cluster and its limits allow. If it is not set, an existing stream keeps its number.",
		},
		"storage": tfutil.ChoiceAttribute([]string{natstopology.StorageFile, natstopology.StorageMemory},
			"`file` (the default), or `memory`, which loses messages in a restart. It can change only together with the "+
				"stream's name, or with `delete_non_empty`."),
		"max_age": tfutil.DurationAttribute("The age at which the server deletes a message, even if it is unread or waits " +
			"for a retry. Defaults to no limit."),
		"max_messages":     limitAttribute("The number of messages at which the stream refuses new ones."),
		"max_bytes":        limitAttribute("The size in bytes at which the stream refuses new messages."),
		"max_message_size": limitAttribute("The largest message that the stream accepts, in bytes and with its headers."),
		"duplicate_window": schema.StringAttribute{
			Optional: true, Validators: tfutil.DurationValidators(),
			MarkdownDescription: fmt.Sprintf("How long the server drops a message whose id it has already stored. "+
				"Defaults to `%s`, or to a shorter `max_age` or limit of the server.",
				topology.FormatDuration(natstopology.DefaultDuplicateWindow)),
		},
		"acknowledge_warnings": tfutil.WarningsAttribute(natstopology.HazardRules()...),
		"stream_settings": schema.MapAttribute{
			Computed: true, ElementType: types.StringType,
			MarkdownDescription: "The stream's settings that affect messages, by their names in the JetStream API. " +
				"They mirror the server, so a plan shows drift in each. Null if the stream is managed elsewhere.",
		},
		"consumer_settings": schema.MapAttribute{
			Computed: true, ElementType: types.StringType,
			MarkdownDescription: "The consumer's settings that affect messages, by their names in the JetStream API. " +
				"They mirror the server, so a plan shows drift in each. Empty if the consumer was deleted.",
		},
	}
	maps.Copy(attributes, lifecycle.Attributes(ctx, natstopology.Conventions()))
	maps.Copy(attributes, resourceAttributes)
	return attributes
}

func (m *queueModel) shared() *queueModel { return m }

func (m *queueModel) options(diags *diag.Diagnostics) natstopology.StreamOptions {
	const whyNotZero = "NATS reads that as unset"
	return natstopology.StreamOptions{
		Replicas: int(m.Replicas.ValueInt64()), Storage: m.Storage.ValueString(),
		MaxMessages: m.MaxMessages.ValueInt64(), MaxBytes: m.MaxBytes.ValueInt64(), MaxMessageSize: m.MaxMessageSize.ValueInt64(),
		MaxAge:          tfutil.DurationOf(path.Root("max_age"), m.MaxAge, whyNotZero, diags),
		DuplicateWindow: tfutil.DurationOf(path.Root("duplicate_window"), m.DuplicateWindow, whyNotZero, diags),
	}
}

// queueKnown reports whether the shared attributes that define the queue, and all values in more, are known.
func (m *queueModel) queueKnown(more ...attr.Value) bool {
	if !m.choosesReplicas {
		more = append(more, m.Replicas)
	}
	return tfutil.AllKnown(append(more, m.Stream, m.Consumer, m.Storage, m.MaxAge, m.MaxMessages, m.MaxBytes,
		m.MaxMessageSize, m.DuplicateWindow))
}

// refreshedQueue is the queue as the last refresh found it.
func (m *queueModel) refreshedQueue(ctx context.Context) *topology.JetStreamQueue {
	return &topology.JetStreamQueue{
		Stream: m.Stream.ValueString(), Consumer: m.Consumer.ValueString(), Existing: m.StreamSettings.IsNull(),
		StreamSettings: tfutil.MapOf(ctx, m.StreamSettings), ConsumerSettings: tfutil.MapOf(ctx, m.ConsumerSettings),
	}
}

// deriveName returns derive(from), or an unknown value if from is unknown.
func deriveName(from types.String, derive func(string) string) types.String {
	if from.IsUnknown() {
		return from
	}
	return types.StringValue(derive(from.ValueString()))
}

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
	// resolve sets the stream, the consumer and the defaults of a configuration.
	resolve()
	// wanted computes what the attributes ask for. Unknown attributes count as unset.
	wanted(context.Context, *diag.Diagnostics) wanted
	// complete validates the attributes and sets the id and other outputs. These stay unknown unless known is set.
	complete(ctx context.Context, known bool, diags *diag.Diagnostics)
	// importFrom sets the attributes from an import id, the stream that it names, and the server.
	importFrom(ctx context.Context, conn *natsapi.Conn, id tfutil.ImportID, stream natsapi.Stream) error
	manifest() types.String
}

// wanted is what a resource asks of the server.
type wanted struct {
	topology.JetStreamQueue
	// known: the queue depends on no unknown attribute.
	known bool
	// topic is the topic that the queue belongs to. Only a topic has failureQueues and retry.
	topic         string
	failureQueues []string
	retry         topology.ManifestRetry
}

// queueModel has the attributes of all three resources.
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

	// domain is the provider's. It is set only in a plan and an import, which compute the manifest.
	domain types.String
}

// withShared adds the attributes of all three resources to those of one.
func withShared(ctx context.Context, own map[string]schema.Attribute) map[string]schema.Attribute {
	limit := func(description string) schema.Attribute {
		return schema.Int64Attribute{
			Optional: true, Validators: []validator.Int64{int64validator.AtLeast(1)}, MarkdownDescription: description + " Defaults to no limit.",
		}
	}
	attributes := map[string]schema.Attribute{
		"replicas": schema.Int64Attribute{
			Optional: true, Validators: []validator.Int64{int64validator.Between(1, 5)},
			MarkdownDescription: "How many servers of a cluster store the stream, from 1 to 5. Defaults to `1`.",
		},
		"storage": schema.StringAttribute{
			Optional: true, Validators: tfutil.OneOf([]string{natstopology.StorageFile, natstopology.StorageMemory}),
			MarkdownDescription: "`file` (the default), or `memory`, which loses messages in a restart. " +
				"It can change only together with the stream's name, or with `delete_non_empty`.",
		},
		"max_age": schema.StringAttribute{
			Optional: true, Validators: tfutil.DurationText(),
			MarkdownDescription: "The age at which the server deletes a message, even if it is unread or waits for a retry. Defaults to no limit.",
		},
		"max_messages":     limit("The number of messages at which the stream refuses new ones."),
		"max_bytes":        limit("The size in bytes at which the stream refuses new messages."),
		"max_message_size": limit("The largest message that the stream accepts, in bytes and with its headers."),
		"duplicate_window": schema.StringAttribute{
			Optional: true, Validators: tfutil.DurationText(),
			MarkdownDescription: fmt.Sprintf("How long the server drops a message whose id it has already stored. "+
				"Defaults to `%s`, or to a shorter `max_age` or limit of the server.",
				topology.FormatDuration(natstopology.DefaultDuplicateWindow)),
		},
		"acknowledge_warnings": tfutil.WarningsAttribute(
			string(natstopology.RuleMemoryStorage), string(natstopology.RuleMaxAge),
			string(natstopology.RuleDiscardOld),
			string(natstopology.RuleFewerReplicas), string(natstopology.RuleMaxDeliver),
			string(natstopology.RuleBackOff),
			string(natstopology.RuleConsumerExpires)),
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
	maps.Copy(attributes, own)
	return attributes
}

func (m *queueModel) shared() *queueModel { return m }

func (m *queueModel) options(diags *diag.Diagnostics) natstopology.StreamOptions {
	const noZero = "NATS reads that as unset"
	return natstopology.StreamOptions{
		Replicas: int(m.Replicas.ValueInt64()), Storage: m.Storage.ValueString(),
		MaxMessages: m.MaxMessages.ValueInt64(), MaxBytes: m.MaxBytes.ValueInt64(), MaxMessageSize: m.MaxMessageSize.ValueInt64(),
		MaxAge:          tfutil.DurationOf(path.Root("max_age"), m.MaxAge, noZero, diags),
		DuplicateWindow: tfutil.DurationOf(path.Root("duplicate_window"), m.DuplicateWindow, noZero, diags),
	}
}

// queueKnown reports whether the shared attributes that shape the queue are known, and these too.
func (m *queueModel) queueKnown(more ...attr.Value) bool {
	return tfutil.AllKnown(append(more, m.Stream, m.Consumer, m.Replicas, m.Storage, m.MaxAge, m.MaxMessages, m.MaxBytes, m.MaxMessageSize, m.DuplicateWindow))
}

// stored is the queue as the last refresh found it.
func (m *queueModel) stored(ctx context.Context) *topology.JetStreamQueue {
	return &topology.JetStreamQueue{
		Stream: m.Stream.ValueString(), Consumer: m.Consumer.ValueString(), Existing: m.StreamSettings.IsNull(),
		StreamSettings: tfutil.MapOf(ctx, m.StreamSettings), ConsumerSettings: tfutil.MapOf(ctx, m.ConsumerSettings),
	}
}

// derived is a name that is computed from another one, which may be unknown.
func derived(from types.String, derive func(string) string) types.String {
	if from.IsUnknown() {
		return from
	}
	return types.StringValue(derive(from.ValueString()))
}

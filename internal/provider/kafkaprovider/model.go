package kafkaprovider

import (
	"context"
	"fmt"
	"maps"
	"math"
	"time"

	"github.com/hashicorp/terraform-plugin-framework-validators/int64validator"
	"github.com/hashicorp/terraform-plugin-framework-validators/mapvalidator"
	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/schema/validator"
	"github.com/hashicorp/terraform-plugin-framework/types"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/lifecycle"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

type (
	kind = lifecycle.Kind[model]
	edit = lifecycle.Edit[model]
)

// model is a resource's configuration, plan or state.
type model interface {
	lifecycle.Modeler
	shared() *queueModel
	// applyDefaults sets the defaults of a configuration, and the outputs that depend only on names. Other outputs become
	// unknown.
	applyDefaults(context.Context)
	// desiredState converts the attributes to Kafka topics and groups. Unknown attributes count as unset.
	desiredState(context.Context, *diag.Diagnostics) desiredState
	// validateAndSetOutputs validates attributes that are all known, and sets the id and other outputs.
	validateAndSetOutputs(context.Context, *diag.Diagnostics)
	// importFrom sets the attributes from an import id and the cluster.
	importFrom(context.Context, *kgo.Client, tfutil.ImportID) error
}

// desiredState has the Kafka topics and consumer groups that a resource's attributes describe.
type desiredState struct {
	kafkaadmin.Queues
	// isKnown is true if the queues depend on no unknown attribute.
	isKnown bool
	// parentTopic is the topic that a dead-letter or parked queue belongs to.
	parentTopic kafkatopology.Identity
	// spec is set only for a topic.
	spec *kafkatopology.Spec
	// startAtEnd is true if a topic's start_at is "end".
	startAtEnd bool
}

// queueModel has the attributes of all four resources.
type queueModel struct {
	lifecycle.Base
	ConsumerGroup     types.String `tfsdk:"consumer_group"`
	Partitions        types.Int64  `tfsdk:"partitions"`
	ReplicationFactor types.Int64  `tfsdk:"replication_factor"`
	Retention         types.String `tfsdk:"retention"`
	MaxMessageBytes   types.Int64  `tfsdk:"max_message_bytes"`
	ExtraConfigs      types.Map    `tfsdk:"extra_configs"`
	TopicSettings     types.Map    `tfsdk:"topic_settings"`
	Retired           types.Set    `tfsdk:"retired"`
}

// forever is the retention without a limit.
const forever = "forever"

// withSharedAttributes returns resourceAttributes plus the attributes that all resources share. partitionsDoc and
// retentionDoc document the resource's defaults for those two attributes.
func withSharedAttributes(
	ctx context.Context, partitionsDoc, retentionDoc string, resourceAttributes map[string]schema.Attribute,
) map[string]schema.Attribute {
	numberAttribute := func(limit int64, description string) schema.Attribute {
		return schema.Int64Attribute{
			Optional: true, Computed: true, Validators: []validator.Int64{int64validator.Between(1, limit)},
			MarkdownDescription: description,
		}
	}
	attributes := lifecycle.Attributes(ctx, kafkatopology.Conventions())
	delete(attributes, "stream")
	maps.Copy(attributes, map[string]schema.Attribute{
		"convention": schema.StringAttribute{
			Optional: true, Computed: true, Validators: tfutil.OneOf(kafkatopology.Conventions()),
			MarkdownDescription: "The scheme of names and headers: `redeliver`, `shove` or `spring`. " +
				"Defaults to the provider's convention.",
		},
		"consumer_group": schema.StringAttribute{
			Optional: true, Computed: true, Validators: lifecycle.NotEmpty(),
			MarkdownDescription: "Tells several readers of one Kafka topic apart. It becomes part of derived names, such as " +
				"`orders-billing-dlq`, except under `spring`. Under `shove` it defaults to the provider's.",
		},
		"partitions": schema.Int64Attribute{
			Optional: true, Computed: true, Validators: []validator.Int64{int64validator.Between(1, math.MaxInt32)},
			MarkdownDescription: "The number of partitions, which can only grow. " + partitionsDoc +
				" If it is not set, an imported Kafka topic keeps its number.",
		},
		"replication_factor": numberAttribute(math.MaxInt16,
			"The number of replicas of a new Kafka topic; to change it later, reassign the partitions first. Defaults to "+
				"the broker's default if that is above 1, and otherwise to the number of brokers, up to 3. If it is not "+
				"set, an existing Kafka topic keeps its replicas."),
		// Like the numbers, it is computed so that a plan can keep drift whose repair would lose records.
		"retention": schema.StringAttribute{Optional: true, Computed: true, MarkdownDescription: retentionDoc},
		"max_message_bytes": numberAttribute(1<<30, fmt.Sprintf("The largest batch that the work topic accepts; give all "+
			"resources of a topic the same value. Other Kafka topics accept %d bytes more, for headers. Defaults to `%d`; "+
			"if the work topic or the broker has a higher limit, the other topics default to that limit.",
			kafkatopology.HeaderBytes, kafkatopology.DefaultMaxMessageBytes)),
		"extra_configs": schema.MapAttribute{
			Optional: true, ElementType: types.StringType, Validators: []validator.Map{mapvalidator.NoNullValues()},
			MarkdownDescription: "Further topic configs, such as `min.insync.replicas`, which override " +
				"[the defaults](../guides/kafka.md#durability). Removing a key restores its default. Configs " +
				"that the resource never set are left alone.",
		},
		"topic_settings": schema.MapAttribute{
			Computed: true, ElementType: settingsType,
			MarkdownDescription: "The partitions and managed configs of each Kafka topic that the resource owns. They " +
				"mirror the cluster, so a plan shows drift in each. They omit a missing topic, and a size limit " +
				"that was raised automatically to fit the work topic's records.",
		},
		"retired": schema.SetAttribute{
			Computed: true, ElementType: types.StringType,
			MarkdownDescription: "The Kafka topics that the resource had before an edit. They keep working until you delete " +
				"them, set `delete_non_empty`, or destroy the resource.",
		},
		"acknowledge_warnings": tfutil.WarningsAttribute(append(kafkatopology.HazardRules(), warningUnmanaged)...),
	})
	maps.Copy(attributes, resourceAttributes)
	return attributes
}

func (m *queueModel) shared() *queueModel { return m }

func (m *queueModel) identity(topic types.String) kafkatopology.Identity {
	names := m.Names(topic)
	names.ConsumerGroup = m.ConsumerGroup.ValueString()
	return kafkatopology.Identity{Names: names}
}

func (m *queueModel) options(ctx context.Context, diags *diag.Diagnostics) kafkatopology.TopicOptions {
	o := kafkatopology.TopicOptions{
		Partitions: int32(m.Partitions.ValueInt64()), ReplicationFactor: int16(m.ReplicationFactor.ValueInt64()),
		Retention: retentionOf("retention", m.Retention, diags), MaxMessageBytes: int(m.MaxMessageBytes.ValueInt64()),
	}
	if tfutil.FullyKnown(m.ExtraConfigs) {
		o.ExtraConfigs = tfutil.MapOf(ctx, m.ExtraConfigs)
	}
	return o
}

func retentionOf(attribute string, value types.String, diags *diag.Diagnostics) time.Duration {
	if value.ValueString() == forever {
		return kafkatopology.Forever
	}
	return tfutil.DurationOf(path.Root(attribute), value, "Kafka would delete every record", diags)
}

// sizeReferenceTopic computes [kafkaadmin.Queues.SizedBy]: the work topic from which the default size limit is derived,
// or "" if max_message_bytes is set.
func (m *queueModel) sizeReferenceTopic(topic types.String) string {
	if m.MaxMessageBytes.IsNull() {
		return topic.ValueString()
	}
	return ""
}

// namesKnown reports whether convention, consumer_group and all values in more are known.
func (m *queueModel) namesKnown(more ...attr.Value) bool {
	return tfutil.AllKnown(append(more, m.Convention, m.ConsumerGroup))
}

// queuesKnown is like namesKnown, but also requires the settings of the Kafka topics to be known.
func (m *queueModel) queuesKnown(more ...attr.Value) bool {
	return m.namesKnown(append(more, m.Partitions, m.ReplicationFactor, m.Retention, m.MaxMessageBytes, m.ExtraConfigs)...)
}

func lossAttribute(description string) schema.Attribute {
	return tfutil.FlagAttribute(description + " Defaults to `false`.")
}

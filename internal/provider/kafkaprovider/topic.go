package kafkaprovider

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/hashicorp/terraform-plugin-framework-validators/listvalidator"
	"github.com/hashicorp/terraform-plugin-framework-validators/mapvalidator"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/schema/validator"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/lifecycle"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

func topicKind() kind {
	return kind{
		ResourceType: resourceIdentity("topic", "name",
			tfutil.IdentityPart{Name: "group_id", Description: "The consumer group's id, if it is not the convention's."},
			tfutil.IdentityPart{Name: "existing", Description: "true if the Kafka topic is managed elsewhere."}),
		Noun: "topic", Role: topology.RoleWork, Attributes: topicAttributes, NewModel: func() model { return &topicModel{} },
		Description: "Manages a topic on Apache Kafka: a Kafka topic and the consumer group that reads it, or only a " +
			"group of an existing Kafka topic. Applications read its `manifest`.",
	}
}

type topicModel struct {
	queueModel
	lifecycle.Policy
	Name        types.String `tfsdk:"name"`
	Existing    types.Bool   `tfsdk:"existing"`
	GroupID     types.String `tfsdk:"group_id"`
	StartAt     types.String `tfsdk:"start_at"`
	ReplayTopic types.Bool   `tfsdk:"replay_topic"`
	Sequenced   types.Bool   `tfsdk:"sequenced"`
	HoldQueues  types.List   `tfsdk:"hold_queues"`

	ReplayRetention types.String `tfsdk:"replay_retention"`
	ReplayConfigs   types.Map    `tfsdk:"replay_extra_configs"`
}

// The values of start_at.
const startAtFirst, startAtEnd = "first", "end"

func retryAttribute() schema.SingleNestedAttribute {
	return tfutil.RetrySchema{
		Description: "The retry policy.",
		DelaysDescription: "The delays, shortest first; the last one repeats. In place, " +
			"their total must fit into the topic's retention, and `hold_queues` supplies them otherwise.",
		Own: map[string]schema.Attribute{
			"strategy": tfutil.ChoiceAttribute([]topology.Strategy{topology.InPlace, topology.Republish},
				"Where a retry waits: `in_place` (in the consumer, while later records run; the default) or `republish` (in a "+
					"hold queue, which needs `hold_queues`)."),
		},
	}.Attribute()
}

func topicAttributes(ctx context.Context) map[string]schema.Attribute {
	ownAttributes := map[string]schema.Attribute{
		"name": schema.StringAttribute{
			Required: true,
			MarkdownDescription: "The Kafka topic's name. Changing it creates a Kafka topic and retires the old one, which " +
				"must have no consumers and no unread records.",
		},
		"existing": schema.BoolAttribute{
			Optional: true,
			MarkdownDescription: "Whether the Kafka topic is managed elsewhere, so that the resource never changes or " +
				"deletes it. Conflicts with `partitions`, `retention` and `extra_configs`. Defaults to `false`.",
		},
		"group_id": schema.StringAttribute{
			Optional: true, Computed: true, Validators: lifecycle.NotEmpty(),
			MarkdownDescription: "The consumer group's id. Defaults to the convention's, such as `orders-consumer`, or " +
				"`consumer_group`. If it changes, a new group takes over the old one's offsets and retry counts.",
		},
		"start_at": tfutil.ChoiceAttribute([]string{startAtFirst, startAtEnd},
			"Where a new group of an `existing` topic starts: `first` (the default) or `end`. The apply commits that "+
				"position. A group that has offsets keeps them."),
		"replay_topic": schema.BoolAttribute{
			Optional: true,
			MarkdownDescription: "Whether to create a Kafka topic for replays, such as `orders-replay`, which only this " +
				"group reads. Without it, every group receives a replay. Defaults to `true` under `redeliver` if there is a " +
				"dead-letter or parked queue.",
		},
		"replay_retention": schema.StringAttribute{
			Optional: true, Computed: true,
			MarkdownDescription: "How long the replay topic keeps a record, read or not. A duration needs " +
				"`allow_message_loss`. Defaults to `forever`.",
		},
		"replay_extra_configs": schema.MapAttribute{
			Optional: true, ElementType: types.StringType, Validators: []validator.Map{mapvalidator.NoNullValues()},
			MarkdownDescription: "Further configs of the replay topic. They override those that it inherits from " +
				"`extra_configs`: `min.insync.replicas`, `unclean.leader.election.enable`, `flush.messages` and `flush.ms`.",
		},
		"sequenced": schema.BoolAttribute{
			Optional: true,
			MarkdownDescription: "Keeps the records of one key in order, also during retries. It needs the strategy " +
				"`in_place`. Defaults to `false`.",
		},
		"hold_queues": schema.ListNestedAttribute{
			// The list may be empty, like the queues of a mocked ladder.
			Optional: true, Validators: []validator.List{listvalidator.NoNullValues()},
			MarkdownDescription: "The `queues` of a `redeliver_kafka_hold_ladder`. Consumers read all of them. They write " +
				"only to those in `retry.delays`, and only under `republish`.",
			NestedObject: schema.NestedAttributeObject{Attributes: map[string]schema.Attribute{
				// Both are declared optional, because the framework rejects required attributes in a list element that
				// is not known yet.
				"delay": schema.StringAttribute{Optional: true, MarkdownDescription: "The queue's delay. Required."},
				"name":  schema.StringAttribute{Optional: true, MarkdownDescription: "The Kafka topic's name. Required."},
			}},
		},
		"retry": retryAttribute(),
	}
	attributes := lifecycle.PolicyAttributes(kafkatopology.Name, "Kafka topic", "Each is a JSON list of ACLs.")
	attributes["allow_message_loss"] = lossAttribute("Allows a topic without a dead-letter queue, which discards " +
		"rejected and exhausted messages. Also allows `retention.bytes`, and a dead-letter queue, parked queue or " +
		"replay topic whose retention has a limit.")
	maps.Copy(attributes, ownAttributes)
	return withSharedAttributes(ctx,
		fmt.Sprintf("Defaults to `%d`, or `8` under `shove`.", kafkatopology.DefaultPartitions),
		"How long Kafka keeps a record, read or not, or `forever`. Defaults to `"+
			topology.FormatDuration(kafkatopology.DefaultRetention)+"`.", attributes)
}

func (m *topicModel) applyDefaults(context.Context) {
	m.ResolvePolicy()
	if !m.GroupID.IsNull() {
		return
	}
	m.GroupID = types.StringUnknown()
	if m.namesKnown(m.Name) {
		m.GroupID = types.StringValue(m.identity(m.Name).Group())
	}
}

// parseHoldQueues returns the names and delays of hold_queues.
func (m *topicModel) parseHoldQueues(diags *diag.Diagnostics) (names []string, delays []time.Duration) {
	if !tfutil.FullyKnown(m.HoldQueues) {
		return nil, nil
	}
	for i, element := range m.HoldQueues.Elements() {
		fields := element.(types.Object).Attributes()
		delayPath := path.Root("hold_queues").AtListIndex(i).AtName("delay")
		names = append(names, fields["name"].(types.String).ValueString())
		delays = append(delays, tfutil.DurationOf(delayPath, fields["delay"].(types.String), "", diags))
	}
	return names, delays
}

func (m *topicModel) spec(ctx context.Context, diags *diag.Diagnostics) kafkatopology.Spec {
	s := kafkatopology.Spec{
		Identity: m.identity(m.Name), TopicOptions: m.options(ctx, diags), Existing: m.Existing.ValueBool(),
		ReplayTopic: m.ReplayTopic.ValueBoolPointer(), Sequenced: m.Sequenced.ValueBool(),
		DeadLetterQueue: m.DeadLetterQueue.ValueString(), ParkedQueue: m.ParkedQueue.ValueString(),
		AllowMessageLoss: m.AllowMessageLoss.ValueBool(),
	}
	s.GroupID = m.GroupID.ValueString()
	s.AcknowledgesSizeLimit = slices.ContainsFunc(m.AcknowledgeWarnings.Elements(),
		types.StringValue(warningSizeLimit).Equal)
	s.ReplayRetention = retentionOf("replay_retention", m.ReplayRetention, diags)
	if tfutil.FullyKnown(m.ReplayConfigs) {
		s.ReplayConfigs = tfutil.MapOf(ctx, m.ReplayConfigs)
	}
	_, s.Ladder = m.parseHoldQueues(diags)
	if !tfutil.FullyKnown(m.Retry) {
		return s
	}
	s.Retry = tfutil.RetryPolicy(ctx, m.Retry, diags, s.Ladder...)
	if strategy, ok := m.Retry.Attributes()["strategy"].(types.String); ok {
		s.Retry.Strategy = topology.Strategy(strategy.ValueString())
	}
	return s
}

func (m *topicModel) desiredState(ctx context.Context, diags *diag.Diagnostics) desiredState {
	s := m.spec(ctx, diags)
	w := desiredState{spec: &s, startAtEnd: m.StartAt.ValueString() == startAtEnd, isKnown: m.queuesKnown(
		m.Name, m.Existing, m.GroupID, m.ReplayTopic, m.DeadLetterQueue, m.ParkedQueue, m.HoldQueues, m.Retry,
		m.ReplayRetention, m.ReplayConfigs)}
	w.SizedBy = m.sizeReferenceTopic(m.Name)
	work := s.Queue()
	w.Topics, w.Sources = []topology.KafkaQueue{work}, []kafkaadmin.Source{
		{Topic: work.Topic, Group: work.Group, ExpectsRecords: true},
	}
	if q := s.ReplayQueue(); q != nil {
		w.Topics, w.Sources = append(w.Topics, *q), append(w.Sources, kafkaadmin.Source{Topic: q.Topic, Group: q.Group})
	}
	activeHolds, readOnlyHolds := s.Holds()
	for i, q := range slices.Concat(activeHolds, readOnlyHolds) {
		w.Sources = append(w.Sources, kafkaadmin.Source{Topic: q.Topic, Group: q.Group, ExpectsRecords: i < len(activeHolds)})
	}
	return w
}

func (m *topicModel) validateAndSetOutputs(ctx context.Context, diags *diag.Diagnostics) {
	s := m.spec(ctx, diags)
	m.ID = m.importID(m.Name, map[string]string{
		"group_id": tfutil.OmitIfImplied(m.identity(m.Name).Group(), s.GroupID),
		"existing": tfutil.OmitIfImplied("false", strconv.FormatBool(s.Existing)),
	})
	m.SetOutputs(kafkatopology.Broker, func() (topology.Manifest, error) {
		if s.Retry.Strategy == topology.Republish && len(s.Ladder) == 0 {
			return topology.Manifest{}, topology.Attribute("retry.strategy").Errorf(
				"\"republish\" needs hold queues: set hold_queues to the " +
					"queues of a redeliver_kafka_hold_ladder")
		}
		manifest, err := s.Manifest()
		return manifest, cmp.Or(err, m.checkHoldNames(s))
	}, diags)
}

// checkHoldNames refuses the ladder of another topic or group.
func (m *topicModel) checkHoldNames(s kafkatopology.Spec) error {
	names, _ := m.parseHoldQueues(&diag.Diagnostics{})
	for tier, q := range (kafkatopology.Ladder{Identity: s.Identity, Delays: s.Ladder}).Queues() {
		if q.Topic != names[tier] {
			return topology.Attribute("hold_queues").Errorf(
				"has %q, and this topic calls that tier %q: give the ladder the topic's name, "+
					"convention and consumer_group, and pass all its queues", names[tier], q.Topic)
		}
	}
	return nil
}

package kafkaprovider

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/types"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/lifecycle"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// resourceIdentity returns the type name, identity and id parser of a resource whose import id is one name with
// parameters.
func resourceIdentity(name, segment string, extraParams ...tfutil.IdentityPart) lifecycle.ResourceType {
	parts := append([]tfutil.IdentityPart{
		tfutil.TopicIdentityParams[0], {Name: "consumer_group", Description: "The resource's consumer_group, if it has one."},
	}, extraParams...)
	first := tfutil.IdentityPart{Name: segment, Description: "The resource's " + segment + "."}
	return lifecycle.NewResourceType("_kafka_"+name, first, parts, func(names topology.Names, topic string) error {
		return cmp.Or(names.ValidateOn("Kafka", kafkatopology.Conventions()), kafkatopology.ValidateName(segment, topic))
	})
}

// importID formats an import id with the parameters that are not empty.
func (m *queueModel) importID(name types.String, params map[string]string) types.String {
	maps.Copy(params, tfutil.NamesParams(m.Convention, m.ConsumerGroup))
	return types.StringValue(tfutil.ImportID{Segments: []string{name.ValueString()}, Params: params}.String())
}

// Import implements [lifecycle.Driver].
func (*runtime) Import(ctx context.Context, client *kgo.Client, id tfutil.ImportID, state model) error {
	state.shared().ConsumerGroup = tfutil.OptionalText(id.Params["consumer_group"])
	if err := state.importFrom(ctx, client, id); err != nil {
		return err
	}
	state.applyDefaults(ctx)
	// Discard validation errors. The configuration may override the imported values, and the plan validates it.
	state.validateAndSetOutputs(ctx, &diag.Diagnostics{})
	return nil
}

func readTopic(ctx context.Context, client *kgo.Client, name string) (kafkatopology.Topic, error) {
	live, err := readSettings(ctx, client, name)
	if err == nil && len(live) == 0 {
		err = fmt.Errorf("topic %q does not exist: check the name and the brokers", name)
	}
	return live[name], err
}

// importOptions sets partitions, max_message_bytes and retention if the live Kafka topic t differs from the defaults.
// Other configs stay unmanaged, so that no apply removes them. The parameter delay is a hold queue's delay, or else 0.
func (m *queueModel) importOptions(defaults topology.KafkaQueue, t kafkatopology.Topic, delay time.Duration) {
	for _, d := range kafkatopology.Diff(defaults, t) {
		switch d.Key {
		case kafkatopology.KeyPartitions:
			m.Partitions = types.Int64Value(int64(t.Partitions))
		case kafkatopology.MaxMessageBytes:
			// Hold, dead-letter and parked queues default to the work topic's limit plus space for headers. A lower
			// live limit on such a queue is not imported, so the next apply raises it.
			headerBytes := kafkatopology.Limit(d.Want) - kafkatopology.DefaultMaxMessageBytes
			if limit := kafkatopology.Limit(d.Live); headerBytes == 0 || limit > kafkatopology.Limit(d.Want) {
				m.MaxMessageBytes = types.Int64Value(limit - headerBytes)
			}
		case kafkatopology.RetentionMs:
			if retention := kafkatopology.RetentionOf(t.Configs); retention == 0 {
				m.Retention = types.StringValue(forever)
			} else if retention > delay {
				m.Retention = types.StringValue(topology.FormatDuration(retention - delay))
			}
		}
	}
}

// impliedTopic is the topic that the queue is named after; "" if there is none.
func (m *failureModel) impliedTopic() string {
	suffix := strings.TrimPrefix(m.identity(types.StringValue("t")).FailureTopic(m.Role), "t")
	if topic, hasSuffix := strings.CutSuffix(m.Name.ValueString(), suffix); hasSuffix {
		return topic
	}
	return ""
}

func (m *failureModel) importFrom(ctx context.Context, client *kgo.Client, id tfutil.ImportID) error {
	t, err := readTopic(ctx, client, id.Segments[0])
	if err != nil {
		return err
	}
	m.Name = types.StringValue(t.Name)
	m.Topic = tfutil.OptionalText(cmp.Or(id.Params["topic"], m.impliedTopic()))
	m.importOptions(m.spec(ctx, &diag.Diagnostics{}).Queue(), t, 0)
	m.AllowMessageLoss = types.BoolValue(kafkatopology.RetentionOf(t.Configs) > 0)
	return nil
}

// findLadder infers a topic's ladder from the names of the cluster's Kafka topics, and also returns all those Kafka
// topics. If there are no hold queues, the ladder has no delays.
func findLadder(
	ctx context.Context, client *kgo.Client, id kafkatopology.Identity,
) (kafkatopology.Ladder, map[string]kafkatopology.Topic, error) {
	live, err := kafkaadmin.ReadSettings(ctx, client)
	return kafkatopology.Ladder{Identity: id, Delays: id.FindDelays(slices.Collect(maps.Keys(live)))}, live, err
}

func (m *ladderModel) importFrom(ctx context.Context, client *kgo.Client, id tfutil.ImportID) error {
	m.Topic = types.StringValue(id.Segments[0])
	ladder, live, err := findLadder(ctx, client, m.identity(m.Topic))
	if err != nil {
		return err
	}
	if len(ladder.Delays) == 0 {
		return fmt.Errorf("topic %s has no hold queues under the %s convention: check the convention and consumer_group",
			m.Topic, ladder.Convention)
	}
	m.Delays = tfutil.DurationList(ladder.Delays...)
	last := len(ladder.Delays) - 1
	defaults := ladder.Queues()[last]
	m.importOptions(defaults, live[defaults.Topic], ladder.Delays[last])
	return nil
}

// placeholderDelay stands in for the delays of a topic without hold queues. The cluster does not know the retry policy.
const placeholderDelay = 30 * time.Second

func (m *topicModel) importFrom(ctx context.Context, client *kgo.Client, id tfutil.ImportID) error {
	m.Name, m.GroupID = types.StringValue(id.Segments[0]), tfutil.OptionalText(id.Params["group_id"])
	ladder, live, err := findLadder(ctx, client, m.identity(m.Name))
	if err != nil {
		return err
	}
	t, err := readTopic(ctx, client, id.Segments[0])
	switch {
	case err != nil:
		return err
	case id.Params["existing"] == "true":
		m.Existing = types.BoolValue(true)
	case kafkatopology.Compacts(t.Configs):
		return fmt.Errorf("topic %q is compacted, and the resource would turn that off: add ?existing=true to the id, and "+
			"set existing = true", t.Name)
	default:
		m.importOptions(kafkatopology.Spec{Identity: ladder.Identity}.Queue(), t, 0)
		if t.HasWithdrawnAgeLimit() { // as import-config writes it
			m.ExtraConfigs = tfutil.StringMap(map[string]string{kafkatopology.AgeLimit: t.Configs[kafkatopology.AgeLimit]})
		}
	}
	failureTopic := func(role topology.Role) types.String {
		return tfutil.OptionalText(live[ladder.FailureTopic(role)].Name)
	}
	m.DeadLetterQueue, m.ParkedQueue = failureTopic(topology.RoleDeadLetter), failureTopic(topology.RoleParked)
	// Import allow_message_loss as false, so that configuration generated from this state does not accept a loss.
	m.AllowMessageLoss = types.BoolValue(false)
	hasReplayTopic := live[ladder.ReplayTopic()].Name != ""
	if hasReplayTopic != (m.spec(ctx, &diag.Diagnostics{}).ReplayQueue() != nil) {
		m.ReplayTopic = types.BoolValue(hasReplayTopic)
	}
	delays, strategy := []time.Duration{placeholderDelay}, types.StringNull()
	if len(ladder.Delays) > 0 {
		m.HoldQueues, delays, strategy = holdQueuesValue(ladder), nil, types.StringValue(string(topology.Republish))
	}
	retry := maps.Clone(tfutil.RetryValue(types.Int64Null(), delays).Attributes())
	retry["strategy"] = strategy
	m.Retry = types.ObjectValueMust(m.Retry.AttributeTypes(ctx), retry)
	return nil
}

package kafkaops

import (
	"context"
	"maps"
	"slices"

	"github.com/hashicorp/hcl/v2/hclwrite"
	"github.com/zclconf/go-cty/cty"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops/importconfig"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology/kafkadiscover"
)

const ladderType = "redeliver_kafka_hold_ladder"

// WriteConfig reads a cluster and writes its Terraform configuration. Applying that configuration changes nothing on
// the cluster.
func WriteConfig(ctx context.Context, broker *Broker, o importconfig.Options) (*importconfig.File, error) {
	supported := kafkatopology.Conventions()
	conventions, err := o.SelectConventions(supported, "Kafka: use one of "+topology.QuotedList(supported))
	if err != nil {
		return nil, err
	}
	c, discovery, err := broker.readCluster(ctx)
	if err != nil {
		return nil, err
	}
	w := &configWriter{
		StreamWriter: importconfig.NewStreamWriter(kafkatopology.Name, c.location(), nil), discovery: discovery,
		conventions:   conventions,
		handledTopics: map[string]bool{}, ladderLabels: map[string]string{},
	}
	for _, name := range slices.Sorted(maps.Keys(discovery.Failures)) {
		w.writeFailureQueue(name)
	}
	for _, t := range discovery.Topics {
		w.handledTopics[t.Topic] = true
		if object := kafkatopology.GroupObject(t.Topic, t.Group()); o.Group != "" && o.Group != t.ConsumerGroup {
			w.Omit(object, "--consumer-group excludes it")
		} else if s, err := discovery.Spec(t); w.acceptOrOmit(object, t.Convention, err) {
			w.writeTopic(object, t, s)
		}
	}
	for _, t := range discovery.Topics {
		w.OmitIfUnmanaged(t.Topic)
		for _, name := range t.KafkaTopics() {
			w.omitIfUnhandled(name, "its topic is skipped")
		}
	}
	for name := range discovery.Cluster.Topics {
		w.omitIfUnhandled(name, "no consumer group reads it")
	}

	for _, object := range discovery.OtherReaders() {
		w.Omit(object, "it belongs to no topic, because it reads another topic's queue or a newer group has replaced it")
	}
	w.Unread = "Kafka's own topics, groups without offsets or members, ACLs, users and quotas"
	return w.Finish(), nil
}

type configWriter struct {
	*importconfig.StreamWriter
	discovery   kafkadiscover.Found
	conventions []topology.Convention
	// handledTopics has the Kafka topics that are written or left out.
	handledTopics map[string]bool
	// ladderLabels has the label of each written ladder (a topic's set of hold queues), keyed by its first hold queue.
	// Under the spring convention, consumer groups share a ladder.
	ladderLabels map[string]string
}

func (w *configWriter) omitIfUnhandled(name, reason string) {
	if !w.handledTopics[name] {
		w.handledTopics[name] = true
		w.Omit(name, reason)
	}
}

// acceptOrOmit reports whether an object can be written. If err is set or the convention was not selected, it records
// the object as omitted.
func (w *configWriter) acceptOrOmit(object string, c topology.Convention, err error) bool {
	switch {
	case err != nil:
		w.Omit(object, err.Error())
	case !slices.Contains(w.conventions, c):
		w.Omit(object, "it has the convention "+string(c)+", which --convention excludes")
	default:
		return true
	}
	return false
}

func importID(name string, names topology.Names, extraParams ...string) string {
	return importconfig.ImportID(name, names.Convention, names.ConsumerGroup, extraParams...)
}

func (w *configWriter) writeFailureQueue(name string) {
	w.handledTopics[name] = true
	q, err := w.discovery.FailureQueue(name)
	if !w.acceptOrOmit(name, q.Convention, err) {
		return
	}
	topic := "" // the import id needs the topic if the queue's name does not imply it
	if q.Name != "" {
		topic = q.Topic
	}
	body := w.FailureQueue(q.Role, name, q.Names, importID(name, q.Names, "topic", topic))
	importconfig.SetText(body, "name", q.Name)
	writeTopicOptions(body, q.TopicOptions)
	if q.AllowMessageLoss {
		body.SetAttributeValue("allow_message_loss", cty.True)
		w.Note(q.Topic, "%q deletes unread messages after %s: to keep them, remove its retention, and "+
			"allow_message_loss from it and its topics", name, topology.FormatDuration(q.Retention))
	}
	w.noteSizeLimit(q.Topic, name, q.TopicOptions)
}

// noteSizeLimit adds a note if a hold, dead-letter or parked queue has the same size limit as its work topic. Consumers
// add headers when they republish a failed record to such a queue, so the record may not fit.
func (w *configWriter) noteSizeLimit(topic, queue string, o kafkatopology.TopicOptions) {
	limit := kafkatopology.Limit(w.discovery.Cluster.Topics[topic].Configs[kafkatopology.MaxMessageBytes])
	if int64(o.MaxMessageBytes+kafkatopology.HeaderBytes) == limit {
		w.Note(topic, "%q has no space for the headers of a copy of the largest record: raise its max_message_bytes to %d",
			queue, limit)
	}
}

// writeLadder writes the resource for a topic's hold queues, and returns the value of the topic's hold_queues
// attribute. If that resource would change the queues, it is omitted, and the value lists the queues by name.
func (w *configWriter) writeLadder(t kafkadiscover.Topic) hclwrite.Tokens {
	firstHoldQueue := t.Holds[0].Topic
	l, err := w.discovery.Ladder(t)
	var queues []cty.Value
	for tier, hold := range t.Holds {
		w.handledTopics[hold.Topic] = true
		if err != nil {
			w.Omit(hold.Topic, err.Error())
		} else if w.ladderLabels[firstHoldQueue] == "" {
			w.Adopted = append(w.Adopted, hold.Topic)
		}
		queues = append(queues, cty.ObjectVal(map[string]cty.Value{
			"delay": cty.StringVal(topology.FormatDuration(l.Delays[tier])), "name": cty.StringVal(hold.Topic),
		}))
	}
	if err != nil {
		return hclwrite.TokensForValue(cty.TupleVal(queues))
	}
	if w.ladderLabels[firstHoldQueue] == "" {
		w.ladderLabels[firstHoldQueue] = w.LabelOf(ladderType, t.WorkName())
		body := w.Import(ladderType, w.ladderLabels[firstHoldQueue], importID(t.Topic, t.Names))
		importconfig.SetText(body, "topic", t.Topic)
		w.SetConvention(body, t.Convention, t.ConsumerGroup)
		body.SetAttributeValue("delays", importconfig.Durations(l.Delays))
		writeTopicOptions(body, l.TopicOptions)
		w.noteSizeLimit(t.Topic, firstHoldQueue, l.TopicOptions)
	}
	return hclwrite.TokensForTraversal(importconfig.Traversal(ladderType, w.ladderLabels[firstHoldQueue], "queues"))
}

func (w *configWriter) writeTopic(object string, t kafkadiscover.Topic, s kafkatopology.Spec) {
	var holdQueues hclwrite.Tokens
	if len(t.Holds) > 0 {
		holdQueues = w.writeLadder(t)
	}
	existing := ""
	if s.Existing {
		existing = "true"
	}
	w.UseStream(t.Topic, !s.Existing)
	body := w.Topic(object, s.Names, importID(s.Topic, s.Names, "existing", existing, "group_id", s.GroupID))
	importconfig.SetText(body, "group_id", s.GroupID)
	importconfig.SetBool(body, "existing", s.Existing)
	importconfig.SetBool(body, "allow_message_loss", s.AllowMessageLoss)
	if s.ReplayTopic != nil {
		body.SetAttributeValue("replay_topic", cty.BoolVal(*s.ReplayTopic))
	}
	if s.ReplayRetention > 0 {
		importconfig.SetText(body, "replay_retention", topology.FormatDuration(s.ReplayRetention))
	}
	if t.Replay != "" {
		w.handledTopics[t.Replay], w.Adopted = true, append(w.Adopted, t.Replay)
	}
	writeTopicOptions(body, s.TopicOptions)
	if limit := s.ExtraConfigs[kafkatopology.AgeLimit]; limit != "" {
		configs := map[string]cty.Value{kafkatopology.AgeLimit: cty.StringVal(limit)}
		body.SetAttributeValue("extra_configs", cty.MapVal(configs))
		w.Note(t.WorkName(), "it refuses old timestamps, which stops MirrorMaker 2: remove %s from extra_configs "+
			"unless you need it", kafkatopology.AgeLimit)
	}
	w.EndTopic(body, t.WorkName(), s.DeadLetterQueue, s.ParkedQueue, s.Retry)
	if holdQueues != nil {
		retry := map[string]cty.Value{"strategy": cty.StringVal(string(topology.Republish))}
		body.SetAttributeValue("retry", cty.ObjectVal(retry))
		body.SetAttributeRaw("hold_queues", holdQueues)
	}
}

func writeTopicOptions(body *hclwrite.Body, o kafkatopology.TopicOptions) {
	importconfig.SetNumber(body, "partitions", int64(max(0, o.Partitions)))
	if o.Retention == kafkatopology.Forever {
		importconfig.SetText(body, "retention", "forever")
	} else if o.Retention > 0 {
		importconfig.SetText(body, "retention", topology.FormatDuration(o.Retention))
	}
	importconfig.SetNumber(body, "max_message_bytes", int64(max(0, o.MaxMessageBytes)))
}

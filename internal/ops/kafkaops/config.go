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

// WriteConfig reads a cluster and writes its configuration. An apply of it changes nothing on the cluster.
func WriteConfig(ctx context.Context, broker *Broker, o importconfig.Options) (*importconfig.File, error) {
	possible := kafkatopology.Conventions()
	chosen, err := o.Chosen(possible, "Kafka: use one of "+topology.QuotedList(possible))
	if err != nil {
		return nil, err
	}
	c, found, err := broker.find(ctx)
	if err != nil {
		return nil, err
	}
	w := &configWriter{
		Streams: importconfig.NewStreams(kafkatopology.Name, c.where(), nil), found: found, chosen: chosen,
		handled: map[string]bool{}, ladders: map[string]string{},
	}
	for _, name := range slices.Sorted(maps.Keys(found.Failures)) {
		w.failureQueue(name)
	}
	for _, t := range found.Topics {
		w.handled[t.Topic] = true
		if object := kafkatopology.GroupObject(t.Topic, t.Group()); o.Group != "" && o.Group != t.ConsumerGroup {
			w.Leave(object, "--consumer-group excludes it")
		} else if s, err := found.Spec(t); w.accepts(object, t.Convention, err) {
			w.topic(object, t, s)
		}
	}
	for _, t := range found.Topics {
		for _, name := range t.KafkaTopics() {
			w.leaveRest(name, "its topic is skipped")
		}
	}
	for name := range found.Cluster.Topics {
		w.leaveRest(name, "no consumer group reads it")
	}
	return w.Finish(), nil
}

type configWriter struct {
	*importconfig.Streams
	found  kafkadiscover.Found
	chosen []topology.Convention
	// handled has the Kafka topics that are written or left out.
	handled map[string]bool
	// ladders has the label of each written ladder by its first hold queue. Under spring, groups share one.
	ladders map[string]string
}

func (w *configWriter) leaveRest(name, reason string) {
	if !w.handled[name] {
		w.handled[name] = true
		w.Leave(name, reason)
	}
}

// accepts leaves an object out if it has an error, or another convention than the chosen ones.
func (w *configWriter) accepts(object string, c topology.Convention, err error) bool {
	switch {
	case err != nil:
		w.Leave(object, err.Error())
	case !slices.Contains(w.chosen, c):
		w.Leave(object, "it has the convention "+string(c)+", which --convention excludes")
	default:
		return true
	}
	return false
}

func importID(name string, names topology.Names, own ...string) string {
	return importconfig.ImportID(name, names.Convention, names.ConsumerGroup, own...)
}

func (w *configWriter) failureQueue(name string) {
	w.handled[name] = true
	q, err := w.found.FailureQueue(name)
	if !w.accepts(name, q.Convention, err) {
		return
	}
	topic := "" // the import id needs it if the name does not tell it
	if q.Name != "" {
		topic = q.Topic
	}
	body := w.FailureQueue(q.Role, name, q.Names, importID(name, q.Names, "topic", topic))
	importconfig.SetText(body, "name", q.Name)
	topicOptions(body, q.TopicOptions)
	if q.AllowMessageLoss {
		body.SetAttributeValue("allow_message_loss", cty.True)
		w.Note(q.Topic, "%q deletes unread messages after %s: to keep them, remove its retention, and "+
			"allow_message_loss from it and its topics", name, topology.FormatDuration(q.Retention))
	}
	w.noteSize(q.Topic, name, q.TopicOptions)
}

// noteSize explains a max_message_bytes that only keeps the limit of a queue for copies as it is.
func (w *configWriter) noteSize(topic, queue string, o kafkatopology.TopicOptions) {
	limit := kafkatopology.Limit(w.found.Cluster.Topics[topic].Configs[kafkatopology.MaxMessageBytes])
	if int64(o.MaxMessageBytes+kafkatopology.HeaderBytes) == limit {
		w.Note(topic, "%q has no space for the headers of a copy of the largest record: raise its max_message_bytes to %d",
			queue, limit)
	}
}

// ladder writes a topic's ladder, and returns the value of its hold_queues. Those are names if the ladder's resource
// would change them.
func (w *configWriter) ladder(t kafkadiscover.Topic) hclwrite.Tokens {
	first := t.Holds[0].Topic
	l, err := w.found.Ladder(t)
	var queues []cty.Value
	for tier, hold := range t.Holds {
		if w.handled[hold.Topic] = true; err != nil {
			w.Leave(hold.Topic, err.Error())
		} else if w.ladders[first] == "" {
			w.Adopted = append(w.Adopted, hold.Topic)
		}
		queues = append(queues, cty.ObjectVal(map[string]cty.Value{
			"delay": cty.StringVal(topology.FormatDuration(l.Delays[tier])), "name": cty.StringVal(hold.Topic),
		}))
	}
	if err != nil {
		return hclwrite.TokensForValue(cty.TupleVal(queues))
	}
	if w.ladders[first] == "" {
		w.ladders[first] = w.LabelOf(ladderType, t.WorkName())
		body := w.Import(ladderType, w.ladders[first], importID(t.Topic, t.Names))
		importconfig.SetText(body, "topic", t.Topic)
		w.Scheme(body, t.Convention, t.ConsumerGroup)
		body.SetAttributeValue("delays", importconfig.Durations(l.Delays))
		topicOptions(body, l.TopicOptions)
		w.noteSize(t.Topic, first, l.TopicOptions)
	}
	return hclwrite.TokensForTraversal(importconfig.Traversal(ladderType, w.ladders[first], "queues"))
}

func (w *configWriter) topic(object string, t kafkadiscover.Topic, s kafkatopology.Spec) {
	var holds hclwrite.Tokens
	if len(t.Holds) > 0 {
		holds = w.ladder(t)
	}
	existing := ""
	if s.Existing {
		existing = "true"
	}
	body := w.Topic(object, s.Names, importID(s.Topic, s.Names, "existing", existing, "group_id", s.GroupID))
	importconfig.SetText(body, "group_id", s.GroupID)
	if s.Existing {
		body.SetAttributeValue("existing", cty.True)
	}
	if s.AllowMessageLoss {
		body.SetAttributeValue("allow_message_loss", cty.True)
	}
	if s.ReplayTopic != nil {
		body.SetAttributeValue("replay_topic", cty.BoolVal(*s.ReplayTopic))
	}
	if t.Replay != "" {
		w.handled[t.Replay], w.Adopted = true, append(w.Adopted, t.Replay)
	}
	topicOptions(body, s.TopicOptions)
	w.EndTopic(body, t.WorkName(),
		importconfig.Failures{DeadLetterQueue: s.DeadLetterQueue, ParkedQueue: s.ParkedQueue, Retry: s.Retry})
	if holds != nil {
		retry := map[string]cty.Value{"strategy": cty.StringVal(string(topology.Republish))}
		body.SetAttributeValue("retry", cty.ObjectVal(retry))
		body.SetAttributeRaw("hold_queues", holds)
	}
}

func topicOptions(body *hclwrite.Body, o kafkatopology.TopicOptions) {
	if o.Partitions > 0 {
		body.SetAttributeValue("partitions", cty.NumberIntVal(int64(o.Partitions)))
	}
	if o.Retention == kafkatopology.Forever {
		importconfig.SetText(body, "retention", "forever")
	} else if o.Retention > 0 {
		importconfig.SetText(body, "retention", topology.FormatDuration(o.Retention))
	}
	if o.MaxMessageBytes > 0 {
		body.SetAttributeValue("max_message_bytes", cty.NumberIntVal(int64(o.MaxMessageBytes)))
	}
}

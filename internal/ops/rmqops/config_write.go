package rmqops

import (
	"github.com/hashicorp/hcl/v2/hclwrite"
	"github.com/zclconf/go-cty/cty"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops/importconfig"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/rmqdiscover"
)

// Types of the provider's resources.
const (
	typeDeadLetter = "redeliver_rabbitmq_dead_letter_queue"
	typeParked     = "redeliver_rabbitmq_parked_queue"
	typeLadder     = "redeliver_rabbitmq_hold_ladder"
	typeTopic      = "redeliver_rabbitmq_topic"
	typeExchange   = "redeliver_rabbitmq_exchange"
	typeBinding    = "redeliver_rabbitmq_binding"
	typePolicy     = "redeliver_rabbitmq_policy"
)

// topic writes a topic's resources and their import blocks.
func (w *configWriter) topic(t rmqdiscover.Topic) {
	label := w.Label(t.Topic)
	for _, note := range t.Notes {
		w.Note(t.Topic, "%s", note)
	}
	all, err := w.v.Objects(t)
	if err != nil {
		w.Note(t.Topic, "%v", err)
	}
	for _, objects := range all {
		for _, q := range objects.Queues {
			w.owned[destination{name: q.Name}] = true
		}
		for _, e := range objects.Exchanges {
			w.owned[destination{e.Name, true}] = true
		}
	}
	if t.DeadLetterQueue != "" {
		w.failureQueue(t, typeDeadLetter, label, topology.RoleDeadLetter)
	}
	if t.ParkedQueue != "" {
		w.failureQueue(t, typeParked, label, topology.RoleParked)
	}
	if t.Ladder {
		w.ladder(t, label)
	}
	if t.WorkQueue {
		w.work(t, label)
	}
}

// resource writes an import block, and begins its resource with the attributes that identify the topic.
func (w *configWriter) resource(t rmqdiscover.Topic, kind, label, topicAttribute, name string) *hclwrite.Body {
	made := w.Import(kind, label, importIDOf(t.Identity, name))
	made.SetAttributeValue(topicAttribute, importconfig.Text(t.Topic))
	made.SetAttributeValue("vhost", importconfig.Text(t.VHost))
	w.Scheme(made, t.Convention, t.ConsumerGroup)
	return made
}

func (w *configWriter) failureQueue(t rmqdiscover.Topic, kind, label string, role topology.Role) {
	name, own := t.DeadLetterQueue, ""
	derived := t.DeadLetterQueueName()
	if role == topology.RoleParked {
		name, derived = t.ParkedQueue, t.ParkedQueueName()
	}
	if name != derived {
		own = name
	}
	body := w.resource(t, kind, label, "topic", own)
	if own != "" {
		body.SetAttributeValue("name", importconfig.Text(own))
	}
	w.addresses[destination{name: name}] = address{kind, label}
	s := w.v.FailureSpec(t, name)
	if s.QueueType != "" {
		body.SetAttributeValue("work_queue_type", importconfig.Text(string(s.QueueType)))
	}
	build := s.BuildDeadLetterQueue
	if role == topology.RoleParked {
		build = s.BuildParkedQueue
	}
	if objects, err := build(); err == nil {
		w.beyond(body, t, objects.Queues)
	}
}

func (w *configWriter) ladder(t rmqdiscover.Topic, label string) {
	s := t.LadderSpec()
	body := w.resource(t, typeLadder, label, "topic", "")
	body.SetAttributeValue("delays", importconfig.Durations(s.HoldDelays))
	if s.JitterShards > 1 {
		body.SetAttributeValue("jitter_shards", cty.NumberIntVal(int64(s.JitterShards)))
		body.SetAttributeValue("jitter_factor", cty.NumberFloatVal(s.JitterFactor))
	}
	if s.SequenceShards > 0 {
		body.SetAttributeValue("sequence_shards", cty.NumberIntVal(int64(s.SequenceShards)))
	}
	if objects, err := s.BuildLadder(); err == nil {
		w.beyond(body, t, objects.Queues)
	}
}

func (w *configWriter) work(t rmqdiscover.Topic, label string) {
	s := t.Spec
	body := w.resource(t, typeTopic, label, "name", "")
	if s.QueueType != "" {
		body.SetAttributeValue("queue_type", importconfig.Text(string(s.QueueType)))
	}
	switch s.DeadLetterQueue {
	case "":
		body.SetAttributeValue("allow_message_loss", cty.True)
	case t.DeadLetterQueue:
		body.SetAttributeTraversal("dead_letter_queue", importconfig.Traversal(typeDeadLetter, label, "name"))
	default:
		body.SetAttributeValue("dead_letter_queue", importconfig.Text(s.DeadLetterQueue))
	}
	if t.ParkedQueue != "" {
		body.SetAttributeTraversal("parked_queue", importconfig.Traversal(typeParked, label, "name"))
	}
	if len(s.HoldDelays) > 0 {
		body.SetAttributeTraversal("hold_queues", importconfig.Traversal(typeLadder, label, "queues"))
	}
	if s.Sequenced {
		body.SetAttributeValue("sequenced", cty.True)
	}
	if s.SequenceShards > 0 {
		body.SetAttributeValue("sequence_shards", cty.NumberIntVal(int64(s.SequenceShards)))
	}
	if s.DeliveryLimit > 0 {
		body.SetAttributeValue("delivery_limit", cty.NumberIntVal(int64(s.DeliveryLimit)))
	}
	if s.MaxPriority != nil {
		body.SetAttributeValue("max_priority", cty.NumberIntVal(int64(*s.MaxPriority)))
	}
	switch r := s.Retry; {
	case r.Strategy == topology.BrokerDelayed:
		body.SetAttributeValue("retry", cty.ObjectVal(map[string]cty.Value{
			"strategy": importconfig.Text(string(r.Strategy)), "delay_min": importconfig.Text(topology.FormatDuration(r.DelayMin)), "delay_max": importconfig.Text(topology.FormatDuration(r.DelayMax)),
		}))
	case !t.DefaultRetry:
		retry := map[string]cty.Value{"max_retries": cty.NumberIntVal(int64(r.MaxRetries))}
		if r.Strategy != "" {
			retry["strategy"] = importconfig.Text(string(r.Strategy))
		}
		body.SetAttributeValue("retry", cty.ObjectVal(retry))
	}
	w.bindings(body, s.Bindings)
	if objects, err := s.BuildWorkQueue(); err == nil {
		w.beyond(body, t, objects.Queues)
	}
}

// beyond writes the arguments and policy settings that the queues have in addition to their convention's.
func (w *configWriter) beyond(body *hclwrite.Body, t rmqdiscover.Topic, queues []rmqtopology.Queue) {
	extra, left := w.v.Extra(queues)
	if len(extra) > 0 {
		body.SetAttributeValue("extra_arguments", importconfig.Value(map[string]any(extra)))
	}
	if w.v.Merged(queues) {
		body.SetAttributeValue("merge_policy", cty.True)
	}
	w.dependsOn(body, queues)
	for _, text := range left {
		w.Note(t.Topic, "it differs from its convention, and the plan will show this: %s", text)
	}
}

// importIDOf returns the import id of one of a topic's resources. name is the queue's name, if the convention does not
// derive it.
func importIDOf(id rmqtopology.Identity, name string) string {
	return importconfig.ImportID(importconfig.Encoded(id.VHost)+"/"+importconfig.Encoded(id.Topic), id.Convention, id.ConsumerGroup, "name", name)
}

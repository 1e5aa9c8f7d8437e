package rmqops

import (
	"github.com/hashicorp/hcl/v2/hclwrite"
	"github.com/zclconf/go-cty/cty"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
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

// writeTopic writes a topic's resources and their import blocks.
func (w *configWriter) writeTopic(t rmqdiscover.Topic) {
	label := w.Label(t.Topic)
	for _, note := range t.Notes {
		w.Note(t.Topic, "%s", note)
	}
	objectSets, err := w.index.Objects(t)
	if err != nil {
		w.Note(t.Topic, "%v", err)
	}
	for _, objects := range objectSets {
		w.bindings = append(w.bindings, objects.Bindings...)
		for _, q := range objects.Queues {
			w.isManaged[destination{name: q.Name}] = true
		}
		for _, e := range objects.Exchanges {
			w.isManaged[destination{e.Name, true}] = true
		}
	}
	if t.DeadLetterQueue != "" {
		w.writeFailureQueue(t, typeDeadLetter, label, topology.RoleDeadLetter)
	}
	if t.ParkedQueue != "" {
		w.writeFailureQueue(t, typeParked, label, topology.RoleParked)
	}
	if t.Ladder {
		w.writeLadder(t, label)
	}
	if t.WorkQueue {
		w.writeWorkQueue(t, label)
	}
}

// beginResource writes an import block, and begins its resource with the attributes that identify the topic.
func (w *configWriter) beginResource(t rmqdiscover.Topic, kind, label, topicAttribute, name string) *hclwrite.Body {
	body := w.Import(kind, label, importIDOf(t.Identity, name))
	body.SetAttributeValue(topicAttribute, importconfig.Text(t.Topic))
	body.SetAttributeValue("vhost", importconfig.Text(t.VHost))
	w.SetConvention(body, t.Convention, t.ConsumerGroup)
	return body
}

func (w *configWriter) writeFailureQueue(t rmqdiscover.Topic, kind, label string, role topology.Role) {
	name, explicitName := t.DeadLetterQueue, ""
	derivedName := t.DeadLetterQueueName()
	if role == topology.RoleParked {
		name, derivedName = t.ParkedQueue, t.ParkedQueueName()
	}
	if name != derivedName {
		explicitName = name
	}
	body := w.beginResource(t, kind, label, "topic", explicitName)
	importconfig.SetText(body, "name", explicitName)
	w.addresses[destination{name: name}] = address{kind, label}
	s := w.index.FailureSpec(t, name)
	importconfig.SetText(body, "work_queue_type", string(s.QueueType))
	build := s.BuildDeadLetterQueue
	if role == topology.RoleParked {
		build = s.BuildParkedQueue
	}
	if objects, err := build(); err == nil {
		w.writeExtraSettings(body, t, objects.Queues)
	}
}

func (w *configWriter) writeLadder(t rmqdiscover.Topic, label string) {
	s := t.LadderSpec()
	body := w.beginResource(t, typeLadder, label, "topic", "")
	body.SetAttributeValue("delays", importconfig.Durations(s.HoldDelays))
	if s.JitterShards > 1 {
		body.SetAttributeValue("jitter_shards", cty.NumberIntVal(int64(s.JitterShards)))
		body.SetAttributeValue("jitter_factor", cty.NumberFloatVal(s.JitterFactor))
	}
	if s.SequenceShards > 0 {
		body.SetAttributeValue("sequence_shards", cty.NumberIntVal(int64(s.SequenceShards)))
	}
	if objects, err := s.BuildLadder(); err == nil {
		w.writeExtraSettings(body, t, objects.Queues)
	}
}

func (w *configWriter) writeWorkQueue(t rmqdiscover.Topic, label string) {
	s := t.Spec
	body := w.beginResource(t, typeTopic, label, "name", "")
	importconfig.SetText(body, "queue_type", string(s.QueueType))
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
		writeGuessedRetry(body, s)
	}
	w.writeAcknowledged(body, rmqplan.ImportedWarnings(s), nil)
	w.writeBindings(body, s.Bindings)
	if objects, err := s.BuildWorkQueue(); err == nil {
		w.writeExtraSettings(body, t, objects.Queues)
	}
}

func writeGuessedRetry(body *hclwrite.Body, s rmqtopology.Spec) {
	retry := map[string]cty.Value{"max_retries": cty.NumberIntVal(int64(s.Retry.MaxRetries))}
	if s.Retry.Strategy != "" {
		retry["strategy"] = importconfig.Text(string(s.Retry.Strategy))
	}
	if len(s.Retry.Delays) > 0 {
		retry["delays"] = importconfig.Durations(s.Retry.Delays)
	}

	importconfig.Comment(body, "A guess: the broker does not know how your consumers retry.")
	body.SetAttributeValue("retry", cty.ObjectVal(retry))
}

// writeExtraSettings writes the arguments and policy settings that the queues have in addition to their convention's.
func (w *configWriter) writeExtraSettings(body *hclwrite.Body, t rmqdiscover.Topic, queues []rmqtopology.Queue) {
	extra, differences := w.index.Extra(t.Convention, queues)
	if len(extra) > 0 {
		body.SetAttributeValue("extra_arguments", importconfig.Value(map[string]any(extra)))
	}

	limits := w.index.Limits(t.Convention, queues[0].Role, queues[0].Name)
	writeLimits(body, queues[0].Role, limits)
	if limits == nil && w.index.Merged(queues) {
		body.SetAttributeValue("merge_policy", cty.True)
	}
	w.writeDependsOn(body, queues)
	for _, text := range differences {
		w.Note(t.Topic, "it differs from its convention, and the plan will show this: %s", text)
	}
}

// importIDOf returns the import id of one of a topic's resources. name is the queue's name, if the convention does not
// derive it.
func importIDOf(id rmqtopology.Identity, name string) string {
	return importconfig.ImportID(importconfig.EscapeID(id.VHost)+"/"+importconfig.EscapeID(id.Topic), id.Convention,
		id.ConsumerGroup, "name", name)
}

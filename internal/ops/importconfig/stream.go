package importconfig

import (
	"maps"
	"slices"

	"github.com/hashicorp/hcl/v2/hclwrite"
	"github.com/zclconf/go-cty/cty"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// StreamWriter writes the resources of a broker that stores messages in streams: NATS, Redis or Kafka.
type StreamWriter struct {
	*File
	broker string
	// labels maps each written dead-letter or parked queue to its resource name. skipReasons maps each omitted object to
	// the reason.
	labels, skipReasons map[string]string
	// isStreamManaged has the streams that written topics read.
	isStreamManaged map[string]bool
}

// NewStreamWriter starts the file of a broker. location sets [File.Location].
func NewStreamWriter(broker, location string, unreadable []ops.UnreadableStream) *StreamWriter {
	w := &StreamWriter{File: NewFile(), broker: broker, labels: map[string]string{}, skipReasons: map[string]string{}}
	w.Location, w.Place = location, map[string]any{}
	w.isStreamManaged = map[string]bool{}
	for _, u := range unreadable {
		w.Omit(u.Stream, u.Reason)
	}
	return w
}

// Omit records why an object is left out.
func (w *StreamWriter) Omit(object, reason string) { w.skipReasons[object] = reason }

// UseStream records that a written topic reads a stream, and whether it manages that stream.
func (w *StreamWriter) UseStream(stream string, isManaged bool) {
	w.isStreamManaged[stream] = w.isStreamManaged[stream] || isManaged
}

// OmitIfUnmanaged lists a work stream that no written topic manages, unless it is listed already.
func (w *StreamWriter) OmitIfUnmanaged(stream string) {
	switch isManaged, isUsed := w.isStreamManaged[stream]; {
	case isManaged, w.skipReasons[stream] != "":
	case isUsed:
		w.Omit(stream, "its topics refer to it as an existing one, so Terraform does not manage it")
	default:
		w.Omit(stream, "all of its topics are skipped")
	}
}

// Finish completes and returns the file. It sorts the imported objects, and adds the omitted objects by name.
func (w *StreamWriter) Finish() *File {
	slices.Sort(w.Adopted)
	for _, name := range slices.Sorted(maps.Keys(w.skipReasons)) {
		w.Skip(name, w.skipReasons[name])
	}
	return w.File
}

var resourceKinds = map[topology.Role]string{topology.RoleWork: "topic", topology.RoleDeadLetter: "dead_letter_queue", topology.RoleParked: "parked_queue"}

func (w *StreamWriter) resourceType(role topology.Role) string {
	return "redeliver_" + w.broker + "_" + resourceKinds[role]
}

// FailureQueue begins the resource of a dead-letter or parked queue. Without an id, the apply creates the queue.
func (w *StreamWriter) FailureQueue(role topology.Role, stream string, names topology.Names, id string) *hclwrite.Body {
	w.labels[stream] = w.LabelOf(string(role), names.Base())
	if id != "" {
		w.Adopted = append(w.Adopted, stream)
	}
	body := w.Import(w.resourceType(role), w.labels[stream], id)
	SetText(body, "topic", names.Topic)
	w.SetConvention(body, names.Convention, names.ConsumerGroup)
	return body
}

// Topic begins the resource of a topic. The parameter object names the topic's NATS consumer or consumer group, and id
// is the import id.
func (w *StreamWriter) Topic(object string, names topology.Names, id string) *hclwrite.Body {
	w.Topics, w.Adopted = append(w.Topics, names.Base()), append(w.Adopted, object)
	body := w.Import(w.resourceType(topology.RoleWork), w.Label(names.Base()), id)
	SetText(body, "name", names.Topic)
	w.SetConvention(body, names.Convention, names.ConsumerGroup)
	return body
}

// EndTopic ends the resource of a topic. It refers to the queues that were written before.
func (w *StreamWriter) EndTopic(body *hclwrite.Body, topic, deadLetter, parked string, retry topology.RetryPolicy) {
	w.setQueueReference(body, topology.RoleDeadLetter, deadLetter)
	w.setQueueReference(body, topology.RoleParked, parked)
	body.SetAttributeValue("retry", cty.ObjectVal(map[string]cty.Value{"delays": Durations(retry.Delays)}))
	w.Note(topic, "the server does not know the retry policy, so retry is a guess: set the delays and max_retries that you want")
}

// setQueueReference sets an attribute to a queue's resource, or to its name if it has none.
func (w *StreamWriter) setQueueReference(body *hclwrite.Body, role topology.Role, queue string) {
	if label, isWritten := w.labels[queue]; isWritten {
		body.SetAttributeTraversal(resourceKinds[role], Traversal(w.resourceType(role), label, "name"))
	} else {
		SetText(body, resourceKinds[role], queue)
	}
}

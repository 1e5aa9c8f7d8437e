package sqsops

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/hcl/v2/hclwrite"
	"github.com/zclconf/go-cty/cty"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops/importconfig"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology/sqsdiscover"
)

// resourceTypes are the provider's resources on Amazon SQS, by the role of their queue.
var resourceTypes = map[topology.Role]string{
	topology.RoleWork: "redeliver_sqs_topic", topology.RoleDeadLetter: "redeliver_sqs_dead_letter_queue", topology.RoleParked: "redeliver_sqs_parked_queue",
}

// WriteConfig reads the queues of a region and writes their configuration.
func WriteConfig(ctx context.Context, broker *Broker, o importconfig.Options) (*importconfig.File, error) {
	conventions, err := o.SelectConventions(append(sqstopology.Conventions(), topology.Custom),
		"SQS: its queue names contain dots, which SQS does not allow")
	if err != nil {
		return nil, err
	}
	region, err := broker.Region(ctx, "")
	if err != nil {
		return nil, err
	}
	queues, err := region.Read(ctx, o.Prefix, true)
	if err != nil {
		return nil, err
	}
	w := &configWriter{File: importconfig.NewFile(), region: queues, addresses: map[string]address{}}
	w.write(queues.Resources(conventions, o.Group))
	w.Location, w.Place = "region "+region.Name, map[string]any{"region": region.Name, "account": queues.Where.Account}
	if queues.Where.Account != "" {
		w.Location += " of account " + queues.Where.Account
	}
	w.Unread = "SNS subscriptions, Lambda triggers, IAM policies and KMS keys"
	return w.File, nil
}

// configWriter writes resources of Amazon SQS.
type configWriter struct {
	*importconfig.File
	region *sqsdiscover.Region
	// addresses holds the resources written so far, by the name of their queue.
	addresses map[string]address
}

// address is where a resource is in the configuration.
type address struct {
	role  topology.Role
	label string
}

// write writes the resources, and lists the queues that are left out. Each group is either the queues of one topic or a
// single queue. A group's resources share a Terraform name (label), except that a second resource with the same role is
// named after its queue.
func (w *configWriter) write(groups [][]sqsdiscover.Resource) {
	skipReasons := maps.Clone(w.region.Unreadable)
	for name := range w.region.Queues {
		skipReasons[name] = "it matches none of the chosen conventions; add --convention custom to adopt it"
	}
	for _, group := range groups {
		first := group[0]
		if first.Mismatch != nil {
			skipReasons[first.Queue] = first.Mismatch.Error()
			continue
		}
		label := w.Label(cmp.Or(first.ID.Topic, strings.TrimSuffix(first.Queue, ".fifo")))
		for i, r := range group {
			if i > 0 && group[i-1].Role == r.Role {
				w.writeResource(r, w.Label(r.Queue))
			} else {
				w.writeResource(r, label)
			}
			delete(skipReasons, r.Queue)
		}
		if first.ID.Topic != "" {
			w.Topics = append(w.Topics, first.ID.Topic)
		}
	}
	w.Adopted = slices.Sorted(maps.Keys(w.addresses))
	for _, name := range slices.Sorted(maps.Keys(skipReasons)) {
		w.Skip(name, skipReasons[name])
	}
}

// writeResource writes a resource and the block that imports it.
func (w *configWriter) writeResource(r sqsdiscover.Resource, label string) {
	topic := "" // the import id needs the topic if the queue's name does not imply it
	if r.Failure.Name != "" {
		topic = r.ID.Topic
	}
	body := w.Import(resourceTypes[r.Role], label, importconfig.ImportID(r.ID.ARN(r.Queue), r.ID.Convention, r.ID.ConsumerGroup, "topic", topic))
	if r.Role == topology.RoleWork {
		importconfig.SetText(body, "name", r.ID.Topic)
	} else {
		importconfig.SetText(body, "topic", r.ID.Topic)
		importconfig.SetText(body, "name", r.Failure.Name)
	}
	w.SetConvention(body, r.ID.Convention, r.ID.ConsumerGroup)
	importconfig.SetBool(body, "fifo", r.ID.FIFO)
	if r.Role == topology.RoleWork {
		w.writeTopic(body, r.Spec.Explicit())
	} else {
		writeFailureQueue(body, r.Failure)
	}
	w.addresses[r.Queue] = address{r.Role, label}
}

func writeFailureQueue(body *hclwrite.Body, e sqstopology.FailureQueue) {
	switch names := e.SourceQueues; len(names) {
	case 0:
		importconfig.SetText(body, "allowed_sources", string(e.Sources))
	case 1:
		importconfig.SetText(body, "source_queue", names[0])
	default:
		importconfig.SetTexts(body, "source_queues", names)
	}
	writeSettings(body, e.QueueSettings)
}

func (w *configWriter) writeTopic(body *hclwrite.Body, s sqstopology.Spec) {
	w.setQueueReference(body, "dead_letter_queue", s.DeadLetterQueue)
	w.setQueueReference(body, "parked_queue", s.ParkedQueue)
	importconfig.SetText(body, "dead_letter_kms_key", s.DeadLetterKMSKey)
	importconfig.SetText(body, "dead_letter_via", string(s.DeadLetterVia))
	switch target := w.region.Queues[s.DeadLetterQueue]; {
	case s.DeadLetterQueue == "":
		// A new redrive policy would change the queue for its present consumers, so the plan asks.
		w.Note(s.Topic, "it has no dead-letter queue, so the plan fails until you choose: set dead_letter_queue and "+
			"lower retry.max_retries to %d or less, or set allow_message_loss to let the Go consumer delete failed "+
			"messages", sqstopology.MaxReceives-1)
	case target == nil:
		w.Note(s.Topic, "it redrives to queue %q, which does not exist or cannot be read", s.DeadLetterQueue)
	case !target.Allows(s.ARN(s.WorkQueueName())):
		w.Note(s.Topic, "it redrives to queue %q, whose redrive allow policy excludes it; add it to that policy, or redeliver verify will fail", s.DeadLetterQueue)
	}
	retry := map[string]cty.Value{"max_retries": cty.NumberIntVal(int64(s.Retry.MaxRetries))}
	if len(s.Retry.Delays) > 0 {
		retry["delays"] = importconfig.Durations(s.Retry.Delays)
	}
	importconfig.Comment(body, "A guess from the queue's settings: SQS does not know how your consumers retry.")
	body.SetAttributeValue("retry", cty.ObjectVal(retry))
	writeSettings(body, s.QueueSettings)
}

// setQueueReference sets an attribute to the name of a queue. It refers only to resources that are already written, so
// a cycle of redrive policies is no cycle for Terraform.
func (w *configWriter) setQueueReference(body *hclwrite.Body, attribute, queue string) {
	to, hasResource := w.addresses[queue]
	if !hasResource {
		importconfig.SetText(body, attribute, queue)
		return
	}
	name := hclwrite.TokensForTraversal(importconfig.Traversal(resourceTypes[to.role], to.label, "name"))
	// A topic resource's name attribute lacks the queue's .fifo suffix, so append it.
	if to.role == topology.RoleWork && w.region.Queues[queue].FIFO() {
		name = hclwrite.TokensForFunctionCall("format", hclwrite.TokensForValue(importconfig.Text("%s.fifo")), name)
	}
	body.SetAttributeRaw(attribute, name)
}

// writeSettings writes the queue settings that differ from their defaults.
func writeSettings(body *hclwrite.Body, q sqstopology.QueueSettings) {
	if q.ZeroVisibility {
		importconfig.SetText(body, "visibility_timeout", topology.FormatDuration(0))
	}
	importconfig.SetDuration(body, "visibility_timeout", q.VisibilityTimeout)
	importconfig.SetDuration(body, "retention", q.Retention)
	importconfig.SetDuration(body, "delay", q.Delay)
	importconfig.SetDuration(body, "receive_wait", q.ReceiveWait)
	importconfig.SetDuration(body, "kms_data_key_reuse", q.KMSDataKeyReuse)
	importconfig.SetText(body, "encryption", q.SSE)
	importconfig.SetText(body, "kms_key", q.KMSKey)
	importconfig.SetText(body, "deduplication_scope", q.DeduplicationScope)
	importconfig.SetText(body, "throughput_limit", q.ThroughputLimit)
	importconfig.SetNumber(body, "max_message_size", int64(q.MaxMessageSize))
	importconfig.SetBool(body, "content_based_deduplication", q.ContentBasedDeduplication)
	if q.Policy != "" {
		body.SetAttributeRaw("policy", policyTokens(q.Policy))
	}
	if len(q.Tags) > 0 {
		values := map[string]cty.Value{}
		for key, value := range q.Tags {
			values[key] = importconfig.Text(value)
		}
		body.SetAttributeValue("tags", cty.ObjectVal(values))
	}
}

// policyTokens formats an access policy as a readable jsonencode expression.
func policyTokens(policy string) hclwrite.Tokens {
	var document map[string]any
	err := json.Unmarshal([]byte(policy), &document)
	encoded, _ := json.Marshal(document) // decoded JSON always encodes

	// Keep the text if jsonencode would change a number, such as 1.0, because the plan would show a change.
	before, _ := sqstopology.CanonicalPolicy(policy)
	after, _ := sqstopology.CanonicalPolicy(string(encoded))
	if err != nil || before != after {
		return hclwrite.TokensForValue(importconfig.Text(policy))
	}

	return hclwrite.TokensForFunctionCall("jsonencode", hclwrite.TokensForValue(importconfig.Value(document)))
}

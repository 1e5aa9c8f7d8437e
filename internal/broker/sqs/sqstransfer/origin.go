package sqstransfer

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

const (
	// sourceARNAttribute is the system attribute that names the queue that redrove a message. A sender cannot set it.
	sourceARNAttribute = string(types.MessageSystemAttributeNameDeadLetterQueueSourceArn)
	// originLabel marks a message's origin, the name of the queue that it failed in. If the message has no space for
	// another attribute, originLabel and the origin are appended to the DataType of an existing attribute.
	originLabel = "." + topology.HeaderFailedIn + "."
	// maxDataTypeLength is the length limit of a data type with its labels.
	maxDataTypeLength = 256
)

var errOriginDoesNotFit = fmt.Errorf("the message has no space to record the queue that it failed in, so a replay "+
	"could not return it there: replay it first, or %s", transfer.AcceptTheLoss)

// readOriginLabel removes an origin label from a message's attributes, and stores the origin in the system attribute
// sourceARNAttribute instead.
func (q queue) readOriginLabel(m *types.Message) {
	for name, value := range m.MessageAttributes {
		dataType, origin, hasLabel := strings.Cut(aws.ToString(value.DataType), originLabel)
		if !hasLabel {
			continue
		}
		value.DataType = &dataType
		m.MessageAttributes[name] = value
		attributes := map[string]string{sourceARNAttribute: Sibling(q.source, origin).ARN}
		maps.Copy(attributes, m.Attributes) // the source of a later redrive takes precedence
		m.Attributes = attributes
	}
}

// Copier prepares the copies of messages that a move, a replay or an import sends to a queue.
type Copier struct {
	Manifest topology.Manifest
	To       transfer.Target
	// Queue is the target's name, and MaxSize its limit for a message, in bytes.
	Queue   string
	MaxSize int
	// Origin, if set, is recorded in moved messages that have no origin.
	Origin string
}

// Rewrite gives a message the attributes of its copy. A replay removes the retry history; a move records the origin.
// The result note is a sentence for the report, or "".
func (c Copier) Rewrite(m *types.Message) (note string, err error) {
	note, err = c.rewriteHistory(m)
	ms, _ := strconv.ParseInt(m.Attributes[string(types.MessageSystemAttributeNameSentTimestamp)], 10, 64)
	if _, has := m.MessageAttributes[topology.HeaderTimestamp]; !has && ms > 0 {
		text := topology.TimestampText(time.UnixMilli(ms))
		c.addDetail(m, topology.HeaderTimestamp, types.MessageAttributeValue{DataType: new("String"), StringValue: &text})
	}
	c.recordID(m)
	return note, err
}

func (c Copier) rewriteHistory(m *types.Message) (note string, err error) {
	attributes := map[string]types.MessageAttributeValue{}
	// Change a copy of the map, because the caller's filter may still refer to the original.
	maps.Copy(attributes, m.MessageAttributes)
	m.MessageAttributes = attributes
	if c.To.Replay {
		if !c.To.AcceptLoss && hasSymfonyStamp(m) {
			return "", topology.ErrSymfonyStamp
		}
		for _, name := range append(c.Manifest.Headers.ResetOnReplay(), c.Manifest.Headers.FirstSeen) {
			delete(attributes, name)
		}
		// The topic's consumers may use the shove library, which has its own attribute for the retry count.
		if sqstopology.MayUseShove(c.Manifest) {
			delete(attributes, topology.Shove.Headers().RetryCount)
		}
		n := topology.Replays(aws.ToString(attributes[topology.HeaderReplays].StringValue)) + 1
		c.shrink(m)
		c.addDetail(m, topology.HeaderReplays,
			types.MessageAttributeValue{DataType: new("Number"), StringValue: new(strconv.Itoa(int(n)))})
		return "", nil
	}
	name := topology.HeaderFailedIn
	// If the message has the naming convention's attribute for the origin, write to that, because it is read first.
	if _, has := attributes[c.Manifest.Headers.OriginalQueue]; has {
		name = c.Manifest.Headers.OriginalQueue
	}
	_, hasOrigin := attributes[name]
	source := m.Attributes[sourceARNAttribute]
	origin := source[strings.LastIndex(source, ":")+1:]
	if !hasOrigin {
		origin = cmp.Or(origin, c.Origin)
	}
	if origin == "" || origin == c.Queue || c.Queue == c.Manifest.WorkQueue.Name {
		return "", nil
	}
	candidate := types.Message{Body: m.Body, MessageAttributes: maps.Clone(attributes)}
	needsLabel := !hasOrigin && len(attributes) >= sqsapi.AttributesMax
	if !needsLabel {
		candidate.MessageAttributes[name] = types.MessageAttributeValue{DataType: new("String"), StringValue: &origin}
	}
	if needsLabel && !addOriginLabel(candidate.MessageAttributes, origin) ||
		Size(&candidate) > c.MaxSize && Size(m) <= c.MaxSize {
		if !c.To.AcceptLoss {
			return "", errOriginDoesNotFit
		}
		return "some copies have no space to record the queue that they failed in: to replay them, " +
			string(transfer.ChooseTarget) + ".", nil
	}
	if needsLabel {
		note = fmt.Sprintf("copies with %d attributes record their origin in the data type of one, as the label %q. "+
			"A replay removes it.", sqsapi.AttributesMax, topology.HeaderFailedIn)
	}
	m.MessageAttributes = candidate.MessageAttributes
	return note, nil
}

// hasSymfonyStamp is [topology.HasSymfonyStamp] for a message's body and attributes.
func hasSymfonyStamp(m *types.Message) bool {
	for _, value := range m.MessageAttributes {
		if topology.HasSymfonyStamp([]byte(aws.ToString(value.StringValue))) {
			return true
		}
	}
	return topology.HasSymfonyStamp([]byte(aws.ToString(m.Body)))
}

// addDetail sets an attribute, if that fits. It leaves space for the error and the origin, which a consumer adds if the
// message fails again.
func (c Copier) addDetail(m *types.Message, detail string, value types.MessageAttributeValue) {
	candidate := types.Message{Body: m.Body, MessageAttributes: maps.Clone(m.MessageAttributes)}
	_, replaces := m.MessageAttributes[detail]
	candidate.MessageAttributes[detail] = value
	attributeCount, h := len(candidate.MessageAttributes), c.Manifest.Headers.OfDeadLetter()
	for _, name := range []string{h.Error, cmp.Or(h.OriginalQueue, topology.HeaderFailedIn)} {
		if _, has := candidate.MessageAttributes[name]; !has {
			attributeCount++
		}
	}
	if (replaces || attributeCount <= sqsapi.AttributesMax) && Size(&candidate) <= c.MaxSize {
		m.MessageAttributes = candidate.MessageAttributes
	}
}

// impliedOrigin is the queue that a replay from the source would choose for a message that has no origin, or "".
func (o options) impliedOrigin() string {
	if o.Own != nil {
		return o.manifest.WorkQueue.Name
	}
	if o.manifest.Discovery == nil {
		return ""
	}
	topics := slices.DeleteFunc(slices.Clone(o.manifest.Discovery.Topics), func(m topology.Manifest) bool {
		return !slices.Contains(m.QueueNames(), o.source.Name)
	})
	if len(topics) != 1 || !topics[0].Owns("") {
		return ""
	}
	return topics[0].WorkQueue.Name
}

// addOriginLabel appends the origin to the data type of the first attribute that has space for it.
func addOriginLabel(attributes map[string]types.MessageAttributeValue, origin string) bool {
	for _, name := range slices.Sorted(maps.Keys(attributes)) {
		value := attributes[name]
		value.DataType = new(aws.ToString(value.DataType) + originLabel + origin)
		if len(*value.DataType) <= maxDataTypeLength {
			attributes[name] = value
			return true
		}
	}
	return false
}

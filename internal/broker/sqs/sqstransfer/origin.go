package sqstransfer

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

const (
	// sourceARN is the system attribute that names the queue that redrove a message. A sender cannot set it.
	sourceARN = string(types.MessageSystemAttributeNameDeadLetterQueueSourceArn)
	// originLabel precedes the origin in the data type of an attribute, if a message has no space for another one.
	originLabel = "." + topology.HeaderFailedIn + "."
	// maxDataType is the length limit of a data type with its labels.
	maxDataType = 256
)

var errOriginDoesNotFit = errors.New("the message has no space to record the queue that it failed in, so a replay " +
	"could not return it there: replay it first, or accept that (--accept-loss)")

// readOriginLabel restores a message that was moved with an origin label.
func (q queue) readOriginLabel(m *types.Message) {
	for name, value := range m.MessageAttributes {
		dataType, origin, labelled := strings.Cut(aws.ToString(value.DataType), originLabel)
		if !labelled {
			continue
		}
		value.DataType = &dataType
		m.MessageAttributes[name] = value
		attributes := map[string]string{sourceARN: Sibling(q.source, origin).ARN}
		maps.Copy(attributes, m.Attributes) // the source of a later redrive takes precedence
		m.Attributes = attributes
	}
}

// Copier prepares the copies that a run or an import sends to a queue.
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
// note is a sentence for the report, or "".
func (c Copier) Rewrite(m *types.Message) (note string, err error) {
	attributes := map[string]types.MessageAttributeValue{}
	maps.Copy(attributes, m.MessageAttributes) // a filter may have kept the original
	m.MessageAttributes = attributes
	if c.To.Replay {
		if !c.To.AcceptLoss && hasSymfonyStamp(m) {
			return "", topology.ErrSymfonyStamp
		}
		for _, name := range append(c.Manifest.Headers.Counts(), c.Manifest.Headers.FirstSeen) {
			delete(attributes, name)
		}
		if sqstopology.MayUseShove(c.Manifest) {
			delete(attributes, topology.Shove.Headers().RetryCount)
		}
		c.countReplay(m)
		return "", nil
	}
	name := topology.HeaderFailedIn
	if _, has := attributes[c.Manifest.Headers.OriginalQueue]; has { // readers prefer the convention's attribute
		name = c.Manifest.Headers.OriginalQueue
	}
	_, recorded := attributes[name]
	source := m.Attributes[sourceARN]
	origin := source[strings.LastIndex(source, ":")+1:]
	if !recorded {
		origin = cmp.Or(origin, c.Origin)
	}
	if origin == "" || origin == c.Queue || c.Queue == c.Manifest.WorkQueue.Name {
		return "", nil
	}
	with := types.Message{Body: m.Body, MessageAttributes: maps.Clone(attributes)}
	labelled := !recorded && len(attributes) >= sqsapi.AttributesMax
	if !labelled {
		with.MessageAttributes[name] = types.MessageAttributeValue{DataType: new("String"), StringValue: &origin}
	}
	if labelled && !addOriginLabel(with.MessageAttributes, origin) || Size(&with) > c.MaxSize && Size(m) <= c.MaxSize {
		if !c.To.AcceptLoss {
			return "", errOriginDoesNotFit
		}
		return "some copies have no space to record the queue that they failed in: replay them with --to.", nil
	}
	if labelled {
		note = fmt.Sprintf("copies with %d attributes record their origin in the data type of one, as the label %q. "+
			"A replay removes it.", sqsapi.AttributesMax, topology.HeaderFailedIn)
	}
	m.MessageAttributes = with.MessageAttributes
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

// countReplay counts a replay in an attribute, if that fits. It leaves space for the error and the origin, which a
// consumer adds if the message fails again.
func (c Copier) countReplay(m *types.Message) {
	with := types.Message{Body: m.Body, MessageAttributes: maps.Clone(m.MessageAttributes)}
	n := topology.Replays(aws.ToString(m.MessageAttributes[topology.HeaderReplays].StringValue)) + 1
	with.MessageAttributes[topology.HeaderReplays] = types.MessageAttributeValue{
		DataType: new("Number"), StringValue: new(strconv.Itoa(int(n))),
	}
	needed, h := len(with.MessageAttributes), c.Manifest.Headers.OfDeadLetter()
	for _, name := range []string{h.Error, cmp.Or(h.OriginalQueue, topology.HeaderFailedIn)} {
		if _, has := with.MessageAttributes[name]; !has {
			needed++
		}
	}
	if (n > 1 || needed <= sqsapi.AttributesMax) && Size(&with) <= c.MaxSize {
		m.MessageAttributes = with.MessageAttributes
	}
}

// impliedOrigin is the queue that a replay from the source would choose for a message that has no origin, or "".
func (o options) impliedOrigin() string {
	if o.Own != nil {
		return o.m.WorkQueue.Name
	}
	if o.m.Discovery == nil {
		return ""
	}
	users := slices.DeleteFunc(slices.Clone(o.m.Discovery.Topics), func(m topology.Manifest) bool {
		return !slices.Contains(m.QueueNames(), o.source.Name)
	})
	if len(users) != 1 || !users[0].Owns("") {
		return ""
	}
	return users[0].WorkQueue.Name
}

// addOriginLabel appends the origin to the data type of the first attribute that has space for it.
func addOriginLabel(attributes map[string]types.MessageAttributeValue, origin string) bool {
	for _, name := range slices.Sorted(maps.Keys(attributes)) {
		value := attributes[name]
		if value.DataType = new(aws.ToString(value.DataType) + originLabel + origin); len(*value.DataType) <= maxDataType {
			attributes[name] = value
			return true
		}
	}
	return false
}

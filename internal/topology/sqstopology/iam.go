package sqstopology

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// The SQS actions, as IAM policies name them. A batch call needs the same permission as the single call.
const (
	ActionReceive          = "sqs:ReceiveMessage"
	ActionDelete           = "sqs:DeleteMessage"
	ActionChangeVisibility = "sqs:ChangeMessageVisibility"
	ActionSend             = "sqs:SendMessage"
	ActionGetAttributes    = "sqs:GetQueueAttributes"
	ActionSetAttributes    = "sqs:SetQueueAttributes"
	ActionGetURL           = "sqs:GetQueueUrl"
	ActionCreate           = "sqs:CreateQueue"
	ActionDeleteQueue      = "sqs:DeleteQueue"
	ActionPurge            = "sqs:PurgeQueue"
	ActionListQueues       = "sqs:ListQueues"
	ActionListSources      = "sqs:ListDeadLetterSourceQueues"
	ActionListTags         = "sqs:ListQueueTags"
	ActionTag              = "sqs:TagQueue"
	ActionUntag            = "sqs:UntagQueue"
	ActionStartMove        = "sqs:StartMessageMoveTask"
	ActionCancelMove       = "sqs:CancelMessageMoveTask"
	ActionListMoves        = "sqs:ListMessageMoveTasks"
)

// The KMS actions that a queue with a KMS key needs.
const (
	actionDecrypt = "kms:Decrypt"
	actionDataKey = "kms:GenerateDataKey"
)

// managedKMSAlias is the key that AWS manages for SQS in every account. Its key policy admits every principal that may
// use the queue.
const managedKMSAlias = "alias/aws/sqs"

// AccessLambda is the execution role of an AWS Lambda function that consumes the topic.
const AccessLambda topology.AccessRole = "lambda"

type iamDocument struct {
	Version   string
	Statement []iamStatement
}

type iamStatement struct {
	Sid       string
	Effect    string
	Action    []string
	Resource  []string
	Condition map[string]map[string]string `json:",omitempty"`
}

// IAMPolicy returns the least permissions that role needs on an SQS topic, as a JSON identity policy for an IAM role or
// user. It has no unneeded action or queue. The returned notes explain what the policy allows and omits.
func IAMPolicy(m topology.Manifest, role topology.AccessRole) (document string, notes []string, err error) {
	if m.Broker != Name {
		return "", nil, fmt.Errorf("topic %q is not on Amazon SQS: build_iam_policy computes IAM policies; for RabbitMQ use build_permissions", m.Topic)
	}
	p := &iamPolicy{}
	switch role {
	case topology.AccessConsumer, topology.AccessConfirmingConsumer:
		p.allowReceive("Consume", m.WorkQueue)
		p.allowConsumerSends(m)
	case AccessLambda:
		p.allowReceive("Consume", m.WorkQueue)
		p.allow("EventSourceMapping", []string{ActionGetAttributes}, m.WorkQueue.ARN)
		p.allowConsumerSends(m)
		p.note("The function also needs permission to write its logs, such as the policy AWSLambdaBasicExecutionRole.")
	case topology.AccessPublisher, topology.AccessDelayedPublisher:
		p.allowSend("Publish", m.WorkQueue)
	case topology.AccessOperator:
		p.allowOperator(m)
	default:
		return "", nil, fmt.Errorf("access role %q is not known: use one of %s",
			role, topology.QuotedList(append(topology.AccessRoles(), AccessLambda)))
	}
	if p.hasUnknownKeys {
		p.note("A dead-letter or parked queue that is encrypted with an AWS KMS key needs permissions on that key too "+
			"(%s to send; %s to receive). Set the topic's dead_letter_kms_key and parked_kms_key to add the keys to its manifest.",
			actionDataKey+" and "+actionDecrypt, actionDecrypt)
	}
	return topology.EncodePolicy(iamDocument{Version: "2012-10-17", Statement: p.statements}), p.notes, nil
}

// allowConsumerSends grants permission to send to the dead-letter and parked queues, if the consumer sends to them.
func (p *iamPolicy) allowConsumerSends(m topology.Manifest) {
	if m.Final == topology.FinalPublish && m.DeadLetter != nil {
		p.allowSend("DeadLetter", m.DeadLetter.ManifestQueue)
		p.note("The consumer sends permanently failed messages to %q itself, with the reason (dead_letter_via = %q). "+
			"With %q it would need no permission to send.",
			m.DeadLetter.Name, ViaSend, ViaRedrive)
	}
	if m.Park == topology.ParkPublish && m.Parked != nil {
		p.allowSend("Park", m.Parked.ManifestQueue)
		p.note("The consumer sends unreadable messages to %q itself (park = %q).", m.Parked.Name, topology.ParkPublish)
	}
}

// allowOperator grants inspect and replay permissions.
func (p *iamPolicy) allowOperator(m topology.Manifest) {
	queues := []topology.ManifestQueue{m.WorkQueue}
	if m.DeadLetter != nil {
		queues = append(queues, m.DeadLetter.ManifestQueue)
		p.allowReceive("ReadDeadLetters", m.DeadLetter.ManifestQueue)
		p.allow("MoveDeadLetters", []string{ActionStartMove, ActionCancelMove, ActionListMoves, ActionListSources, ActionPurge}, m.DeadLetter.ARN)
		p.note("Inspecting a queue receives its messages, which hides them until they are released or their visibility " +
			"timeout expires. On a queue with a redrive policy, this counts toward maxReceiveCount.")
	}
	if m.Parked != nil {
		queues = append(queues, m.Parked.ManifestQueue)
		p.allowReceive("ReadParked", m.Parked.ManifestQueue)
		p.allow("PurgeParked", []string{ActionPurge}, m.Parked.ARN)
		p.note("SQS runs message move tasks only from dead-letter queues, so messages in %q are replayed by receiving and sending them.", m.Parked.Name)
	}
	if len(queues) > 1 {
		p.allowSend("Replay", m.WorkQueue)
	} else {
		p.note("Topic %q has neither a dead-letter nor a parked queue, so there is nothing to inspect or replay.", m.Topic)
	}
	var arns []string
	for _, q := range queues {
		arns = append(arns, q.ARN)
	}
	p.allow("Look", []string{ActionGetAttributes}, arns...)
}

// iamPolicy collects statements and notes.
type iamPolicy struct {
	statements []iamStatement
	notes      []string
	// hasUnknownKeys is true if, for some queue, it is unknown whether it has a KMS key.
	hasUnknownKeys bool
}

func (p *iamPolicy) note(format string, args ...any) {
	p.notes = append(p.notes, fmt.Sprintf(format, args...))
}

func (p *iamPolicy) allow(sid string, actions []string, arns ...string) {
	p.statements = append(p.statements, iamStatement{Sid: sid, Effect: "Allow", Action: actions, Resource: arns})
}

// allowReceive grants permission to receive and settle a queue's messages.
func (p *iamPolicy) allowReceive(sid string, q topology.ManifestQueue) {
	p.allow(sid, []string{ActionReceive, ActionDelete, ActionChangeVisibility}, q.ARN)
	p.allowKey(sid+"Key", []string{actionDecrypt}, q)
}

// allowSend grants permission to send to a queue. SQS also decrypts a new data key, to check it.
func (p *iamPolicy) allowSend(sid string, q topology.ManifestQueue) {
	p.allow(sid, []string{ActionSend}, q.ARN)
	p.allowKey(sid+"Key", []string{actionDataKey, actionDecrypt}, q)
}

// allowKey grants the use of a queue's KMS key. An alias is not a resource, so the grant covers the keys with
// that alias.
func (p *iamPolicy) allowKey(sid string, actions []string, q topology.ManifestQueue) {
	p.hasUnknownKeys = p.hasUnknownKeys || q.Attributes == nil
	key := q.Attributes[AttrKMSKey]
	id, _, err := ParseARN(q.ARN)
	if key == "" || key == managedKMSAlias || err != nil {
		return
	}
	prefix := fmt.Sprintf("arn:%s:kms:%s:%s:", id.Partition, id.Region, id.Account)
	resource, condition := key, map[string]map[string]string(nil)
	alias := key
	if strings.HasPrefix(key, "arn:") {
		parts := strings.SplitN(key, ":", 6)
		alias = parts[len(parts)-1]
		prefix = strings.TrimSuffix(key, alias)
	}
	switch {
	case strings.HasPrefix(alias, "alias/"):
		resource = prefix + "key/*"
		condition = map[string]map[string]string{"ForAnyValue:StringEquals": {"kms:ResourceAliases": alias}}
	case !strings.HasPrefix(key, "arn:"):
		resource = prefix + "key/" + key
	}
	p.statements = append(p.statements, iamStatement{Sid: sid, Effect: "Allow", Action: actions, Resource: []string{resource}, Condition: condition})
}

// addStatements joins policies. Statements with one purpose share their resources, because IAM limits a policy's size
// and refuses a repeated Sid.
func addStatements(documents ...iamDocument) iamDocument {
	sum := iamDocument{Version: documents[0].Version}
	// resources has the lists that each statement of the sum unites.
	var resources [][][]string

	for _, document := range documents {
		for _, s := range document.Statement {
			i := slices.IndexFunc(sum.Statement, func(other iamStatement) bool { return other.Sid == s.Sid })
			if i >= 0 && maps.EqualFunc(sum.Statement[i].Condition, s.Condition, maps.Equal) {
				resources[i] = append(resources[i], s.Resource)
				continue
			}

			if i >= 0 {
				s.Sid += strconv.Itoa(len(sum.Statement))
			}
			sum.Statement = append(sum.Statement, s)
			resources = append(resources, [][]string{s.Resource})
		}
	}

	for i := range sum.Statement {
		sum.Statement[i].Resource = topology.Union(resources[i]...)
	}
	return sum
}

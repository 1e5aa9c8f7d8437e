package sqstest

// Rule is a rule of Amazon SQS that an emulator breaks.
type Rule string

// These are the rules. [Deviation.AWS] describes each of them.
const (
	// RedriveAllowed: a queue that a redrive-allow policy does not name cannot redrive.
	RedriveAllowed Rule = "redrive-allow policy is enforced"
	// QueuePolicyEnforced: a queue policy that denies an action makes that action fail.
	QueuePolicyEnforced Rule = "queue policy is enforced"
	// TotalVisibility: a message stays invisible for 12 hours at most.
	TotalVisibility Rule = "12 hours of invisibility in total"
	// ReceiveAttempt: a ReceiveMessage call that repeats a ReceiveRequestAttemptId returns the same messages.
	ReceiveAttempt Rule = "a receive is repeated by its attempt id"
	// GroupBlocks: while a message of a group is in flight, nothing else of the group is delivered.
	GroupBlocks Rule = "a message in flight blocks its group"
	// CountsOnce: each receive raises a message's receive count by one, and nothing else raises it.
	CountsOnce Rule = "a receive counts once"
	// LongPollReturns: a long poll returns as soon as there are messages.
	LongPollReturns Rule = "a long poll returns with what there is"
	// Depths: the approximate counts match the queue's contents.
	Depths Rule = "approximate counts"
	// SystemAttributeNames: ReceiveMessage supports MessageSystemAttributeNames.
	SystemAttributeNames Rule = "MessageSystemAttributeNames"
	// RedriveValidated: a redrive policy is refused if its target is missing or of the other queue type.
	RedriveValidated Rule = "redrive policy is validated"
	// BatchErrors: a batch that is wrong as a whole is answered with a typed error.
	BatchErrors Rule = "typed errors of batches"
	// MoveTasks: messages can be moved by a task.
	MoveTasks Rule = "message-move tasks"
	// DeadLetterSource: a redriven message names its source queue.
	DeadLetterSource Rule = "DeadLetterQueueSourceArn"
	// DeadLetterSources: the queues that redrive to a queue can be listed.
	DeadLetterSources Rule = "ListDeadLetterSourceQueues"
	// EntryFails: an invalid entry of a batch fails, and the other entries succeed.
	EntryFails Rule = "an entry of a batch fails by itself"
)

// Deviation is a difference between an emulator and AWS.
type Deviation struct {
	Emulator Name
	Rule     Rule
	// AWS describes the behaviour of Amazon SQS, and Instead describes the emulator's.
	AWS, Instead string
}

// Deviates tells whether the emulator breaks a rule.
func (s *Service) Deviates(rule Rule) bool {
	_, ok := s.deviation(rule)
	return ok
}

func (s *Service) deviation(rule Rule) (Deviation, bool) {
	for _, d := range Deviations() {
		if d.Emulator == s.Name() && d.Rule == rule {
			return d, true
		}
	}
	return Deviation{}, false
}

// Deviations returns the known deviations, each proven in deviations_test.go. One is omitted because its proof needs
// too many messages: no emulator refuses a receive at 120,000 messages in flight.
func Deviations() []Deviation {
	const (
		redriveAllowRule = "a queue can redrive only into a queue whose redrive-allow policy names it"
		queuePolicyRule  = "what a queue's policy denies is denied"
		visibilityRule   = "a message stays invisible for 12 hours at most, counted from its receive"
		attemptIDRule    = "a receive that is repeated under its ReceiveRequestAttemptId within five minutes " +
			"returns the same messages"
		redriveRule   = "a redrive policy has to name a queue that is there, of the same type, and 1 to 1,000 receives"
		moveTaskRule  = "StartMessageMoveTask moves the messages of a dead-letter queue"
		sourceARNRule = "a message that was redriven has the attribute DeadLetterQueueSourceArn"
		policyIgnored = "policies are accepted but not enforced"
	)
	return []Deviation{
		{LocalAWSSQS, RedriveAllowed, redriveAllowRule, policyIgnored},
		{LocalAWSSQS, QueuePolicyEnforced, queuePolicyRule, policyIgnored},
		{LocalAWSSQS, TotalVisibility, visibilityRule, "each visibility change restarts the limit"},
		{LocalAWSSQS, ReceiveAttempt, attemptIDRule, "it returns nothing while those are in flight"},
		{LocalAWSSQS, GroupBlocks, "nothing of a message group is received while a message of it is in flight", "its successors are"},
		{LocalAWSSQS, CountsOnce, "the receive count grows by one with each receive", "setting the visibility to 0 counts too"},
		{LocalAWSSQS, LongPollReturns, "a long poll returns when there is a message", "one for several messages waits its whole time, unless there are as many"},
		{LocalAWSSQS, Depths, "a message is among those that are visible, in flight or delayed", "one in flight is among the visible too"},
		{LocalAWSSQS, SystemAttributeNames, "system attributes are asked for by MessageSystemAttributeNames", "it knows AttributeNames only"},

		{FauxQS, RedriveAllowed, redriveAllowRule, policyIgnored},
		{FauxQS, QueuePolicyEnforced, queuePolicyRule, policyIgnored},
		{FauxQS, TotalVisibility, visibilityRule, "it can be hidden for 12 hours from any time on"},
		{FauxQS, ReceiveAttempt, attemptIDRule, "it returns nothing while those are in flight"},
		{FauxQS, RedriveValidated, redriveRule, "every policy is taken"},
		{FauxQS, DeadLetterSource, sourceARNRule, "it has none"},
		{FauxQS, EntryFails, "an entry of a batch with a handle that is none fails by itself", "it succeeds"},

		{MotoServer, RedriveAllowed, redriveAllowRule, "it drops the policy"},
		{MotoServer, QueuePolicyEnforced, queuePolicyRule, policyIgnored},
		{MotoServer, ReceiveAttempt, attemptIDRule, "it returns nothing while those are in flight"},
		{MotoServer, RedriveValidated, redriveRule, "a queue of the other type is taken"},
		{MotoServer, MoveTasks, moveTaskRule, "it answers with status 500"},
		{MotoServer, DeadLetterSource, sourceARNRule, "it has none"},

		{ElasticMQServer, RedriveAllowed, redriveAllowRule, policyIgnored},
		{ElasticMQServer, QueuePolicyEnforced, queuePolicyRule, policyIgnored},
		{ElasticMQServer, TotalVisibility, visibilityRule, "it can be hidden for 12 hours from any time on"},
		{ElasticMQServer, RedriveValidated, redriveRule, "a queue of the other type is taken"},
		{ElasticMQServer, BatchErrors, "a batch without entries is refused", "it succeeds"},
		{ElasticMQServer, DeadLetterSource, sourceARNRule, "its ARN has the region elasticmq, whatever the request has"},
	}
}

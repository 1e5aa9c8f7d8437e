package sqstopology

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// The rules of hazards that are neither audit rules nor warnings about a configuration.
const (
	HazardPolicyDenies = "policy-denies"
	HazardRedrives     = "dlq-redrives"
	HazardOtherKey     = "dlq-kms-key"
)

// Subject is a queue to judge, as it is or as an apply leaves it.
type Subject struct {
	Name, ARN string
	Role      topology.Role
	Live      Attributes
	// Manifest is the topic that uses the queue.
	Manifest topology.Manifest
	// HandlerTimeout is 0 if it is not known.
	HandlerTimeout time.Duration
	// IsConfigured says that a resource of the same plan sets the queue's attributes, and judges its access policy.
	IsConfigured bool
}

// Judgment is the verdict on the attributes of a queue that its topic does not state.
type Judgment struct {
	// Hazards delete, repeat or stop messages. If the queue cannot do its job, the hazard has a difference.
	Hazards []topology.Finding
	// Tolerated describes the ordinary attributes.
	Tolerated []topology.Finding
}

func (j *Judgment) warn(h topology.Finding) { j.Hazards = append(j.Hazards, h) }

// fail adds a hazard that verify reports as a difference of an attribute.
func (j *Judgment) fail(h topology.Finding, key, want, live string) {
	h.Difference = topology.Difference{
		Key: key, Want: want, Live: live, Meaning: topology.ChangesBehaviour,
		Explanation: h.Effect, Cause: h.Cause, Loss: h.Loss,
	}
	j.warn(h)
}

func (j *Judgment) tolerate(s Subject, predicate string) {
	j.Tolerated = append(j.Tolerated, topology.Finding{Effect: fmt.Sprintf("Queue %q %s.", s.Name, predicate)})
}

// Judge finds the attributes that delete, repeat or stop a queue's messages. Plans and verify both use it.
func Judge(s Subject) Judgment {
	var j Judgment
	if !s.IsConfigured {
		j.judgeAccess(s)
	}
	if s.Role == topology.RoleWork {
		if policy := s.Live.Managed()[AttrRedriveAllowPolicy]; policy != "" && s.isCustom() {
			j.tolerate(s, "accepts dead letters from "+allowedQueues(policy))
		}
		return j
	}

	j.judgeSources(s)
	j.judgeRetention(s)
	j.judgeSize(s)
	if !s.IsConfigured {
		j.judgeRedrive(s)
		j.judgeKey(s)
		j.judgeDelay(s)
	}
	return j
}

func (s Subject) work() Attributes { return Attributes(s.Manifest.WorkQueue.Attributes) }

func (s Subject) isCustom() bool { return s.Manifest.Convention == topology.Custom }

// receivesCopies reports whether consumers send to the queue themselves.
func (s Subject) receivesCopies() bool {
	if s.Role == topology.RoleParked {
		return s.Manifest.Park == topology.ParkPublish
	}
	return s.Manifest.Final == topology.FinalPublish
}

// denials has the effect of denying each action that messages need.
var denials = []struct{ action, effect string }{
	{ActionSend, "SQS refuses the messages that clients send."},
	{ActionReceive, "Consumers receive nothing, and SQS deletes the waiting messages when their retention ends."},
	{ActionDelete, "Each message that a consumer has handled is delivered again."},
	{ActionChangeVisibility, "Consumers cannot delay a retry, and a message with a slow handler is delivered twice."},
}

func (j *Judgment) judgeAccess(s Subject) {
	j.Hazards = slices.Concat(AuditSenders(s.Name, s.Live), Denials(s.Name, s.ARN, s.Live[AttrPolicy]))

	if len(j.Hazards) == 0 {
		j.noteAccess(s)
	}
}

// noteAccess notes the statements of an access policy, and what the effect of its denials depends on.
func (j *Judgment) noteAccess(s Subject) {
	var texts, dependencies []string
	for _, statement := range statementsOf(s.Live[AttrPolicy]) {
		text := statement.describe()
		if !statement.coversQueue(s.ARN) {
			text += " on other queues"
		}
		texts = append(texts, text)

		if dependency := statement.dependency(s.ARN); dependency != "" && !slices.Contains(dependencies, dependency) {
			dependencies = append(dependencies, dependency)
		}
	}
	if len(texts) == 0 {
		return
	}

	note := fmt.Sprintf("Queue %q has an access policy that %s.", s.Name, strings.Join(texts, ", and "))
	j.Tolerated = append(j.Tolerated, topology.Finding{Effect: topology.Sentences(note, strings.Join(dependencies, " "))})
}

// Denials reports the statements of an access policy that stop all of a queue's clients.
func Denials(name, arn, policy string) []topology.Finding {
	statements := statementsOf(policy)

	// A queue may shut out its own account, so that only SNS sends to it, or only another account consumes it.
	lacksOutsiders := func(action string) bool {
		return !slices.ContainsFunc(statements, func(s policyStatement) bool { return s.allowsOutsiders(arn, action) })
	}

	var hazards []topology.Finding
	for _, s := range statements {
		stopsEveryone := s.namesEveryone() || slices.ContainsFunc(s.messageActions(), lacksOutsiders)
		if !s.deniesClients(arn) || !stopsEveryone {
			continue
		}

		var actions, consequences []string
		for _, d := range denials {
			if s.coversAction(d.action) {
				actions = append(actions, strings.TrimPrefix(d.action, "sqs:"))
				consequences = append(consequences, d.effect)
			}
		}
		if len(actions) == 0 {
			continue
		}

		denial := fmt.Sprintf("denies %s to %s", strings.Join(actions, ", "), s.principals())
		hazards = append(hazards, topology.Finding{
			Rule:   HazardPolicyDenies,
			Key:    strings.Join(actions, "+") + "/" + strings.ReplaceAll(s.principals(), ", ", "+"),
			Title:  "The policy of a queue " + denial,
			Object: name,
			Effect: strings.Join(consequences, " "),
			Cause:  fmt.Sprintf("The policy of queue %q %s.", name, denial),
			Fix:    "Remove that statement from the queue's access policy.",
		})
	}
	return hazards
}

func (j *Judgment) judgeSources(s Subject) {
	work := s.Manifest.WorkQueue
	if s.Role != topology.RoleDeadLetter || s.Live.Allows(work.ARN) {
		return
	}

	stuck := "Failed messages"
	if s.receivesCopies() {
		stuck = "Messages that crash their consumers"
	}
	stuck += " stay in the work queue, and are redelivered until their retention period ends."
	cause := fmt.Sprintf("The %s of queue %q excludes queue %q.", AttrRedriveAllowPolicy, s.Name, work.Name)
	want := topology.CanonicalJSON(map[string]any{redrivePermission: "byQueue", redriveSources: []any{work.ARN}})

	j.fail(topology.Finding{
		Rule:   RuleRedriveDenied,
		Title:  "A queue refuses dead letters",
		Effect: stuck,
		Cause:  cause,
		Loss:   topology.LossPossible,
		Fix:    fmt.Sprintf("Add %q to that policy, or to the source_queues of the queue's resource.", work.Name),
	}, AttrRedriveAllowPolicy, want, s.Live[AttrRedriveAllowPolicy])
}

func (j *Judgment) judgeRetention(s Subject) {
	retention := s.Live.Retention()
	workRetention := s.work().Retention()
	restartsAge := s.Role == topology.RoleParked || s.Live.FIFO()
	retryTime := s.Manifest.Retry.MaxMessageAge(s.work().Delay(), s.HandlerTimeout)
	timeLeft, isTooShort := timeToInspect(retention, retryTime, restartsAge)

	kept := topology.FormatDuration(retention)
	h := topology.Finding{
		Rule: WarnShortDeadLife,
		Key:  kept,
		Loss: topology.LossPossible,
		Cause: fmt.Sprintf("The %s %q keeps messages for %s and topic %q for %s.",
			s.Role.Text(), s.Name, kept, s.Manifest.Topic, topology.FormatDuration(workRetention)),
		Fix: fmt.Sprintf("Raise that queue's retention to %s.", topology.FormatDuration(MaxRetention)),
	}

	switch {
	case expiresOnArrival(workRetention, retention, restartsAge):
		h.Title = "A dead letter may be deleted as it arrives"
		h.Effect = arrivalEffect
		if s.isCustom() { // existing queues are adopted unchanged
			j.warn(h)
			return
		}
		j.fail(h, AttrRetention, "at least "+seconds(workRetention), seconds(retention))

	case isTooShort && s.Manifest.Discovery == nil:
		h.Title = "A dead letter may be deleted soon after it arrives"
		h.Effect = fmt.Sprintf("A message that exhausts its retries is kept for only %s.", topology.FormatWait(timeLeft))
		h.Cause += fmt.Sprintf(" Retries take up to %s of that.", topology.FormatWait(retryTime))
		if retention == MaxRetention {
			h.Fix = "Shorten the retries."
		}
		j.warn(h)

	case retention < min(workRetention, DefaultRetention) && !s.IsConfigured:
		h.Title = "A queue deletes failed messages after " + kept
		h.Effect = "SQS silently deletes a failed message that is not replayed within " + kept + "."
		j.warn(h)

	case retention < MaxRetention:
		j.tolerate(s, "deletes failed messages after "+kept)
	}
}

const arrivalEffect = "SQS measures retention from the original send time, " +
	"so a message that fails late is silently deleted on arrival."

func (j *Judgment) judgeSize(s Subject) {
	size := s.Live.MaxMessageSize()
	workSize := s.work().MaxMessageSize()
	isOldDefault := size == OldMaxMessageSize && s.work()[AttrMaxMessageSize] == ""
	if size >= workSize || isOldDefault || s.Role == topology.RoleParked && s.IsConfigured {
		return
	}

	// A discovered manifest does not know whether consumers park messages.
	if s.Role == topology.RoleParked && !s.receivesCopies() && s.Manifest.Discovery == nil {
		j.tolerate(s, fmt.Sprintf("accepts messages of up to %d bytes, and consumers do not send to it", size))
		return
	}

	j.warn(topology.Finding{
		Rule:   WarnSmallDeadSize,
		Key:    strconv.Itoa(size),
		Title:  "A " + s.Role.Text() + " accepts smaller messages than its topic",
		Effect: sizeEffect,
		Cause: fmt.Sprintf("The %s %q accepts messages of up to %d bytes and topic %q of up to %d.",
			s.Role.Text(), s.Name, size, s.Manifest.Topic, workSize),
		Fix: fmt.Sprintf("Raise that queue's maximum message size to %d, or lower the topic's.", workSize),
	})
}

const sizeEffect = "SQS refuses a large message that fails."

// deadLetterName matches the usual names of dead-letter queues.
var deadLetterName = regexp.MustCompile(`(?i)dlq|dead[-_]?letter`)

// IsDeadLetterName reports whether a queue is named like a dead-letter queue. The dead-letter queues of SNS, Lambda and
// EventBridge can be recognised only by name.
func IsDeadLetterName(name string) bool { return deadLetterName.MatchString(name) }

func (j *Judgment) judgeRedrive(s Subject) {
	target, count, redrives := s.Live.RedriveTarget()
	if !redrives {
		return
	}

	moves := fmt.Sprintf("moves a message to queue %q after %s", nameOf(target), receives(count))
	isRetryStage := s.isCustom() && s.Role == topology.RoleDeadLetter && !IsDeadLetterName(s.Name)
	if isRetryStage && target != s.Manifest.WorkQueue.ARN {
		j.tolerate(s, moves)
		return
	}

	j.warn(topology.Finding{
		Rule:   HazardRedrives,
		Key:    nameOf(target),
		Title:  "A " + s.Role.Text() + " redrives its failed messages",
		Effect: redriveEffect,
		Cause:  fmt.Sprintf("The %s %q %s.", s.Role.Text(), s.Name, moves),
		Fix:    "Remove its " + AttrRedrivePolicy + ".",
	})
}

const redriveEffect = "Each inspection is a receive, so inspected messages leave the queue."

func (j *Judgment) judgeKey(s Subject) {
	key := s.Live[AttrKMSKey]
	namedKey := s.Manifest.QueueOf(s.Role).Attributes[AttrKMSKey]
	if key == "" || keyARN(s.ARN, key) == keyARN(s.ARN, namedKey) || s.Live.HasManagedKey() {
		return
	}

	if namedKey == "" && !s.receivesCopies() {
		j.tolerate(s, "has the KMS key "+key+", on which its operators need permission")
		return
	}

	attribute := "dead_letter_kms_key"
	if s.Role == topology.RoleParked {
		attribute = "parked_kms_key"
	}
	j.warn(topology.Finding{
		Rule:   HazardOtherKey,
		Key:    key,
		Title:  "A " + s.Role.Text() + " has a key that its topic does not name",
		Effect: keyEffect,
		Cause:  fmt.Sprintf("The %s %q has the KMS key %s.", s.Role.Text(), s.Name, key),
		Fix:    fmt.Sprintf("Set the topic's %s to that key, or restore the queue's encryption.", attribute),
	})
}

const keyEffect = "A client can send or receive only if it has permission on the queue's key. " +
	"The IAM policies that are built from the manifest do not grant it for this queue."

// keyARN expands a key's id or alias to the ARN that it means on a queue.
func keyARN(queueARN, key string) string {
	if key == "" || strings.HasPrefix(key, "arn:") {
		return key
	}
	if !strings.HasPrefix(key, "alias/") {
		key = "key/" + key
	}

	id, _, _ := ParseARN(queueARN)
	return fmt.Sprintf("arn:%s:kms:%s:%s:%s", id.Partition, id.Region, id.Account, key)
}

func (j *Judgment) judgeDelay(s Subject) {
	if delay := s.Live.Delay(); delay > 0 {
		j.tolerate(s, "hides a message that is sent to it for "+topology.FormatDuration(delay))
	}
}

// MissingQueue reports a topic's dead-letter or parked queue that does not exist, and that no apply creates.
func MissingQueue(name string, role topology.Role) topology.Finding {
	return topology.Finding{
		Rule:   RuleTargetMissing,
		Key:    name,
		Title:  fmt.Sprintf("Queue %q does not exist", name),
		Object: name, Loss: topology.LossCertain,
		Effect: fmt.Sprintf("The %s %q does not exist. %s", role.Text(), name, DeletionEffect(role)),
		Fix:    "Create it again. This provider's plan does not.",
	}
}

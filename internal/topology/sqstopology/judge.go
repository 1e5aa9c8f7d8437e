package sqstopology

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/drift"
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

// Risk is an attribute that deletes, repeats or stops messages.
type Risk struct {
	drift.Hazard
	// Fault is set if the queue cannot do its job, so that verify fails.
	Fault *topology.Difference
}

// Judgment is the verdict on the attributes of a queue that its topic does not state.
type Judgment struct {
	Risks []Risk
	// Tolerated describes the ordinary attributes.
	Tolerated []string
}

// Hazards returns the hazard of each risk.
func (j Judgment) Hazards() []drift.Hazard {
	var hazards []drift.Hazard
	for _, r := range j.Risks {
		hazards = append(hazards, r.Hazard)
	}
	return hazards
}

func (j *Judgment) warn(h drift.Hazard) { j.Risks = append(j.Risks, Risk{Hazard: h}) }

func (j *Judgment) fail(h drift.Hazard, d topology.Difference) {
	d.Meaning = topology.ChangesBehaviour
	j.Risks = append(j.Risks, Risk{Hazard: h, Fault: &d})
}

func (j *Judgment) tolerate(s Subject, predicate string) {
	j.Tolerated = append(j.Tolerated, fmt.Sprintf("Queue %q %s.", s.Name, predicate))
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
	{ActionSend, "SQS refuses the messages that they send."},
	{ActionReceive, "They receive nothing, and SQS deletes the waiting messages when their retention ends."},
	{ActionDelete, "Each message that they have handled is delivered again."},
	{ActionChangeVisibility, "They cannot delay a retry, and a message with a slow handler is delivered twice."},
}

func (j *Judgment) judgeAccess(s Subject) {
	for _, h := range BlockedSenders(s.Name, s.Live) {
		j.warn(h)
	}
	for _, h := range Denials(s.Name, s.ARN, s.Live[AttrPolicy]) {
		j.warn(h)
	}

	if len(j.Risks) == 0 {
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
	j.Tolerated = append(j.Tolerated, strings.Join(append([]string{note}, dependencies...), " "))
}

// Denials reports the statements of an access policy that stop all of a queue's clients.
func Denials(name, arn, policy string) []drift.Hazard {
	statements := statementsOf(policy)

	// A queue may shut out its own account, so that only SNS sends to it, or only another account consumes it.
	lacksOutsiders := func(action string) bool {
		return !slices.ContainsFunc(statements, func(s policyStatement) bool { return s.allowsOutsiders(arn, action) })
	}

	var hazards []drift.Hazard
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

		title := fmt.Sprintf("The policy of queue %q denies %s to %s", name, strings.Join(actions, ", "), s.principals())
		hazards = append(hazards, drift.Hazard{
			Rule:   HazardPolicyDenies,
			Cause:  strings.Join(actions, "+") + "/" + strings.ReplaceAll(s.principals(), ", ", "+"),
			Title:  title,
			Effect: title + ". " + strings.Join(consequences, " "),
			Fix:    "Remove that statement from the queue's access policy.",
		})
	}
	return hazards
}

// BlockedSenders is [AuditSenders] as a hazard.
func BlockedSenders(name string, queue Attributes) []drift.Hazard {
	var hazards []drift.Hazard
	for _, f := range AuditSenders(name, queue) {
		hazards = append(hazards, drift.Hazard{
			Rule:   string(f.Rule),
			Cause:  strings.Join(queue.BlockedServices(), "+"),
			Title:  fmt.Sprintf("AWS services cannot send to queue %q", name),
			Effect: f.Consequence,
			Fix:    f.Fix,
		})
	}
	return hazards
}

func (j *Judgment) judgeSources(s Subject) {
	work := s.Manifest.WorkQueue
	if s.Role != topology.RoleDeadLetter || s.Live.Allows(work.ARN) {
		return
	}

	stuck := "failed messages"
	if s.receivesCopies() {
		stuck = "messages that crash their consumers"
	}
	stuck += " stay in the work queue, and are redelivered until their retention period ends"

	j.fail(drift.Hazard{
		Rule:   string(RuleRedriveDenied),
		Title:  fmt.Sprintf("Queue %q refuses dead letters", s.Name),
		Effect: fmt.Sprintf("The %s of queue %q excludes queue %q, so %s.", AttrRedriveAllowPolicy, s.Name, work.Name, stuck),
		Fix:    fmt.Sprintf("Add %q to that policy, or to the source_queues of the queue's resource.", work.Name),
	}, topology.Difference{
		Key:         AttrRedriveAllowPolicy,
		Want:        topology.CanonicalJSON(map[string]any{redrivePermission: "byQueue", redriveSources: []any{work.ARN}}),
		Live:        s.Live[AttrRedriveAllowPolicy],
		Explanation: "the policy excludes the work queue: " + stuck,
	})
}

func (j *Judgment) judgeRetention(s Subject) {
	retention := s.Live.Retention()
	workRetention := s.work().Retention()
	restartsAge := s.Role == topology.RoleParked || s.Live.FIFO()
	retryTime := s.Manifest.Retry.MaxMessageAge(s.work().Delay(), s.HandlerTimeout)
	timeLeft, isTooShort := timeToInspect(retention, retryTime, restartsAge)

	kept := topology.FormatDuration(retention)
	h := drift.Hazard{
		Rule:  WarnShortDeadLife,
		Cause: kept,
		Effect: fmt.Sprintf("The %s %q keeps messages for %s and topic %q for %s. ",
			s.Role.Text(), s.Name, kept, s.Manifest.Topic, topology.FormatDuration(workRetention)),
		Fix: fmt.Sprintf("Raise that queue's retention to %s.", topology.FormatDuration(MaxRetention)),
	}

	switch {
	case expiresOnArrival(workRetention, retention, restartsAge):
		h.Title = fmt.Sprintf("A dead letter may be deleted as it arrives in queue %q", s.Name)
		h.Effect += arrivalEffect + "."
		if s.isCustom() { // existing queues are adopted unchanged
			j.warn(h)
			return
		}
		j.fail(h, topology.Difference{
			Key: AttrRetention, Want: "at least " + seconds(workRetention), Live: seconds(retention),
			Explanation: arrivalEffect,
		})

	case isTooShort && s.Manifest.Discovery == nil:
		h.Title = fmt.Sprintf("A dead letter may be deleted soon after it arrives in queue %q", s.Name)
		h.Effect += fmt.Sprintf("Retries take up to %s of that, so a message that exhausts them stays there for only %s.",
			topology.FormatWait(retryTime), topology.FormatWait(timeLeft))
		if retention == MaxRetention {
			h.Fix = "Shorten the retries."
		}
		j.warn(h)

	case retention < min(workRetention, DefaultRetention) && !s.IsConfigured:
		h.Title = fmt.Sprintf("Queue %q deletes failed messages after %s", s.Name, kept)
		h.Effect += "SQS silently deletes a failed message that is not replayed within " + kept + "."
		j.warn(h)

	case retention < MaxRetention:
		j.tolerate(s, "deletes failed messages after "+kept)
	}
}

const arrivalEffect = "SQS measures retention from the original send time, " +
	"so a message that fails late is silently deleted on arrival"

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

	j.warn(drift.Hazard{
		Rule:  WarnSmallDeadSize,
		Cause: strconv.Itoa(size),
		Title: fmt.Sprintf("Queue %q accepts smaller messages than its topic", s.Name),
		Effect: fmt.Sprintf("The %s %q accepts messages of up to %d bytes and topic %q of up to %d. %s",
			s.Role.Text(), s.Name, size, s.Manifest.Topic, workSize, sizeEffect),
		Fix: fmt.Sprintf("Raise that queue's maximum message size to %d, or lower the topic's.", workSize),
	})
}

const sizeEffect = "SQS refuses a larger message that is sent there."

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

	j.warn(drift.Hazard{
		Rule:   HazardRedrives,
		Cause:  nameOf(target),
		Title:  fmt.Sprintf("Queue %q redrives its failed messages", s.Name),
		Effect: fmt.Sprintf("The %s %q %s. %s", s.Role.Text(), s.Name, moves, redriveEffect),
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
	j.warn(drift.Hazard{
		Rule:   HazardOtherKey,
		Cause:  key,
		Title:  fmt.Sprintf("Queue %q has a key that its topic does not name", s.Name),
		Effect: fmt.Sprintf("The %s %q has the KMS key %s. %s", s.Role.Text(), s.Name, key, keyEffect),
		Fix:    fmt.Sprintf("Set the topic's %s to that key, or restore the queue's encryption.", attribute),
	})
}

const keyEffect = "A client can send or receive there only if it has permission on that key. " +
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
func MissingQueue(name string, role topology.Role) drift.Hazard {
	return drift.Hazard{
		Rule:   string(RuleTargetMissing),
		Cause:  name,
		Title:  fmt.Sprintf("Queue %q does not exist", name),
		Effect: fmt.Sprintf("The %s %q does not exist. %s", role.Text(), name, DeletionEffect(role)),
		Fix:    "Create it again. This provider's plan does not.",
	}
}

package ops

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
)

// MessageState says where a message is.
type MessageState string

// The states. A state is the last that is known: see [TopicTrace].Summary.
const (
	StateRunning      MessageState = "running"
	StateWaiting      MessageState = "waiting"
	StateDeadLettered MessageState = "dead_lettered"
	StateParked       MessageState = "parked"
	StateAcked        MessageState = "acked"
	StateDiscarded    MessageState = "discarded"
)

// TopicTrace says what happened to a message in one topic.
type TopicTrace struct {
	// Topic is empty for a dead letter that does not record its topic.
	Topic    string       `json:"topic"`
	Group    string       `json:"consumer_group,omitempty"`
	Location string       `json:"location"`
	State    MessageState `json:"state"`
	// Summary describes the state in a sentence or two.
	Summary string `json:"summary"`
	// Instance has the message, or saw it last. Queue is set if a scan has found the message there.
	Instance string `json:"instance,omitempty"`
	Queue    string `json:"queue,omitempty"`
	// DueAt is when a waiting message runs again, if that is known.
	DueAt time.Time `json:"due_at,omitzero"`
	// Attempts are ordered oldest first.
	Attempts []Attempt `json:"attempts"`
}

// Attempt is a handler call, or a step without a call, such as a requeue.
type Attempt struct {
	// Number counts from 1. It is 0 if there was no call, or if the number is unknown.
	Number int `json:"attempt,omitempty"`
	// Time is when the call began. If only the failure's time is known, it is that time.
	Time time.Time `json:"time,omitzero"`
	// Instance is empty if only a queue shows the attempt.
	Instance string `json:"instance,omitempty"`
	// Outcome is a [retrying.Fate], or "running".
	Outcome retrying.Fate `json:"outcome"`
	Error   string        `json:"error,omitempty"`

	dueAt time.Time
}

const outcomeRunning = retrying.Fate(StateRunning)

// evidence is what the replicas and the queues show of a message in one topic.
type evidence struct {
	manifest topology.Manifest
	// hasNoTopic says that manifest only names the queue that has the message.
	hasNoTopic bool

	attempts    []Attempt
	sightings   []sighting
	reportedIDs []string

	stored []storedCopy
	// scanned has the roles of the queues that were read completely.
	scanned []topology.Role
}

// sighting is a message that a replica has, or has left to wait in the broker.
type sighting struct {
	retrying.Message
	instance string
}

// storedCopy is a message in a hold, dead-letter or parked queue.
type storedCopy struct {
	role  topology.Role
	queue string
	last  Attempt
}

func (e *evidence) addOutcome(o retrying.Outcome, instance string) {
	e.reportedIDs = append(e.reportedIDs, o.IDs...)

	attempt := Attempt{
		Number: o.Attempt, Time: o.Time.UTC(), Instance: instance, Outcome: o.Fate, Error: o.Error, dueAt: o.DueAt.UTC(),
	}
	// A process answers twice if it has two consumers of the queue, or replaces its engine during the survey.
	isSame := func(a Attempt) bool { return a.Time.Equal(o.Time) && a.Number == o.Attempt && a.Outcome == o.Fate }
	if !slices.ContainsFunc(e.attempts, isSame) {
		e.attempts = append(e.attempts, attempt)
	}
}

// addSighting needs the outcomes of the same replica.
func (e *evidence) addSighting(s sighting) {
	e.reportedIDs = append(e.reportedIDs, s.ID, s.PublishedID)

	// The journal may have forgotten the last failure, and an older replica has no journal.
	isLastFailure := func(a Attempt) bool { return a.Number == s.Attempts && a.Outcome == retrying.Retried }
	if s.Error != "" && !slices.ContainsFunc(e.attempts, isLastFailure) {
		e.attempts = append(e.attempts, Attempt{
			Number: s.Attempts, Time: s.LastFailedAt.UTC(), Outcome: retrying.Retried, Error: s.Error, dueAt: s.DueAt.UTC(),
		})
	}

	if s.Place == retrying.Running {
		// A worker keeps its message for a moment after the outcome.
		isSameCall := func(a Attempt) bool { return a.Time.Equal(s.StartedAt) && a.Number > s.Attempts }
		if slices.ContainsFunc(e.attempts, isSameCall) {
			return
		}
		e.attempts = append(e.attempts, Attempt{
			Number: s.Attempts + 1, Time: s.StartedAt.UTC(), Instance: s.instance, Outcome: outcomeRunning,
		})
	}
	e.sightings = append(e.sightings, s)
}

func (e *evidence) addStored(role topology.Role, queue string, msg *Message) {
	msg = msg.redacted()
	last := Attempt{Number: msg.Attempts, Outcome: retrying.DeadLettered, Error: cmp.Or(msg.LastError, msg.Reason)}
	if at := timeOrNil(msg.FailedAt); at != nil && !msg.MayHaveFailedLater {
		last.Time = *at
	}

	switch role {
	case topology.RoleParked:
		last.Outcome = retrying.Parked
	case topology.RoleHold:
		last.Outcome = retrying.Retried
		last.dueAt = *cmp.Or(msg.Wait.DueAt, new(time.Time))
	default:
	}

	if len(e.stored) < retrying.MaxOutcomes {
		e.stored = append(e.stored, storedCopy{role, queue, last})
	}
}

// inProcess returns a replica that has the message now, preferably one that runs it.
func (e *evidence) inProcess() (sighting, bool) {
	i := slices.IndexFunc(e.sightings, func(s sighting) bool { return s.Place == retrying.Running })
	if i < 0 {
		i = slices.IndexFunc(e.sightings, func(s sighting) bool { return s.Place.IsInProcess() })
	}
	if i < 0 {
		return sighting{}, false
	}
	return e.sightings[i], true
}

func byTime(a, b Attempt) int { return a.Time.Compare(b.Time) }

// latest returns the replicas' last outcome. A requeue does not follow a final outcome: a replica can learn late that
// another has taken over its message.
func (e *evidence) latest() (last Attempt, isKnown bool) {
	for _, a := range slices.SortedStableFunc(slices.Values(e.attempts), byTime) {
		isFinal := isKnown && last.dueAt.IsZero() && last.Outcome != retrying.Requeued
		if a.Outcome == retrying.Requeued && isFinal {
			continue
		}
		last = a
		isKnown = true
	}
	return last, isKnown
}

// isConclusive reports whether the replicas know the state, so that no queue has to be read.
func (e *evidence) isConclusive() bool {
	_, isInProcess := e.inProcess()
	last, _ := e.latest()
	return isInProcess || last.Outcome == retrying.Acked
}

// conclude returns the message's state, unless there is no sign of it.
func (e *evidence) conclude() (t TopicTrace, isFound bool) {
	t.Location = brokers.All.Location(e.manifest)
	if !e.hasNoTopic {
		t.Topic = e.manifest.Topic
		t.Group = e.manifest.Group()
	}
	t.Attempts = e.allAttempts()

	s, isInProcess := e.inProcess()
	last, hasOutcome := e.latest()
	switch {
	case isInProcess:
		t.describeSighting(s)
	case len(e.stored) > 0 && last.Outcome != retrying.Acked:
		t.describeStored(e.stored, e.hasNoTopic)
	case hasOutcome:
		t.describeOutcome(last, e)
	case len(e.sightings) > 0:
		t.describeSighting(e.sightings[0])
	default:
		return t, false
	}
	return t, true
}

// allAttempts adds the attempts that only a queue shows.
func (e *evidence) allAttempts() []Attempt {
	attempts := append([]Attempt{}, e.attempts...)
	slices.SortStableFunc(attempts, byTime)

	for _, c := range e.stored {
		if !slices.ContainsFunc(e.attempts, func(a Attempt) bool { return a.Outcome == c.last.Outcome }) {
			attempts = append(attempts, c.last)
		}
	}
	return attempts
}

func (t *TopicTrace) describeSighting(s sighting) {
	t.State = StateWaiting
	t.Instance = s.instance

	switch s.Place {
	case retrying.Running:
		t.State = StateRunning
		t.Summary = fmt.Sprintf("Instance %s is handling it.", s.instance)
	case retrying.Due:
		t.Summary = fmt.Sprintf("It waits for a worker of instance %s.", s.instance)
	case retrying.BehindKey:
		t.Summary = fmt.Sprintf("It waits in instance %s, behind other messages with its key.", s.instance)
	case retrying.Postponed:
		t.DueAt = s.DueAt.UTC()
		t.Summary = fmt.Sprintf("Instance %s postpones its retry, because every message fails.", s.instance)
	case retrying.InHoldQueue:
		t.DueAt = s.DueAt.UTC()
		t.Summary = fmt.Sprintf("Instance %s has sent it to hold queue %q.", s.instance, s.HoldQueue)
	case retrying.InBroker:
		t.DueAt = s.DueAt.UTC()
		t.Summary = "The broker delays its retry."
	default:
		t.DueAt = s.DueAt.UTC()
		t.Summary = fmt.Sprintf("It waits in instance %s.", s.instance)
	}
}

func (t *TopicTrace) describeStored(copies []storedCopy, hasNoTopic bool) {
	c := slices.MaxFunc(copies, func(a, b storedCopy) int { return byTime(a.last, b.last) })
	t.Queue = c.queue
	t.DueAt = c.last.dueAt
	t.Summary = fmt.Sprintf("It is in %s %q.", RoleName(c.role), c.queue)

	switch c.role {
	case topology.RoleHold:
		t.State = StateWaiting
	case topology.RoleParked:
		t.State = StateParked
	default:
		t.State = StateDeadLettered
	}

	if len(copies) > 1 {
		t.Summary += fmt.Sprintf(" The queues have %s with this id.", MessageCount(len(copies)))
	}
	if hasNoTopic {
		t.Summary += " It does not record in which topic or group it failed."
	}
}

func (t *TopicTrace) describeOutcome(last Attempt, e *evidence) {
	t.Instance = last.Instance

	describeFailure := func(verb string, role topology.Role) {
		t.Summary = fmt.Sprintf("Instance %s has %s it.", last.Instance, verb)
		if slices.Contains(e.scanned, role) {
			t.Summary += fmt.Sprintf(" The %s does not have it now. It may have been replayed, moved or purged.", RoleName(role))
		}
	}

	// A replica lists a message that it has left to the broker until the message is due.
	waits := slices.IndexFunc(e.sightings, func(s sighting) bool { return s.Attempts == last.Number })

	switch {
	case last.Outcome == retrying.Acked:
		t.State = StateAcked
		t.Summary = fmt.Sprintf("Instance %s has handled it.", last.Instance)
	case last.Outcome == retrying.DeadLettered:
		t.State = StateDeadLettered
		describeFailure("dead-lettered", topology.RoleDeadLetter)
	case last.Outcome == retrying.Parked:
		t.State = StateParked
		describeFailure("parked", topology.RoleParked)
	case last.Outcome == retrying.Discarded:
		t.State = StateDiscarded
		t.Summary = fmt.Sprintf("Instance %s has discarded it, because the topic has no dead-letter queue.", last.Instance)
	case waits >= 0:
		t.describeSighting(e.sightings[waits])
	case last.dueAt.After(time.Now()):
		t.State = StateWaiting
		t.DueAt = last.dueAt
		t.Summary = "It was left to the broker until its next attempt."
	default:
		t.State = StateWaiting
		t.Summary = "It went back to the broker, and no instance has it now. It waits in the work queue, which was not " +
			"read, unless an instance that was not asked has handled it."
	}
}

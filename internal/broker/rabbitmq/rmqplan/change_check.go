package rmqplan

import (
	"fmt"
	"maps"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// ChangeFacts are the facts about an [Edit.Change].
type ChangeFacts struct {
	// IsSkipped is true in an apply, whose writes check for themselves.
	IsSkipped bool
	// Pending has the steps of the vhost's journal. HasOwnWarning is true if saved bindings or a kept queue are among
	// the resource's unfinished work.
	Pending       []Step
	HasOwnWarning bool
	// Immovable is set if the change deletes a backlog that it cannot move.
	Immovable Immovable
	Steps     []Step
	// StepFacts has the facts of each step that was checked, by its old queue.
	StepFacts map[string]StepFacts
	Repairs   []ExchangeRepair
}

// checkChange refuses the steps that apply would refuse, and explains the others.
func (e *Edit) checkChange(f ChangeFacts) Findings {
	c := e.Change
	switch {
	case c == nil:
		return nil
	case len(c.After.Queues) == 0:
		return checkUnknownInputs(slices.Sorted(maps.Keys(c.LiveArguments)), e.UnknownInputs)
	}

	found := slices.Concat(
		c.checkInterrupted(f), c.explainKeptNames(f.Pending), f.Immovable.Check(), c.checkRevertedMoves(f.Pending),
	)
	for _, repair := range f.Repairs {
		found = append(found, repair.check(c.VHost))
	}

	var unrouted, copied Findings
	for _, s := range f.Steps {
		facts := f.StepFacts[s.From]
		unrouted = append(unrouted, s.checkWrongRoute(c.VHost, facts)...)
		copied = append(copied, s.checkCopies(c.VHost, facts)...)

		explanation := c.explain(s, facts.Consumers)
		for i := range explanation {
			explanation[i].Fix = topology.Sentences(explanation[i].Fix, e.keepLimitAdvice(s))
		}
		found = slices.Concat(found, s.check(c.VHost, facts), checkStranded(c.VHost, s, facts.Sources, f.Pending),
			explanation)
	}
	return slices.Concat(found, unrouted.asOneCause(), copied.asOneCause())
}

// checkInterrupted warns that an apply will finish an interrupted change.
func (c Change) checkInterrupted(f ChangeFacts) Findings {
	return newWarning(fmt.Sprintf("An interrupted change of %q will be finished", c.After.Queues[0].Name),
		fmt.Sprintf("An earlier apply left steps to do in vhost %q. Apply finishes or reverts them, and then makes any "+
			"remaining change. It fails if another run is still at work.", c.VHost),
	).When(c.Unfinished && !f.HasOwnWarning && !f.IsSkipped)
}

// checkRevertedMoves warns if a reverted move returns bindings to the old queue while the new queue also stays. Both
// queues are bound for a moment, which duplicates messages.
func (c Change) checkRevertedMoves(pending []Step) (found Findings) {
	names := QueueNames(c.After.Queues)
	for _, s := range pending {
		if s.Kind == Move && slices.Contains(names, s.From) && slices.Contains(names, s.To) {
			found = append(found, newWarning(fmt.Sprintf("Queue %q may get duplicates", s.From),
				fmt.Sprintf("In vhost %q an earlier apply began to move queue %q to %q. Apply binds the first again before it "+
					"unbinds the second, so messages that are sent in between arrive twice.", c.VHost, s.From, s.To)))
		}
	}
	return found.asOneCause()
}

// IsConventionBinding reports whether a binding's source is an exchange of the resource's old naming convention.
func (c Change) IsConventionBinding(b rmqtopology.Binding) bool {
	return slices.Contains(ExchangeNames(c.Before.Exchanges), b.Source)
}

// explain returns the warning that explains a step. The warnings of a resource's queues fold into one.
func (c Change) explain(s Step, consumers Consumers) Findings {
	if len(c.LiveArguments[s.From]) == 0 {
		return nil // an interrupted migration has deleted it
	}

	q := s.Queue()
	changes := c.describeChanges(q)
	backlog := c.backlog(s, changes).Effect()
	pause := describePause(s, consumers)
	consequence := pauseTitles[consumers]

	if s.Kind == Move {
		moves := fmt.Sprintf("Queue %q moves to %q in vhost %q.", s.From, s.To, c.VHost)
		end := "The old queue is deleted once no other queue dead-letters to it by name." + pause
		if s.Options.KeepsName {
			consequence = "The old queue stays"
			moves += " " + s.ReleaseAdvice()
			end = fmt.Sprintf("The old queue stays, because %s.", s.KeptNameReason())
		}

		title := fmt.Sprintf("A %s moves to another name", s.Role.Text())
		found := newWarning(topology.Title(title, backlog.Title, consequence), moves)
		found.Cause = topology.Sentences("The bindings move too, including those of other configurations.",
			backlog.Effect, end)
		return Findings{found}
	}

	effect := "Its consumers are cancelled, and get no more messages unless they subscribe again."
	if s.Role == topology.RoleHold {
		effect = "Consumers keep running, and some retries may come late."
	}
	waitingQueue := q.Migrating().TempQueue.Name

	title := fmt.Sprintf("A %s will be recreated (%s)", s.Role.Text(), c.titleOf(q))
	found := newWarning(topology.Title(title, backlog.Title, consequence),
		fmt.Sprintf("Queue %q will be recreated in vhost %q, because RabbitMQ cannot change a queue's arguments.\n%s",
			q.Name, c.VHost, indented(changes)))
	found.Cause = fmt.Sprintf("%s %s Messages published to its exchanges meanwhile wait in queue %q.%s",
		effect, backlog.Effect, waitingQueue, pause)
	if len(c.drift(q)) > 0 {
		found.Fix = keepDriftAdvice
	}

	found.Object = q.Name
	found.Related = []string{waitingQueue}
	return Findings{found.At("arguments")}
}

const keepDriftAdvice = "To keep the queue with its live value, add the argument to ignore_arguments."

var pauseTitles = map[Consumers]string{
	RequeueingConsumers: "Its consumers pause",
	OtherConsumers:      "Other clients consume it",
}

func (c Change) backlog(s Step, changes []topology.Finding) rmqtopology.Backlog {
	return rmqtopology.Backlog{
		Role:           s.Role,
		IsStream:       ParseStateArguments(s.From, c.LiveArguments[s.From]).Type == rmqtopology.Stream,
		IsMoved:        c.KeepsBacklog,
		IsDiscarded:    s.Options.Discard,
		MayBeDiscarded: c.MayDiscard,
		MayLoseByName:  s.Options.AllowDefaultExchangeLoss,
		HasNewLimit:    slices.ContainsFunc(changes, isLossyEdit),
	}
}

// Immovable is a queue whose messages cannot be moved, and the reason.
type Immovable struct {
	Queue string
	Cause error
}

// Check says why a change deletes the messages, unless it is the zero value.
func (i Immovable) Check() Findings {
	return newWarning(fmt.Sprintf("The messages of queue %q cannot be moved", i.Queue), fmt.Sprintf("delete_non_empty is "+
		"true, so they are deleted. To refuse the change instead, set on_argument_change = %q.", OnChangeMigrate),
	).Because(i.Cause).When(i.Cause != nil)
}

// Consumers says who consumes a queue.
type Consumers int

// The kinds of consumers.
const (
	NoConsumers         Consumers = iota // or it is not known
	RequeueingConsumers                  // all requeue their messages when a migration asks them to
	OtherConsumers                       // some may keep a message unacknowledged
)

// PausesConsumers reports whether the consumers of the step's queue have to wait for it.
func (s Step) PausesConsumers() bool { return !s.Options.Discard && s.Role != topology.RoleHold }

// describePause says how long a step pauses the queue's consumers. It returns "" if there are none.
func describePause(s Step, consumers Consumers) string {
	if consumers == NoConsumers {
		return ""
	}
	text := "\nConsumers pause for up to 20 seconds, plus the time to finish running handlers and to move a backlog."
	waitText := "apply repeats that pause, and lets messages flow in between. After a quarter of timeouts.update " +
		"(15 minutes by default), it pauses them until the wait ends. Stop such a consumer to finish sooner"
	if s.Kind == Move {
		text, waitText = "\nConsumers pause until they subscribe to the new queue.", "apply waits for it"
	}
	if consumers == OtherConsumers {
		text += " Some consumers are other clients. While one keeps a message unacknowledged, such as " +
			"for a retry, " + waitText + "."
	}
	return text
}

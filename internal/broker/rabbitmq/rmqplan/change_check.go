package rmqplan

import (
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// CheckInterrupted warns that an apply will finish an interrupted change.
func (c Change) CheckInterrupted() Findings {
	if !c.Unfinished {
		return nil
	}
	return Findings{newWarning(fmt.Sprintf("An interrupted change of %q will be finished", c.After.Queues[0].Name),
		fmt.Sprintf("An earlier apply left steps to do in vhost %q. Apply finishes or reverts "+
			"them, and then makes any remaining change. It fails if another run is still at work.", c.VHost))}
}

// CheckRevertedMoves warns if a reverted move returns bindings to the old queue while the new queue also stays. Both
// queues are bound for a moment, which duplicates messages.
func (c Change) CheckRevertedMoves(pending []Step) (found Findings) {
	names := QueueNames(c.After.Queues)
	for _, s := range pending {
		if s.Kind == Move && slices.Contains(names, s.From) && slices.Contains(names, s.To) {
			found = append(found, newWarning(fmt.Sprintf("Queue %q may get duplicates", s.From),
				fmt.Sprintf("In vhost %q an earlier apply began to move it to queue %q. Apply binds it again before it unbinds "+
					"that queue, so messages that are sent in between arrive twice.", c.VHost, s.To)))
		}
	}
	return found
}

// IsConventionBinding reports whether a binding's source is an exchange of the resource's old naming convention.
func (c Change) IsConventionBinding(b rmqtopology.Binding) bool {
	return slices.Contains(ExchangeNames(c.Before.Exchanges), b.Source)
}

// Explain returns the warning that explains a step.
func (c Change) Explain(s Step, consumers Consumers) Findings {
	if len(c.LiveArguments[s.From]) == 0 {
		return nil // an interrupted migration has deleted it
	}

	q := s.Queue()
	changes := c.describeChanges(q)
	backlog := c.backlog(s, changes).Effect()
	pause := describePause(s, consumers)
	qualifiers := backlog.Title + pauseTitles[consumers]

	if s.Kind == Move {
		end := "The old queue is deleted once no other queue dead-letters to it by name." + pause
		if s.Options.KeepsName {
			qualifiers = backlog.Title + ", and keeps the old one"
			end = fmt.Sprintf("The old queue stays, because %s. %s", s.KeptNameReason(), s.ReleaseAdvice())
		}
		return Findings{newWarning(fmt.Sprintf("A %s moves to another name%s", s.Role.Text(), qualifiers),
			fmt.Sprintf("Queue %q moves to %q in vhost %q, with all its bindings, including those of other "+
				"configurations. %s %s", s.From, s.To, c.VHost, backlog.Effect, end))}
	}

	effect := "Its consumers are cancelled, and get no more messages unless they subscribe again."
	if s.Role == topology.RoleHold {
		effect = "Consumers keep running, and some retries may come late."
	}
	return Findings{newWarning(fmt.Sprintf("A %s will be recreated with %s%s", s.Role.Text(), c.titleOf(q), qualifiers),
		fmt.Sprintf("Queue %q will be recreated in vhost %q, because RabbitMQ cannot change a queue's arguments.\n%s\n"+
			"%s %s Messages published to its exchanges meanwhile wait in queue %q. To keep the queue with its live "+
			"value, add the argument to ignore_arguments.%s",
			q.Name, c.VHost, indented(changes), effect, backlog.Effect, q.Migrating().TempQueue.Name, pause),
	).At("arguments")}
}

var pauseTitles = map[Consumers]string{
	RequeueingConsumers: ", while its consumers pause",
	OtherConsumers:      ", while other clients consume it",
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

// ExplainRefused replaces [Change.Explain] in a plan that fails. It promises no repair.
func (c Change) ExplainRefused(s Step) Findings {
	q := s.Queue()
	return newWarning(fmt.Sprintf("A %s differs from its configuration, which has %s", s.Role.Text(), c.titleOf(q)),
		fmt.Sprintf("RabbitMQ cannot change the arguments of queue %q.\n%s\nThe error says what keeps apply from "+
			"recreating the queue in vhost %q. To keep the queue with its live value, add the argument to ignore_arguments.",
			q.Name, indented(c.describeChanges(q)), c.VHost),
	).At("arguments").When(s.Kind == Update && len(c.LiveArguments[s.From]) > 0)
}

// BacklogDeleted says why a change deletes a queue's messages instead of moving them.
func BacklogDeleted(queue string, cause error) topology.Finding {
	return newWarning(fmt.Sprintf("The messages of queue %q cannot be moved", queue), fmt.Sprintf("delete_non_empty is "+
		"true, so they are deleted. To refuse the change instead, set on_argument_change = %q.", OnChangeMigrate),
	).Because(cause)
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

// Source is a live queue that dead-letters to another queue by its name.
type Source struct {
	Name string
	// Planned is the queue as this run plans it, or nil if it does not.
	Planned *rmqtopology.Queue
	// Destroyed is true if this run destroys or renames it.
	Destroyed bool
}

// CheckStranded refuses to rename a work queue if other queues would keep returning messages to the old name. Its
// consumers move to the new name, so no consumer would get these messages.
func CheckStranded(vhost string, s Step, sources []Source, pending []Step) Findings {
	var unchanged []string
	for _, source := range sources {
		// An earlier apply may have added a step for the source that waits for this rename.
		follows := slices.ContainsFunc(pending, func(other Step) bool {
			return other.From == source.Name && slices.Contains(other.Names(), s.To)
		})
		if source.Planned != nil {
			route, _ := routes.RouteOf(source.Planned.Settings())
			follows = follows || route.Exchange != "" || route.Key == s.To
		}
		if !follows && !source.Destroyed {
			unchanged = append(unchanged, source.Name)
		}
	}
	if len(unchanged) == 0 {
		return nil
	}
	return Findings{newRefusal(fmt.Sprintf("Queue %q cannot be migrated", s.From),
		fmt.Sprintf("In vhost %q these queues return messages to it by name, and would not follow it to %q: %s. Change "+
			"them in the same apply and let the topic depend on them, or first route them through an exchange.",
			vhost, s.To, topology.QuotedList(unchanged)))}
}

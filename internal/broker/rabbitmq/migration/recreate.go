package migration

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// UndoneError says that a migration was rolled back.
type UndoneError struct {
	VHost, Queue string
	// Other is true if another client declared the queue meanwhile, with other arguments.
	Other bool
	Err   error
}

func (e *UndoneError) Error() string {
	arguments := "its old arguments"
	if e.Other {
		arguments = "the arguments that another client declared meanwhile"
	}
	return fmt.Sprintf("changing the arguments of queue %q in vhost %q: %v. The migration was rolled back: "+
		"the queue has %s, its bindings and its messages", e.Queue, e.VHost, e.Err, arguments)
}

// Unwrap returns the cause.
func (e *UndoneError) Unwrap() error { return e.Err }

// recreate gives a queue new arguments. It moves the messages to a temporary queue, replaces the queue, and moves them
// back. Meanwhile two fanout exchanges, the switch and the branch, route new messages: see the package comment.
func (m *run) recreate(ctx context.Context) error {
	s, err := m.readState(ctx)
	if err != nil {
		return err
	}
	m.report.Resumed = m.report.Resumed || s.hasBegun
	if s.hasBegun {
		m.keepIgnored(s.oldArgs)
		if s, err = m.resume(ctx, s); err != nil {
			return err
		}
	}
	if !s.hasBegun {
		switch {
		case s.queue == nil && m.ResumeOnly, s.queue != nil && m.isWanted(*s.queue):
			return nil
		case s.queue == nil:
			return errors.New("the queue was deleted outside Terraform; the next apply recreates it")
		}
		if err := m.begin(ctx, &s); err != nil {
			return err
		}
	}
	var cause error
	if s.queue == nil || !m.isWanted(*s.queue) {
		if cause, err = m.replaceUnlessRefused(ctx, s); err != nil {
			return err
		}
	}
	oldArgs := s.oldArgs
	if s, err = m.readState(ctx); err == nil {
		err = m.moveBack(ctx, s)
	}
	switch {
	case cause == nil:
		return err
	case err != nil:
		return fmt.Errorf("%w; the rollback also failed, and the next apply retries it: %w", cause, err)
	default:
		return m.rollbackError(ctx, oldArgs, cause)
	}
}

// dropHalfDeclared deletes a temporary queue that was left incomplete because an earlier run was killed while declaring
// it. Nothing was routed to it yet. The queue being migrated is never deleted this way: it can get messages by name,
// and if it has no leader it may be recovering.
func (m *run) dropHalfDeclared(ctx context.Context, s *state) error {
	if !s.hasTemp || s.isMovingBack() || s.branchToTemp || s.queue == nil || !m.hasOldArguments(*s.queue, s.oldArgs) {
		return nil
	}
	deleted, err := m.Client.DeleteHalfDeclared(ctx, m.VHost, m.names.TempQueue.Name)
	if s.hasTemp = !deleted; deleted || err != nil {
		return err
	}
	return m.Client.RequireAnswer(ctx, m.VHost, m.names.TempQueue.Name)
}

// resume finishes an interrupted migration and returns the new state. If that migration was still moving messages to
// the temporary queue, the caller must continue it instead.
func (m *run) resume(ctx context.Context, s state) (state, error) {
	err := m.dropHalfDeclared(ctx, &s)
	if err == nil {
		err = m.dropProbe(ctx, &s)
	}
	if err == nil {
		err = m.Client.RequireLeaders(ctx, m.VHost, m.Queue.Name, m.names.TempQueue.Name)
	}
	switch {
	case err != nil:
	case s.isMovingBack(): // the queue was replaced, perhaps with other arguments than are wanted now
		err = m.moveBack(ctx, s)
	case !s.hasTemp && s.queue != nil:
		// The run had barely begun or almost ended. Restore the bindings and start over, because the old arguments that
		// the switch records may be stale.
		err = m.restore(ctx)
	default:
		return s, nil
	}
	if err != nil {
		return s, err
	}
	return m.readState(ctx)
}

// begin checks the migration and declares the switch, which tells later runs to resume.
func (m *run) begin(ctx context.Context, s *state) error {
	s.oldArgs = argumentsOf(*s.queue)
	m.keepIgnored(s.oldArgs)
	if err := m.checkStart(ctx, *s.queue); err != nil {
		return err
	}
	// A later attempt would take the messages that a rollback returns for a publisher's.
	m.NeedsUnusedName = false

	if err := m.Client.AwaitMembers(ctx, m.VHost, m.Queue.Name); err != nil {
		return refuseIfAway(err)
	}
	temp, err := m.findQueue(ctx, m.names.TempQueue.Name)
	if err != nil {
		return err
	}
	// Reuse a temporary queue that stayed because a node was away. That node's publishers may have reached it since.
	if s.hasTemp = temp != nil; s.hasTemp && !rmqtopology.IsTempQueue(temp.Arguments) {
		return fmt.Errorf("queue %q already exists, and the migration needs that name: delete the queue", temp.Name)
	}
	if err := m.declareSwitch(ctx, s.oldArgs); err != nil || s.hasTemp {
		return err
	}
	return m.probe(ctx)
}

// refuseIfAway turns an error into a refusal if it says that a queue's member is away.
func refuseIfAway(err error) error {
	if rmqadmin.IsMemberAway(err) {
		return refusal{err}
	}
	return err
}

// probe declares an unbound queue with the new arguments, to find out whether the broker accepts them.
func (m *run) probe(ctx context.Context) error {
	q := m.Queue.OnOneNode()
	q.Name = m.names.TempQueue.Name
	err := m.Client.CreateQueue(ctx, m.VHost, q)
	if err == nil {
		return m.Client.DeleteProbe(ctx, m.VHost, q.Name)
	}
	if refusesArguments(err) {
		err = fmt.Errorf("nothing was changed, because the broker refuses the new arguments: %w", err)
		return errors.Join(err, m.restore(ctx))
	}
	return err
}

// dropProbe deletes a probe that an interrupted run left. An unbound temporary queue with messages is not a probe.
func (m *run) dropProbe(ctx context.Context, s *state) error {
	if !s.hasTemp || s.branchToTemp || s.isMovingBack() {
		return nil
	}
	_, err := m.Client.SafeDelete(ctx, rmqadmin.SafeDelete{VHost: m.VHost, Queues: []string{m.names.TempQueue.Name}})
	// A probe has one member, so a queue with an absent member is no probe either.
	if errors.As(err, new(*rmqadmin.NotEmptyError)) || rmqadmin.IsMemberAway(err) {
		return nil
	}
	s.hasTemp = err != nil
	return err
}

// replaceUnlessRefused repeats the checks and then calls replace, because a resumed run may have a new target.
func (m *run) replaceUnlessRefused(ctx context.Context, s state) (cause, err error) {
	if s.hasTemp && !m.ResumeOnly {
		live := rmqadmin.LiveQueue{Name: m.Queue.Name, Type: m.oldQueue(s.oldArgs).Type, Arguments: s.oldArgs}
		if s.queue != nil {
			live = *s.queue
		}
		err := m.check(ctx, live)
		if err == nil {
			err = refuseIfAway(m.Client.RequireMembers(ctx, m.VHost, m.Queue.Name))
		}
		switch {
		case IsRefusal(err) && s.queue == nil:
			return err, m.declareOld(ctx, s.oldArgs, err)
		case IsRefusal(err):
			return err, nil
		case err != nil:
			return nil, err
		}
	}
	return m.replace(ctx, s)
}

// replaceTries is how often a queue is deleted again if another client redeclares it.
const replaceTries = 3

// replace empties the queue, deletes it and declares the new one. If the result cause is not nil, the queue was not
// replaced, and the caller must roll back for that reason.
func (m *run) replace(ctx context.Context, s state) (cause, err error) {
	defer func() { m.unpin() }()
	exists := s.queue != nil
	for range replaceTries {
		if exists {
			if err := m.moveOut(ctx, s); err != nil {
				if ctx.Err() != nil || errors.As(err, new(*BindingsChangedError)) {
					return nil, err
				}
				return err, nil
			}
		}
		m.enterStep(StepReplace)
		m.hasCreatedQueue, err = m.declare(ctx, m.targetQueue(s.oldArgs))
		switch {
		case m.hasCreatedQueue:
			return nil, m.restoreLateBindings(ctx)
		case refusesArguments(err):
			return err, m.declareOld(ctx, s.oldArgs, err)
		case err != nil:
			return nil, err
		}
		exists, s.hasTemp = true, true // an application declared the queue first
	}
	return fmt.Errorf("another client redeclared the queue with other arguments each time it was deleted: "+
			"stop the applications that declare queue %q, or make them declare the new arguments", m.Queue.Name),
		m.restoreLateBindings(ctx)
}

// moveOut routes new messages to the temporary queue, empties the queue and deletes it. It uses at most half of the
// remaining time, which leaves the rest for a rollback.
func (m *run) moveOut(ctx context.Context, s state) error {
	endReading, err := m.beginReading(ctx)
	if err != nil {
		return err
	}
	defer endReading()

	if err := m.openBranch(ctx, s.hasTemp); err != nil {
		return err
	}
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}
	m.enterStep(StepDivert)
	m.attemptStart = time.Now()
	if err := m.divert(ctx, m.Queue.Name); err != nil {
		return err
	}
	m.enterStep(StepEmpty)
	if err := m.moveMost(ctx, m.Queue.Name, nil); err != nil {
		return err
	}
	if err := m.pinSources(ctx); err != nil {
		return err
	}
	return m.drainAndDelete(ctx, m.Queue.Name, func() error { return m.detach(ctx, m.Queue.Name) })
}

// openBranch routes the branch to the temporary queue. It reuses that of an earlier run, even if its type differs.
func (m *run) openBranch(ctx context.Context, hasTemp bool) error {
	if err := m.declareBranch(ctx); err != nil {
		return err
	}

	temp := m.names.TempQueue
	if m.needsSpill() {
		temp = m.names.SpillingTempQueue()
		if err := m.declareSpill(ctx); err != nil {
			return err
		}
	}

	if !hasTemp {
		if err := m.Client.CreateQueue(ctx, m.VHost, temp); err != nil {
			return err
		}
	}
	return m.bind(ctx, m.names.Branch, temp.Name)
}

// moveBack returns the messages and bindings to the queue, new or old, and deletes the migration's objects.
func (m *run) moveBack(ctx context.Context, s state) error {
	if err := m.prepareReturn(ctx, s); err != nil {
		return err
	}
	if !s.hasTemp {
		return m.restore(ctx)
	}
	m.enterStep(StepReturn)
	temp := m.names.TempQueue.Name
	if hasSwitched := s.branchToQueue && !s.branchToTemp && !s.switchToTemp; !hasSwitched {
		if err := m.awaitConsumers(ctx); err != nil {
			return err
		}
		if err := m.reverseRoutes(ctx, s); err != nil {
			return err
		}
		if err := m.moveMost(ctx, temp, m.divertLateBindings); err != nil {
			return err
		}
	}
	err := m.drainAndDelete(ctx, temp, func() error { return m.unbind(ctx, m.names.Switch, temp) })
	away, isAway := errors.AsType[*rmqadmin.MemberAwayError](err)
	m.report.HasLeftover = isAway
	if isAway {
		m.absentNode = away.Node
	} else if err != nil {
		return err
	}
	return m.restore(ctx)
}

// prepareReturn makes sure that the queue exists and has its policy.
func (m *run) prepareReturn(ctx context.Context, s state) error {
	if err := m.deleteReleasePolicy(ctx); err != nil {
		return err
	}

	q := m.targetQueue(s.oldArgs)
	if s.queue != nil {
		q = m.oldQueue(argumentsOf(*s.queue))
	} else if created, err := m.declare(ctx, q); err != nil || !created {
		return errors.Join(err, errors.New("the queue was deleted and could not be recreated"))
	}
	if s.queue == nil || m.isWanted(*s.queue) {
		if err := m.writePolicy(ctx, m.hasCreatedQueue); err != nil {
			return err
		}
	}
	return m.readCapacity(ctx, q)
}

// declare declares the queue. The result created is false if another client has declared a different one.
func (m *run) declare(ctx context.Context, q rmqtopology.Queue) (created bool, err error) {
	outcome, err := m.Client.DeclareQueue(ctx, m.VHost, q)
	switch {
	case errors.As(err, new(*rmqadmin.InequivalentError)):
		return false, nil
	case err != nil || outcome == rmqadmin.Created:
		return err == nil, err
	}
	// The queue existed already. Compare its arguments here, because the broker does not compare all of them.
	live, err := m.Client.Queue(ctx, m.VHost, q.Name)
	return err == nil && m.isWanted(live), err
}

// declareOld declares the queue with its old arguments, after a refusal of the new ones.
func (m *run) declareOld(ctx context.Context, oldArgs topology.Arguments, refusal error) error {
	if err := m.Client.CreateQueue(ctx, m.VHost, m.oldQueue(oldArgs)); err != nil {
		return fmt.Errorf("the broker refused the new arguments (%w), and recreating the old queue also failed: %w. "+
			"Its messages, and newly published ones, are in queue %q", refusal, err, m.names.TempQueue.Name)
	}
	return m.restoreLateBindings(ctx)
}

// rollbackError returns the error for a rollback.
func (m *run) rollbackError(ctx context.Context, oldArgs topology.Arguments, cause error) error {
	undone := &UndoneError{VHost: m.VHost, Queue: m.Queue.Name, Err: cause}
	live, err := m.Client.Queue(ctx, m.VHost, m.Queue.Name)
	switch {
	case err != nil:
		return errors.Join(undone, err)
	case !m.ResumeOnly && m.isWanted(live):
		// The queue has the new arguments after all: the delete succeeded, and only its response was lost.
		return nil
	}
	undone.Other = !m.hasOldArguments(live, oldArgs)
	return undone
}

// isWanted reports whether the live queue can stay.
func (m *run) isWanted(live rmqadmin.LiveQueue) bool {
	return m.ResumeOnly || !differs(m.Queue, live, m.Ignore...)
}

// hasOldArguments ignores the queue's properties, which the switch does not record.
func (m *run) hasOldArguments(live rmqadmin.LiveQueue, oldArgs topology.Arguments) bool {
	return !differs(m.oldQueue(oldArgs), live, rmqtopology.KeyAutoDelete, rmqtopology.KeyDurable)
}

func differs(want rmqtopology.Queue, live rmqadmin.LiveQueue, ignore ...string) bool {
	return topology.Breaking(rmqtopology.DiffQueue(want, rmqtopology.LiveQueue{
		Name: live.Name, Type: live.Type, Durable: live.Durable, AutoDelete: live.AutoDelete, Exclusive: live.Exclusive,
		Arguments: live.Arguments,
	}), ignore...)
}

// argumentsOf returns the arguments that would recreate a live queue.
func argumentsOf(live rmqadmin.LiveQueue) topology.Arguments {
	args := live.Arguments.Clone()
	args[rmqtopology.ArgQueueType] = string(live.Type)
	return args
}

// keepIgnored gives the new queue the old values of its ignored arguments.
func (m *run) keepIgnored(old topology.Arguments) {
	m.Queue.Arguments = maps.Clone(m.Queue.Arguments)
	for _, key := range m.Ignore {
		delete(m.Queue.Arguments, key)
		if value, ok := old[key]; ok {
			m.Queue.Arguments[key] = value
		}
		if key == rmqtopology.ArgQueueType {
			m.Queue.Type = m.oldQueue(old).Type
		}
	}
	m.names = m.Queue.Migrating()
}

// oldQueue returns the queue's definition from before the migration.
func (m *run) oldQueue(oldArgs topology.Arguments) rmqtopology.Queue {
	kind, _ := oldArgs[rmqtopology.ArgQueueType].(string)
	return rmqtopology.Queue{Name: m.oldName(), Type: topology.QueueType(kind), Arguments: oldArgs}
}

// targetQueue returns the new definition, or the old one during a rollback.
func (m *run) targetQueue(oldArgs topology.Arguments) rmqtopology.Queue {
	if m.ResumeOnly {
		return m.oldQueue(oldArgs)
	}
	return m.Queue
}

// refusesArguments reports whether the broker answered 400. Other errors, such as an expired token, are no refusal.
func refusesArguments(err error) bool { return rmqadmin.StatusOf(err) == http.StatusBadRequest }

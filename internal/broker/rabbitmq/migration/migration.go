package migration

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/ownpolicy"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// Options describe one migration.
type Options struct {
	// Client and VHost are required.
	Client *rmqadmin.Client
	VHost  string
	// Queue is the queue that results: its name, its type and all of its arguments.
	Queue rmqtopology.Queue
	// Ignore lists arguments that keep their old values.
	Ignore []string
	// ResumeOnly only finishes or rolls back an interrupted run. Queue then needs only a name.
	ResumeOnly bool
	// SwitchFirst routes new messages to Queue before it moves stored ones there, at the cost of their order.
	SwitchFirst bool

	// From is the old queue of a rename, which this package calls a redirect. Queue must exist. It gets From's bindings
	// and messages, and From is deleted. If From is "", Queue is recreated under its own name.
	From string
	// KeepOld leaves From on the broker.
	KeepOld bool
	// WatchesName stops the redirect of a hold, dead-letter or parked queue with a [*ByNameError] if a message arrives by
	// name, as for a work queue. The statistics show such messages only after some seconds.
	WatchesName bool
	// AwaitsConsumers makes a redirect with KeepOld move the messages that From's consumers requeue, such as their waiting
	// retries. Those would otherwise return to From when the consumers leave.
	AwaitsConsumers bool
	// Returning has the redirects of hold queues that dead-letter to From by name (through the default exchange). From
	// is deleted only while these queues are empty, so their messages are moved before each attempt. If publishers keep
	// filling them, they are deleted too, once the old queue's consumers have settled every message.
	Returning []Options

	// Ordered refuses a queue that is in use, because a migration can reorder its messages.
	Ordered bool
	// Feeders lists work queues whose consumers publish to the queue. Without a binding, they publish through the
	// default exchange.
	Feeders []string
	// WasBound says that publishers use an exchange, even if the queue has lost its bindings.
	WasBound bool
	// DeadLetterQueue, if set, gets the messages that expire in the temporary queue or overflow it, unless Queue's own
	// route keeps them. HasRetryLoop says that this route leads back to Queue.
	DeadLetterQueue string
	HasRetryLoop    bool
	// PlannedSources lists queues that will dead-letter to the queue by name once the plan's earlier steps are applied.
	PlannedSources []rmqadmin.NameSource
	// AllowDefaultExchangeLoss accepts the loss of messages that are sent by name while the queue does not exist.
	AllowDefaultExchangeLoss bool
	// NeedsUnusedName refuses to recreate a work queue if any client of the vhost has published by name lately, and the
	// queue may have had a message in that time.
	NeedsUnusedName bool
	// AllowOverflow lets a full queue drop its oldest messages to fit moved messages. Otherwise the moved messages wait
	// for capacity.
	AllowOverflow bool
	// Discard deletes the old queue with its messages, and accepts every other loss.
	Discard bool
	// ReadOnly makes [Check] skip the checks that depend on the user's access, because another user applies the change.
	ReadOnly bool

	// RouteIsPlanned tells [Check] that the plan's earlier steps complete the queue's dead-letter route.
	RouteIsPlanned bool
	// LockCatchQueue, if set, keeps concurrent runs from using the same catch queue at once.
	LockCatchQueue func(queue string) (unlock func())

	// Policies, if set, writes the queue's own policy once the new queue exists, and before messages return.
	Policies *ownpolicy.Writer
	// Progress, if set, is called a few times a second. The run waits for it.
	Progress func(Progress)
}

// oldName returns the name of the queue that is deleted.
func (o Options) oldName() string { return cmp.Or(o.From, o.Queue.Name) }

// Step is a phase of a run.
type Step string

// The steps, in order. A redirect has StepForward in place of the four before it.
const (
	StepLock    Step = "waiting for another run"
	StepDivert  Step = "routing new messages to the migrating queue"
	StepEmpty   Step = "moving messages to the migrating queue"
	StepReplace Step = "replacing the queue"
	StepReturn  Step = "moving messages back"
	StepForward Step = "moving bindings and messages to the new queue"
	StepRestore Step = "restoring bindings"
	StepAlarm   Step = "waiting for an alarm to end"
	StepRest    Step = "letting consumers continue before the next attempt"
)

// Progress says how far a run is.
type Progress struct {
	Step Step
	// Moved counts the messages that this run has moved in the step's direction. Left counts those that remain.
	Moved, Left int
	// Waiting says what the run waits for, or is "".
	Waiting string
}

// Report says what a run did.
type Report struct {
	// Resumed is true if the run continued an earlier one.
	Resumed bool
	// MovedOut counts the messages moved out of the old queue, and MovedBack those moved back from the temporary queue.
	MovedOut, MovedBack int
	// Unconfirmed counts messages that may be duplicated, because this run lost a connection while it moved them.
	Unconfirmed int
	// ByName counts the messages that arrived by name just before the delete. Later ones may be lost.
	ByName int
	// Released counts the stuck dead letters that were sent on. CatchQueues names the catch queues that stay, because
	// they have other messages.
	Released    int
	CatchQueues []string
	// HasLeftover is true if the temporary queue is empty and unbound, but stays because one of its members is away.
	HasLeftover bool
	// HasLeftoverSpill is true if the spill's queue stays too, because it is on that member's node.
	HasLeftoverSpill bool
	// HasAMQP10 is true if a moved message is known to come from AMQP 1.0.
	HasAMQP10 bool
	// Returning has a report for each of Options.Returning.
	Returning []Report
}

// Run migrates a queue, or resumes an interrupted run. It does nothing if there is nothing to change. After an
// [*UndoneError] the queue is as it was. After any other error the next run resumes.
func Run(ctx context.Context, o Options) (Report, error) {
	return runAfter(ctx, o, Report{Returning: make([]Report, len(o.Returning))})
}

// runAfter runs a migration, and adds to the report of earlier runs.
func runAfter(ctx context.Context, o Options, earlier Report) (Report, error) {
	m := newRun(o, liveReader{o.Client})
	m.report = earlier
	err := m.runLocked(ctx)
	// A run loses the lock with its node, in a rolling restart several times. It continues on another node.
	for errors.As(err, new(*LockLostError)) && sleep.For(ctx, lockRetryInterval) == nil {
		err = m.runLocked(ctx)
	}
	if err == nil && o.From != "" && !o.KeepOld {
		err = m.deleteOldPolicy(ctx)
	}
	m.report.HasAMQP10 = earlier.HasAMQP10 || m.movedAMQP10.Load()
	if err != nil && !errors.As(err, new(*UndoneError)) {
		err = fmt.Errorf("migrating queue %q in vhost %q: %w", o.oldName(), o.VHost, err)
	}
	return m.report, err
}

// run is one migration.
type run struct {
	Options
	// The field names identifies the objects that the migration creates, such as the switch, the exchange that reroutes
	// new messages. names.Queue is the temporary queue or, in a redirect, the old queue.
	names rmqtopology.Migrating
	// broker is nil if AMQP is not available.
	broker *amqp.Broker
	reader reader
	report Report
	step   Step
	// hasLock is false in a plan's check.
	hasLock bool
	// hasCreatedQueue is true if this run declared the new queue.
	hasCreatedQueue bool
	// absentNode is the member that kept the temporary queue from being deleted, or "".
	absentNode string
	// hadConsumers is true if the old queue had consumers when it was detached.
	hadConsumers bool
	// The field old is the queue that is being emptied. hasKeeper is true if the run keeps it from deleting itself.
	old       rmqadmin.LiveQueue
	hasKeeper bool
	// catchQueue names the catch queue that this run has declared, if any.
	catchQueue string
	// capacity has the length limits of Queue.
	capacity rmqtopology.Capacity
	// lateBindings are the bindings that another client added just before the old queue was deleted.
	lateBindings []rmqtopology.Binding
	// The function unpin requeues the hold queues' messages that pinSources keeps unacked so that they do not expire.
	unpin func()
	// sentByNameCount counts the moved messages that were sent by name. It restarts when the old queue is detached and
	// empty.
	sentByNameCount atomic.Int64
	movedAMQP10     atomic.Bool
	// attemptStart is when the attempt began to move messages. stallTimeout is how long it waits while no message is
	// settled.
	attemptStart time.Time
	stallTimeout time.Duration
}

func newRun(o Options, r reader) *run {
	if o.Discard {
		o.AllowOverflow, o.AllowDefaultExchangeLoss = true, true
	}
	if o.LockCatchQueue == nil {
		o.LockCatchQueue = func(string) func() { return func() {} }
	}
	m := &run{Options: o, names: o.Queue.Migrating(), reader: r, unpin: func() {}}
	if o.From != "" {
		m.names = rmqtopology.Queue{Name: o.From}.Migrating()
		m.names.TempQueue = rmqtopology.Queue{Name: o.From}
	}
	return m
}

// runLocked connects and runs under the lock. It stops at once if the lock is lost.
func (m *run) runLocked(ctx context.Context) error {
	endpoint := m.Client.Endpoint(ctx)
	if err := m.connect(ctx); err != nil {
		return err
	}
	if m.broker == nil {
		return m.run(ctx)
	}
	lockCtx, release, err := m.lock(ctx, endpoint)
	if err != nil {
		return err
	}
	defer release()
	m.hasLock = true
	err = m.run(lockCtx)
	var lostErr *LockLostError
	if err == nil || errors.As(err, new(*UndoneError)) || errors.As(err, &lostErr) ||
		!errors.As(context.Cause(lockCtx), &lostErr) {
		return err
	}
	if errors.Is(err, context.Canceled) {
		return lostErr
	}
	return fmt.Errorf("%w: %w", lostErr, err)
}

func (m *run) run(ctx context.Context) error {
	if err := m.finishOtherRun(ctx); err != nil {
		return err
	}
	if m.From != "" {
		return m.redirect(ctx)
	}
	return m.recreateInAttempts(ctx)
}

// finishOtherRun finishes an interrupted run that had another target, so that this one can use the switch.
func (m *run) finishOtherRun(ctx context.Context) error {
	s, err := m.readSwitch(ctx)
	if err != nil || !s.hasBegun || s.successor == m.successor() {
		return err
	}
	o := Options{
		Client: m.Client, VHost: m.VHost, Queue: rmqtopology.Queue{Name: m.oldName()}, ResumeOnly: true,
		SwitchFirst:   m.SwitchFirst,
		AllowOverflow: m.AllowOverflow, Progress: m.Progress, LockCatchQueue: m.LockCatchQueue,
	}
	if s.successor != "" {
		o.From, o.Queue.Name, o.KeepOld = m.oldName(), s.successor, true
	}
	other := newRun(o, m.reader)
	other.broker = m.broker
	err = other.run(ctx)
	m.report.HasLeftover = other.report.HasLeftover
	m.report.HasLeftoverSpill = other.report.HasLeftoverSpill
	if err != nil || m.From != "" || m.ResumeOnly {
		return err
	}
	return m.redeclareQueue(ctx)
}

// redeclareQueue declares the queue if an interrupted redirect has deleted it.
func (m *run) redeclareQueue(ctx context.Context) error {
	if live, err := m.findQueue(ctx, m.Queue.Name); live != nil || err != nil {
		return err
	}
	if created, err := m.declare(ctx, m.Queue); err != nil || !created {
		return err
	}
	return m.writePolicy(ctx, true)
}

// writePolicy gives the new queue its own policy. The parameter isEmpty is true if this run has just created the queue.
func (m *run) writePolicy(ctx context.Context, isEmpty bool) error {
	if m.Policies == nil {
		return nil
	}
	if m.ResumeOnly {
		if live, err := m.Client.Queue(ctx, m.VHost, m.Queue.Name); err != nil || differs(m.Queue, live, m.Ignore...) {
			return err // the old queue keeps its policy
		}
	}
	return m.Policies.Repair(ctx, m.Queue, isEmpty && !m.ResumeOnly || m.AllowOverflow)
}

// successor returns the queue that takes over from another, or "" for a recreate.
func (m *run) successor() string {
	if m.From == "" {
		return ""
	}
	return m.Queue.Name
}

func (m *run) enterStep(step Step) {
	m.step = step
	m.reportProgress(Progress{})
}

// reportProgress reports p. p.Moved counts messages that are not in the report yet.
func (m *run) reportProgress(p Progress) {
	if m.Progress != nil {
		p.Step = m.step
		p.Moved += *m.movedCounter()
		m.Progress(p)
	}
}

// movedCounter returns the report's count for the current direction.
func (m *run) movedCounter() *int {
	if m.From == "" && (m.step == StepReturn || m.step == StepRestore) {
		return &m.report.MovedBack
	}
	return &m.report.MovedOut
}

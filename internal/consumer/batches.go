package consumer

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Batches handles deliveries that another program receives, such as the AWS Lambda runtime, one batch for each call of
// [Batches.Handle]. Like a [Consumer], it calls the handler, chooses how to settle each message, and publishes copies
// of failed messages to dead-letter or parked queues. It does not prefetch, and nothing runs between calls. Its broker
// must be able to delay a requeue.
type Batches struct {
	c *Consumer
	// workers is 0 if all messages of a batch start at once.
	workers int
}

// BatchSession is a session that has one batch of deliveries. It must also be a [Leaser].
type BatchSession interface {
	Session
	Flusher
}

// OpenBatches checks the configuration. It does not subscribe.
func OpenBatches(o Options) (*Batches, error) {
	switch {
	case o.Config.RateLimit != 0:
		return nil, errors.New("Config.RateLimit cannot pace messages that are already received; " +
			"remove it, and limit the function's concurrency")
	case o.Config.KeyLimit.Key != nil:
		return nil, errors.New("Config.KeyLimit cannot limit messages that are already received; " +
			"remove it, and publish with a MessageGroup for each key")
	case o.Config.Sequence != nil && o.Config.Sequence.OnFailure == redeliver.FailAll:
		return nil, errors.New("Config.Sequence.OnFailure is FailAll, but the next batch may go to another process; " +
			"use redeliver.SkipFailed")
	}
	c, err := New(o)
	if err != nil {
		return nil, err
	}
	c.health.markConnected(c.clock.Now())
	c.health.setPhase("")
	c.startTelemetry()
	return &Batches{c: c, workers: o.Config.Workers}, nil
}

// CheckTargets returns an error if it cannot publish to a queue to which the manifest sends failed messages.
func (b *Batches) CheckTargets(ctx context.Context) error {
	if targets := b.c.policy().Targets(); len(targets) > 0 {
		return b.c.publisher.Check(ctx, targets)
	}
	return nil
}

// Stats reads the counters.
func (b *Batches) Stats() redeliver.Stats { return b.c.Stats() }

const (
	// The last 1/reserveDivisor of the time until the deadline, and at most maxReserve, is reserved for settling
	// messages.
	reserveDivisor = 4
	maxReserve     = 3 * time.Second
	// pauseDivisor limits how long [batch.split] postpones lanes: at most 1/pauseDivisor of the time for handlers. A
	// lane is a list of messages that must be handled in order.
	pauseDivisor = 4
	// defaultBatchTimeout replaces the deadline of a context that has none.
	defaultBatchTimeout = 15 * time.Minute
)

// batch is one call of Handle. Its contexts end in the order of their fields.
type batch struct {
	*Consumer
	// handleCtx ends when handlers are cancelled, and no more start. returnCtx ends when a handler that has not
	// returned counts as hung. copyCtx ends when an unconfirmed copy counts as failed.
	handleCtx, returnCtx, copyCtx context.Context //nolint:containedctx // they end with the call
	// startedAt, cutoff and deadline are the start of the call, the end of handling, and the caller's deadline.
	startedAt, cutoff, deadline time.Time

	workers chan struct{}
	// handlers counts the calls of the handler, which may outlast their lanes.
	handlers sync.WaitGroup

	mu          sync.Mutex
	finishedIDs []string
}

// Handle handles all deliveries of a session and closes it before the deadline of ctx. It returns the ids of the
// messages that may be deleted. All others must stay with the broker.
//
// If a handler hangs, Handle settles the batch and then blocks until ctx is done, so that the caller's supervisor ends
// the process. The handler would otherwise keep running concurrently with later messages.
func (b *Batches) Handle(ctx context.Context, batchSession BatchSession) (finishedIDs []string) {
	if _, hasDeadline := ctx.Deadline(); !hasDeadline {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, defaultBatchTimeout)
		defer cancel()
	}
	lanes := b.lanesOf(newSession(batchSession, 0, time.Now()))
	r := &batch{Consumer: b.c, startedAt: time.Now(), workers: make(chan struct{}, cmp.Or(b.workers, len(lanes)))}
	r.deadline, _ = ctx.Deadline()
	reserve := max(0, min(r.deadline.Sub(r.startedAt)/reserveDivisor, maxReserve))
	r.cutoff = r.deadline.Add(-reserve)
	var stop [3]context.CancelFunc
	timeout := &redeliver.TimeoutError{Timeout: r.cutoff.Sub(r.startedAt)}
	r.handleCtx, stop[0] = context.WithDeadlineCause(ctx, r.cutoff, timeout)
	r.returnCtx, stop[1] = context.WithDeadline(ctx, r.cutoff.Add(reserve/4))
	r.copyCtx, stop[2] = context.WithDeadline(ctx, r.cutoff.Add(reserve/2))
	for _, cancel := range stop {
		defer cancel()
	}

	first, postponed := r.split(lanes)
	running := []*sync.WaitGroup{r.start(first)}
	if len(postponed) > 0 {
		pauseCtx, cancel := context.WithTimeout(r.handleCtx, r.cutoff.Sub(r.startedAt)/pauseDivisor)
		awaitGroup(pauseCtx, running[0])
		batchSession.Flush(pauseCtx)
		cancel()
		running = append(running, r.start(postponed))
	}
	for _, lanes := range running {
		lanes.Wait()
	}

	remaining := time.Until(r.deadline) - reserve/10
	closeCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), min(remaining, closeTimeout))
	defer cancel()
	if r.returnCtx.Err() != nil {
		// A handler may hang, so this call may miss its deadline and never report finishedIDs. Send the acks to the
		// broker now.
		batchSession.Flush(closeCtx)
	}
	_ = batchSession.Close(closeCtx) // the session logs what it could not settle

	awaitGroup(ctx, &r.handlers)
	return r.finishedIDs
}

// split postpones a random half of the lanes whose messages may have crashed a process. The other lanes can then finish
// first. Otherwise the whole batch would be redelivered and crash again until the broker dead-letters it.
func (r *batch) split(lanes [][]*task) (first, postponed [][]*task) {
	for _, lane := range lanes {
		if r.policy().lostDeliveries(&lane[0].Delivery) > 0 && r.random() < 0.5 {
			postponed = append(postponed, lane)
		} else {
			first = append(first, lane)
		}
	}
	return first, postponed
}

// start starts each lane when a worker is free.
func (r *batch) start(lanes [][]*task) *sync.WaitGroup {
	running := new(sync.WaitGroup)
	for _, lane := range lanes {
		hasWorker := r.acquireWorker()
		running.Go(func() {
			ids := r.handleLane(lane, hasWorker)
			r.mu.Lock()
			defer r.mu.Unlock()
			r.finishedIDs = append(r.finishedIDs, ids...)
		})
	}
	return running
}

// awaitGroup waits for a group, or until ctx is done.
func awaitGroup(ctx context.Context, group *sync.WaitGroup) {
	done := make(chan struct{})
	go func() { group.Wait(); close(done) }()
	await(ctx, done)
}

// lanesOf receives a session's deliveries, and groups the deliveries that must stay in order into lanes. The lanes that
// are closest to the broker's delivery limit come first, because the deadline may keep the last ones from starting.
func (b *Batches) lanesOf(s *session) (lanes [][]*task) {
	c, index := b.c, map[string]int{}
	for {
		t := &task{session: s}
		if s.Receive(&t.Delivery) != nil {
			break
		}
		c.counters.delivered.Add(1)
		c.completeMessage(&t.Message)
		if i, ok := index[t.Message.RoutingKey]; ok && c.policy().Sequenced {
			// Leave its retry count at 0: its earlier deliveries were spent waiting behind the lane's first message.
			lanes[i] = append(lanes[i], t)
			continue
		}
		t.setRetries(c.policy().RetryCount(&t.Delivery))
		index[t.Message.RoutingKey] = len(lanes)
		lanes = append(lanes, []*task{t})
	}
	slices.SortStableFunc(lanes, func(x, y []*task) int { return cmp.Compare(y[0].Count, x[0].Count) })
	return lanes
}

// acquireWorker waits for a worker. It returns false if no handler may start any more.
func (r *batch) acquireWorker() bool {
	select {
	case r.workers <- struct{}{}:
		return true
	case <-r.handleCtx.Done():
		return false
	}
}

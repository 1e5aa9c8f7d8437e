package kafkatransport

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/progress"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/record"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// maxUnsettledBytes bounds the total size of the delivered, unsettled records, whatever the prefetch window is.
// A sequenced session has a wide window, so it reaches the bound whenever large records fail on many partitions.
func (s *session) maxUnsettledBytes() int {
	if s.sequenced {
		return consumer.MaxWaitingBytes + 6<<20
	}
	return 96 << 20
}

// maxPendingCopies is how many records do not count towards the window while a copy of them is being written to a hold,
// dead-letter or parked topic. Without this allowance, fast handlers would wait for each write.
const maxPendingCopies = 4096

// maxBatch is how many records Receive takes under one lock.
const maxBatch = 64

// batch holds records that were taken from the partitions under one lock. Receive has yet to return entries[next:].
// Only Receive uses it.
type batch struct {
	entries []*entry
	next    int
	takenAt time.Time
	// tag is the tag of the last delivery.
	tag uint64
}

// session is one subscription, with a member for each of its groups.
type session struct {
	b       *Broker
	members []*member
	// sequenced is true if records wait for earlier ones with their key.
	sequenced bool
	// missingTopics are the hold and replay topics that the session does without.
	missingTopics []string
	// lifetime ends with the session. Its cause says why.
	lifetime    context.Context //nolint:containedctx // it is the session's lifetime
	endLifetime context.CancelCauseFunc
	closeOnce   sync.Once
	batch       batch

	mu sync.Mutex
	// receivable wakes Receive.
	receivable sync.Cond
	// ready lists the partitions whose first buffered record is due. They are served round-robin.
	ready      []*partition
	readyIndex int
	// requeuedEntries are delivered again.
	requeuedEntries []*entry
	refetched       refetchedQueue
	unsettled       load
	readAhead       readAhead
	// freeEntries is a list of settled entries to reuse, linked by succ.
	freeEntries *entry
	// window is the prefetch limit, which applies to inWindow(). A full window reopens when inWindow() drops to
	// refillAt, so that deliveries come in bursts.
	window, refillAt int
	// maxWindow is the window when it is not narrowed. Sequenced partitions share it.
	maxWindow int
	// pendingCopies counts the copies in flight. Up to maxExemptCopies of their records do not count towards the
	// window.
	pendingCopies, maxExemptCopies int
	// uncommitted counts the acks that the end of the session has lost.
	uncommitted int
	// hasRevoked and hasDeleted are true until Receive has told the engine of lost deliveries, or of deleted records.
	hasRevoked, hasDeleted, stopped bool
}

var (
	_ consumer.RetryStore = (*session)(nil)
	_ consumer.Leaser     = (*session)(nil)
	_ consumer.AckBatcher = (*session)(nil)
	_ consumer.Buffer     = (*session)(nil)
	_ consumer.Shedder    = (*session)(nil)
)

var errClosed = errors.New("the session is closed")

func newSession(b *Broker, prefetch int) *session {
	s := &session{b: b, sequenced: b.isWorkQueue && b.cfg.Manifest.Sequence != nil}
	s.receivable.L = &s.mu
	s.lifetime, s.endLifetime = context.WithCancelCause(context.Background())
	context.AfterFunc(s.lifetime, func() {
		s.change(func() { s.budget(time.Now()) }) // an ended session needs nothing
	})
	s.Resize(consumer.Window{Capacity: prefetch})
	return s
}

// isUnorderedWork reports whether the session reads a work queue whose records may run in any order.
func (s *session) isUnorderedWork() bool { return s.b.isWorkQueue && !s.sequenced }

// change runs a function under the lock, and wakes Receive.
func (s *session) change(do func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	do()
	s.receivable.Signal()
}

// fail ends the session. The engine opens another.
func (s *session) fail(err error) { s.endLifetime(lostError(err)) }

// Receive implements consumer.Session.
func (s *session) Receive(d *consumer.Delivery) error {
	b := &s.batch
	if b.next == len(b.entries) {
		if err := s.takeBatch(); err != nil {
			return err
		}
	}
	e := b.entries[b.next]
	b.entries[b.next], b.next, b.tag = nil, b.next+1, b.tag+1
	d.Entry, d.Tag, d.Received = e, b.tag, b.takenAt
	d.Count, d.Retries, d.Due = int64(e.history.Crashes), e.history.Retries, e.history.Due
	fillMessage(&d.Message, e.record)
	d.Message.Redelivered = e.isRedelivery
	return nil
}

// HasBuffered implements consumer.Buffer.
func (s *session) HasBuffered() bool { return s.batch.next < len(s.batch.entries) }

// takeBatch waits for an entry, and adds those that are ready too. A redelivery ends the batch, because the engine may
// suspect it of causing a crash, and narrow the window to isolate it.
func (s *session) takeBatch() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	e, err := s.await()
	if err != nil {
		return err
	}
	b := &s.batch
	b.entries, b.next, b.takenAt = b.entries[:0], 0, time.Now()
	for ; ; e = s.take() {
		e.deliveredAt = b.takenAt
		if !e.isDetached && e.isRedelivery {
			// Copy the record out of its fetch's memory, because it may wait a long time before its first handler call.
			e.detach()
		}
		b.entries = append(b.entries, e)
		if e.isRedelivery || len(b.entries) == maxBatch || !s.mayTake() {
			return nil
		}
	}
}

// await waits for the next entry to deliver.
func (s *session) await() (*entry, error) {
	for ; ; s.receivable.Wait() {
		switch {
		case s.lifetime.Err() != nil:
			return nil, context.Cause(s.lifetime)
		case s.hasRevoked:
			s.hasRevoked = false
			return nil, consumer.ErrRevoked
		case s.stopped:
			return nil, io.EOF
		case s.hasDeleted:
			s.hasDeleted = false
			return nil, consumer.ErrDeleted
		case len(s.requeuedEntries) > 0:
			e := s.requeuedEntries[0]
			s.requeuedEntries = s.requeuedEntries[1:]
			return e, nil
		case s.mayTake():
			return s.take(), nil
		}
	}
}

// mayTake reports whether a record is ready, and the window has capacity for it.
func (s *session) mayTake() bool {
	hasMemory := s.unsettled.bytes < s.maxUnsettledBytes() || s.unsettled.count < s.b.settings.Workers
	isReady := len(s.refetched.entries) > 0 || s.hasNewRecord()
	return s.inWindow() < s.window && hasMemory && isReady
}

// hasNewRecord reports whether a partition may deliver a buffered record.
func (s *session) hasNewRecord() bool {
	return s.unsettled.returning < maxReturning &&
		slices.ContainsFunc(s.ready, func(p *partition) bool { return !s.isFull(p) })
}

func (s *session) inWindow() int { return s.unsettled.count - min(s.pendingCopies, s.maxExemptCopies) }

// beginCopy notes that a record's copy is being written, unless the record is lost. A revocation waits for the copy as
// for a handler, because the next owner would write another. The caller calls end after it has settled the record.
func (s *session) beginCopy(e *entry) (end func(), isOwned bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e.isLost() {
		return nil, false
	}
	p, calls := e.partition, int32(1)
	if e.isRunning.Load() {
		calls = 0 // the handler's call lasts until the settlement
	}
	p.running.Add(calls)
	if s.pendingCopies++; s.inWindow() <= s.refillAt {
		s.receivable.Signal()
	}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.pendingCopies--
		if p.running.Add(-calls) == 0 && p.phase.Load() == phaseLeaving {
			p.member.broadcastChange()
		}
	}, true
}

// take takes refetched and new records in turn, so that neither kind waits behind the other.
func (s *session) take() *entry {
	q := &s.refetched
	mustYield := q.hadTurn && s.hasNewRecord()
	q.hadTurn = len(q.entries) > 0 && !mustYield
	if q.hadTurn {
		return s.takeRefetched()
	}
	return s.takeNew()
}

// takeNew takes a record from the partition whose turn it is.
func (s *session) takeNew() *entry {
	var p *partition
	for p == nil || s.isFull(p) {
		s.readyIndex++
		if s.readyIndex >= len(s.ready) {
			s.readyIndex = 0
		}
		p = s.ready[s.readyIndex]
	}
	e := s.freeEntries
	if e == nil {
		e = new(entry)
	}
	s.freeEntries = e.succ
	p.take(e)
	if s.sequenced {
		e.reserve()
	}
	s.addLoad(p, e.load(), 1)
	s.readAhead.takenBytes += e.size
	if len(p.buffer) == 0 || p.delay > 0 {
		s.dequeue(p)
		s.enqueue(p)
	}
	if s.needsPoll() {
		for _, m := range s.members {
			signal(m.pollRequests)
		}
	}
	return e
}

// enqueue makes a partition ready, as soon as its first record is due.
func (s *session) enqueue(p *partition) {
	if p.isQueued || len(p.buffer) == 0 || p.phase.Load() != phaseOwned {
		return
	}
	p.isQueued = true
	if wait := time.Until(time.UnixMilli(p.buffer[0].due)); wait > 0 {
		p.timer = time.AfterFunc(wait, func() {
			s.change(func() {
				s.dequeue(p)
				s.enqueue(p)
			})
		})
		return
	}
	s.ready = append(s.ready, p)
}

func (s *session) dequeue(p *partition) {
	if p.timer != nil {
		p.timer.Stop()
	}
	p.isQueued, p.timer = false, nil
	s.ready = slices.DeleteFunc(s.ready, func(other *partition) bool { return other == p })
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func entryOf(d *consumer.Delivery) *entry { return d.Entry.(*entry) }

// Begin implements consumer.RetryStore. It runs before each handler call. In two cases it waits for a commit, so that
// the partition's next owner can detect a crash: if no commit has marked the partition as in use yet, and if the record
// may have caused an earlier crash. It also waits if the membership may have expired.
func (s *session) Begin(ctx context.Context, d *consumer.Delivery) error {
	e := entryOf(d)
	// Count the call before reading the phase. A revocation does the opposite, so one of the two sees the other.
	e.running.Add(1)
	e.isRunning.Store(true)
	if e.startsFreely.Load() && !e.tracksCrashes && e.phase.Load() == phaseOwned && e.member.isConfirmed() {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if e.phase.Load() != phaseOwned {
		s.endCall(e)
		return redeliver.ErrLeaseLost
	}
	if e.ctx == nil {
		e.ctx, e.cancel = context.WithCancelCause(ctx)
	}
	if e.isMarkedOpen && !e.tracksCrashes && e.member.isConfirmed() {
		e.startsFreely.Store(true)
		return nil
	}
	err := e.commitAndWait()
	if err != nil {
		s.endCall(e)
	}
	return err
}

// endCall notes that an entry's handler call is over.
func (s *session) endCall(e *entry) {
	e.version++
	if !e.isRunning.Swap(false) {
		return
	}
	if e.running.Add(-1) == 0 && e.phase.Load() == phaseLeaving {
		e.member.broadcastChange()
	}
}

// Lease implements consumer.Leaser. It returns the context that Begin created, which is cancelled when the partition is
// lost.
func (s *session) Lease(_ context.Context, d *consumer.Delivery) (context.Context, func()) {
	return entryOf(d).ctx, func() {}
}

// Lost implements consumer.Leaser.
func (s *session) Lost(d *consumer.Delivery) bool { return entryOf(d).isLost() }

// Wait implements consumer.RetryStore.
func (s *session) Wait(d *consumer.Delivery, retries int, due time.Time) {
	e := entryOf(d)
	s.mu.Lock()
	defer s.mu.Unlock()
	h := progress.History{Retries: retries, Due: due}
	if !e.isRunning.Load() {
		// Keep the crash count, because no handler call has returned to show that the record is harmless.
		h.Crashes = e.history.Crashes
	}
	e.history = h
	e.noteFailed()
	s.endCall(e)
	if !e.isDetached {
		e.detach()
		d.Message.Body, d.Message.Headers = e.record.Value, record.Headers(e.record)
	}
}

// Settle implements consumer.Session. The next commit carries an ack.
func (s *session) Settle(d *consumer.Delivery, verb consumer.Verb, _ time.Duration) error {
	e := entryOf(d)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.endCall(e)
	switch phase := e.phase.Load(); {
	case phase == phaseGone, phase == phaseLeaving && verb != consumer.VerbAck, e.isDiscarded.Load():
		return redeliver.ErrLeaseLost
	case verb != consumer.VerbAck && e.stage == stageShed:
		s.requeueShed(e, verb)
		return nil
	case verb != consumer.VerbAck:
		e.isRedelivery, s.requeuedEntries = true, append(s.requeuedEntries, e)
		s.receivable.Signal()
		return nil
	}
	e.acks++
	e.unlink()
	e.release()
	s.addLoad(e.partition, e.load(), -1)
	*e = entry{succ: s.freeEntries}
	s.freeEntries = e
	if s.inWindow() <= s.refillAt {
		s.receivable.Signal()
	}
	return nil
}

// Resize implements consumer.Session.
func (s *session) Resize(w consumer.Window) {
	const burst = 64
	s.change(func() {
		s.window = w.Capacity + w.Held
		s.maxWindow = max(s.maxWindow, s.window)
		s.refillAt, s.maxExemptCopies = s.window-1, 0
		// Let records with a pending copy exceed the window only if it has slack. Without slack it is fixed, or
		// deliberately small.
		if w.Slack > 0 {
			s.maxExemptCopies = maxPendingCopies
		}
		// Refill in bursts only if no message waits. Waiting messages could keep inWindow() above a lower refillAt.
		if w.Slack > 0 && w.Held == 0 {
			s.refillAt -= min(burst, max(0, w.Capacity-s.b.settings.Workers)/2)
		}
	})
}

// Deleted implements consumer.RetryStore. A shed delivery cannot be dead-lettered from memory, so it is lost instead.
func (s *session) Deleted(d *consumer.Delivery) bool {
	e := entryOf(d)
	return !d.IsShed && e.offset < e.logStart.Load()
}

// Unsent implements consumer.AckBatcher.
func (s *session) Unsent() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.uncommitted
}

// Stop implements consumer.Session. The consumer keeps its partitions until Close.
func (s *session) Stop(context.Context) error {
	s.change(func() { s.stopped = true })
	return nil
}

// Close implements consumer.Session. It commits, and leaves the groups.
func (s *session) Close(ctx context.Context) (err error) {
	s.closeOnce.Do(func() {
		s.fail(errClosed)
		errs := make([]error, len(s.members))
		var wg sync.WaitGroup
		for i, m := range s.members {
			wg.Go(func() { errs[i] = m.leave(ctx) })
		}
		wg.Wait()
		err = errors.Join(errs...)
	})
	return err
}

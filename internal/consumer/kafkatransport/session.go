package kafkatransport

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/progress"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/record"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// maxUnsettledBytes bounds the delivered records, whatever the window is.
const maxUnsettledBytes = 96 << 20

// maxCopying is how many records may wait outside the window for the confirm of their copy. Without them, fast handlers
// would wait for each write.
const maxCopying = 4096

// maxBatch is how many records Receive takes under one lock.
const maxBatch = 64

// batch has the entries that are taken and, from next on, not yet received. Only Receive uses it.
type batch struct {
	entries []*entry
	next    int
	taken   time.Time
	// tag is that of the last delivery.
	tag uint64
}

// session is one subscription, with a member for each of its groups.
type session struct {
	b       *Broker
	members []*member
	// sequenced is true if records wait for earlier ones with their key.
	sequenced bool
	// absent are the hold and replay topics that the session does without.
	absent []string
	// alive ends with the session. Its cause says why.
	alive     context.Context //nolint:containedctx // it is the session's lifetime
	kill      context.CancelCauseFunc
	retention atomic.Int64
	closeOnce sync.Once
	batch     batch

	mu sync.Mutex
	// receivable wakes Receive.
	receivable sync.Cond
	// ready are the partitions whose first record is due. They take turns.
	ready []*partition
	turn  int
	// returned were handed back, and are delivered again.
	returned  []*entry
	unsettled load
	// window bounds inWindow. A full window reopens at refillAt, so that deliveries come in bursts.
	window, refillAt int
	// widest is the window when it is not narrowed. Sequenced partitions share it.
	widest int
	// copying counts the copies in flight, of which the window makes up for at most copyCredit.
	copying, copyCredit int
	// revoked is true until Receive has told the engine of lost deliveries.
	revoked, stopped bool
}

var (
	_ consumer.Journal  = (*session)(nil)
	_ consumer.Leaser   = (*session)(nil)
	_ consumer.Retainer = (*session)(nil)
)

var errClosed = errors.New("the session is closed")

func newSession(b *Broker, prefetch int) *session {
	s := &session{b: b, sequenced: b.work && b.cfg.Manifest.Sequence != nil}
	s.receivable.L = &s.mu
	s.alive, s.kill = context.WithCancelCause(context.Background())
	context.AfterFunc(s.alive, func() { s.change(func() {}) })
	s.Resize(consumer.Window{Places: prefetch})
	return s
}

// change runs a function under the lock, and wakes Receive.
func (s *session) change(do func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	do()
	s.receivable.Signal()
}

// fail ends the session. The engine opens another.
func (s *session) fail(err error) { s.kill(lost(err)) }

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
	d.Entry, d.Tag, d.Received = e, b.tag, b.taken
	d.Count, d.Retries, d.Due = int64(e.history.Crashes), e.history.Retries, e.history.Due
	fill(&d.Message, e.record)
	d.Message.Redelivered = e.seen
	return nil
}

// takeBatch waits for an entry, and adds those that are ready too. A redelivery ends the batch, because the engine may
// narrow the window for it.
func (s *session) takeBatch() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	e, err := s.await()
	if err != nil {
		return err
	}
	b := &s.batch
	for b.entries, b.next, b.taken = b.entries[:0], 0, time.Now(); ; e = s.take() {
		e.taken = b.taken
		if !e.detached && (e.seen || e.delay > 0 || s.sequenced) { // it may wait before any call
			e.detach()
		}
		if b.entries = append(b.entries, e); e.seen || len(b.entries) == maxBatch || !s.mayTake() {
			return nil
		}
	}
}

// await waits for the next entry to deliver.
func (s *session) await() (*entry, error) {
	for ; ; s.receivable.Wait() {
		switch {
		case s.alive.Err() != nil:
			return nil, context.Cause(s.alive)
		case s.revoked:
			s.revoked = false
			return nil, consumer.ErrRevoked
		case s.stopped:
			return nil, io.EOF
		case len(s.returned) > 0:
			e := s.returned[0]
			s.returned = s.returned[1:]
			return e, nil
		case s.mayTake():
			return s.take(), nil
		}
	}
}

// mayTake reports whether a record is ready, and the window has a place for it.
func (s *session) mayTake() bool {
	return s.inWindow() < s.window && slices.ContainsFunc(s.ready, func(p *partition) bool { return !s.isFull(p) }) &&
		(s.unsettled.bytes < maxUnsettledBytes || s.unsettled.count < s.b.settings.Workers)
}

func (s *session) inWindow() int { return s.unsettled.count - min(s.copying, s.copyCredit) }

// countCopy notes that a copy was sent (1), or that its write has ended (-1).
func (s *session) countCopy(by int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.copying += by; by > 0 && s.inWindow() <= s.refillAt {
		s.receivable.Signal()
	}
}

// take takes a record from the partition whose turn it is.
func (s *session) take() *entry {
	var p *partition
	for p == nil || s.isFull(p) {
		if s.turn++; s.turn >= len(s.ready) {
			s.turn = 0
		}
		p = s.ready[s.turn]
	}
	e := p.take()
	if s.sequenced {
		e.reserve()
	}
	s.count(e, 1)
	if len(p.fetched) == 0 || p.delay > 0 {
		s.dequeue(p)
		s.enqueue(p)
	}
	if s.isHungry() {
		for _, m := range s.members {
			signal(m.hungry)
		}
	}
	return e
}

func (s *session) count(e *entry, by int) {
	size := by * sizeOf(e.record)
	s.unsettled.add(by, size)
	e.unsettled.add(by, size)
}

// enqueue makes a partition ready, as soon as its first record is due.
func (s *session) enqueue(p *partition) {
	if p.queued || len(p.fetched) == 0 || p.phase.Load() != owned {
		return
	}
	p.queued = true
	if wait := time.Until(time.UnixMilli(p.fetched[0].due)); wait > 0 {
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
	p.queued, p.timer = false, nil
	s.ready = slices.DeleteFunc(s.ready, func(other *partition) bool { return other == p })
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func entryOf(d *consumer.Delivery) *entry { return d.Entry.(*entry) }

// Begin implements consumer.Journal. It waits for a commit if a crash would otherwise leave no trace.
func (s *session) Begin(ctx context.Context, d *consumer.Delivery) error {
	e := entryOf(d)
	s.mu.Lock()
	defer s.mu.Unlock()
	if e.phase.Load() != owned {
		return redeliver.ErrLeaseLost
	}
	if e.ctx == nil {
		e.ctx, e.cancel = context.WithCancelCause(ctx)
	}
	e.begun.Store(true)
	e.running++
	if e.open && !e.careful {
		return nil
	}
	e.version++
	signal(e.member.urgent)
	for wanted := e.version; e.committed < wanted; {
		if !e.member.awaitChange(e.ctx) {
			s.end(e)
			return context.Cause(e.ctx)
		}
	}
	return nil
}

// end notes that an entry's handler call is over.
func (s *session) end(e *entry) {
	e.version++
	if !e.begun.Swap(false) {
		return
	}
	if e.running--; e.running == 0 && e.phase.Load() == leaving {
		e.member.announce()
	}
}

// Lease implements consumer.Leaser. Begin has derived the context.
func (s *session) Lease(_ context.Context, d *consumer.Delivery) (context.Context, func()) {
	return entryOf(d).ctx, func() {}
}

// Lost implements consumer.Leaser.
func (s *session) Lost(d *consumer.Delivery) bool { return entryOf(d).lost() }

// Wait implements consumer.Journal.
func (s *session) Wait(d *consumer.Delivery, retries int, due time.Time) {
	e := entryOf(d)
	s.mu.Lock()
	defer s.mu.Unlock()
	h := progress.History{Retries: retries, Due: due}
	if !e.begun.Load() { // no call has shown that it is harmless
		h.Crashes = e.history.Crashes
	}
	e.history = h
	e.noteFailed()
	s.end(e)
	if !e.detached {
		e.detach()
		d.Message.Body, d.Message.Headers = e.record.Value, record.Headers(e.record)
	}
}

// Settle implements consumer.Session. The next commit carries an ack.
func (s *session) Settle(d *consumer.Delivery, verb consumer.Verb, _ time.Duration) error {
	e := entryOf(d)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.end(e)
	switch phase := e.phase.Load(); {
	case phase == gone, phase == leaving && verb != consumer.VerbAck:
		return redeliver.ErrLeaseLost
	case verb != consumer.VerbAck:
		e.seen, s.returned = true, append(s.returned, e)
		s.receivable.Signal()
		return nil
	}
	e.unlink()
	e.release()
	if s.count(e, -1); s.inWindow() <= s.refillAt {
		s.receivable.Signal()
	}
	return nil
}

// Resize implements consumer.Session.
func (s *session) Resize(w consumer.Window) {
	const burst = 64
	s.change(func() {
		s.window = w.Places + w.Held
		s.widest = max(s.widest, s.window)
		s.refillAt, s.copyCredit = s.window-1, 0
		if w.Slack > 0 { // else the window is fixed, or narrow for a reason
			s.copyCredit = maxCopying
		}
		if w.Slack > 0 && w.Held == 0 { // else waiting messages may keep the window above that
			s.refillAt -= min(burst, max(0, w.Places-s.b.settings.Workers)/2)
		}
	})
}

// Retention implements consumer.Retainer. Kafka deletes a log from its start, so a record stays as long as any before
// it, whatever its own timestamp is.
func (s *session) Retention(d *consumer.Delivery) time.Duration {
	retention := time.Duration(s.retention.Load())
	if retention == 0 {
		return 0
	}
	return retention + max(0, time.UnixMilli(entryOf(d).keptFrom).Sub(d.Message.FirstSeen))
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
		var all sync.WaitGroup
		for i, m := range s.members {
			all.Go(func() { errs[i] = m.leave(ctx) })
		}
		all.Wait()
		if err = errors.Join(errs...); err == nil && !s.b.work {
			s.b.keepCursor(ctx)
		}
	})
	return err
}

package consumer

import (
	"context"
	"errors"
	"hash/crc32"
	"hash/maphash"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// task is one delivery on its way through the engine. It is in one place at a
// time, and only its owner touches it; see the package documentation.
type task struct {
	Delivery
	session *session
	// retryCount is the count with which the handler is called next. It is atomic because a shutdown names tasks that it
	// does not own.
	retryCount atomic.Int32
	// sum is the result of key, or 0.
	sum atomic.Uint64
	// These belong to the intake. tried is true if this process has handled the message before. probe is true if the
	// retry tests whether an outage has ended. suspect is true if the message may have crashed a process. queued is
	// when it began to wait for a worker. limit is its handler's deadline after an earlier call hung.
	tried, probe, suspect bool
	queued, started       time.Time
	limit                 time.Duration
	// declined is true if the handler did not attempt the task during a shutdown. It belongs to the intake too.
	declined bool
	// lane is the queue of the task's key. It is nil unless the topic is sequenced.
	lane *lane
	// ctx is the handler's context as telemetry returned it. It is nil without telemetry.
	ctx context.Context //nolint:containedctx // it belongs to this one message, and goes with it
}

// handlerMessage returns a copy of the message for the next handler call. The handler may change and keep it.
func (t *task) handlerMessage() *redeliver.Message {
	msg := new(redeliver.Message)
	*msg = t.Message
	msg.RetryCount = t.retries()
	return msg
}

// key identifies the task's message across deliveries and processes. Messages need not have ids.
func (t *task) key() uint64 {
	if sum := t.sum.Load(); sum != 0 {
		return sum
	}
	const prefix, mix = 4096, 0x9E3779B97F4A7C15
	m := &t.Message
	hashed := m.Body
	if m.ID != "" {
		hashed = hashed[:min(len(hashed), prefix)]
	}
	body := crc32.ChecksumIEEE(hashed) ^ uint32(len(m.Body)) //nolint:gosec // a hash
	sum := (uint64(crc32.ChecksumIEEE([]byte(m.ID)))<<32|uint64(body))*mix | 1
	t.sum.Store(sum)
	return sum
}

func (t *task) is(other *task) bool { return t == other }

// lost says that the broker may have given the message to another consumer.
func (t *task) lost() bool {
	return t.session.leaser != nil && t.session.leaser.Lost(&t.Delivery)
}

func (t *task) retries() int     { return int(t.retryCount.Load()) }
func (t *task) setRetries(n int) { t.retryCount.Store(int32(n)) } //nolint:gosec // bounded by max_retries
func (t *task) context() context.Context {
	if t.ctx == nil {
		return context.Background()
	}
	return t.ctx
}

// freeTasks pools acked tasks for reuse. After the ack, only its worker refers to a task.
type freeTasks struct{ pool sync.Pool }

func (f *freeTasks) get(s *session) *task {
	t, _ := f.pool.Get().(*task)
	if t == nil {
		t = new(task)
	}
	t.session = s
	return t
}

func (f *freeTasks) put(t *task) {
	*t = task{}
	f.pool.Put(t)
}

// session is a transport's session with its state in the engine.
type session struct {
	Session
	// leaser, holder and journal are the optional interfaces of Session. Each is nil if it is not implemented.
	leaser  Leaser
	holder  Holder
	journal Journal
	// number tells sessions apart in logs, from 1; since is when it began.
	number int
	since  time.Time

	// policy replaces the consumer's once stale has found the manifest out of date.
	stale  staleCheck
	policy atomic.Pointer[Policy]

	// received is closed when nothing more is received from it; lost then says why, and is nil after Stop.
	received chan struct{}
	lost     error

	// renewed says that the consumer itself ended it, and renewing is closed then.
	renewed  atomic.Bool
	renewing chan struct{}
	// retireOnce closes it once only.
	retireOnce sync.Once

	// dead is true, and alive is done, when the session has ended. Nothing can be settled then.
	dead  atomic.Bool
	alive context.Context //nolint:containedctx // it is the session's lifetime
	kill  context.CancelFunc
	// handlerCtx is the consumer's, and also ends with the session.
	handlerCtx context.Context //nolint:containedctx // the same
}

func newSession(s Session, number int, now time.Time) *session {
	leaser, _ := s.(Leaser)
	holder, _ := s.(Holder)
	journal, _ := s.(Journal)
	alive, kill := context.WithCancel(context.Background())
	return &session{
		Session: s, leaser: leaser, holder: holder, journal: journal, number: number, since: now,
		stale:    staleCheck{seed: maphash.MakeSeed()},
		received: make(chan struct{}), renewing: make(chan struct{}), alive: alive, kill: kill,
	}
}

// handleUnder derives the context of the session's handlers.
func (s *session) handleUnder(parent context.Context) {
	ctx, cancel := context.WithCancelCause(parent)
	s.handlerCtx = ctx
	context.AfterFunc(s.alive, func() { cancel(redeliver.ErrLeaseLost) })
}

// end marks the session as ended, and cancels its handlers.
func (s *session) end() {
	s.dead.Store(true)
	s.kill()
}

// settle is [Session.Settle]. A failure ends the session, so that the next message of the task's key does not start.
func (s *session) settle(t *task, verb Verb, after time.Duration) error {
	if s.dead.Load() {
		return errSessionEnded
	}
	err := s.Settle(&t.Delivery, verb, after)
	if err != nil && !errors.Is(err, redeliver.ErrLeaseLost) {
		s.end()
	}
	return err
}

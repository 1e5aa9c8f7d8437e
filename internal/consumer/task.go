package consumer

import (
	"context"
	"errors"
	"hash/crc32"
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
	// retryCount is the retry count with which the handler is called next. It is atomic because a shutdown reads it to
	// report unfinished tasks, which other goroutines own.
	retryCount atomic.Int32
	// cachedKey is the result of [task.key], or 0.
	cachedKey atomic.Uint64
	// These fields belong to the [intake], which decides which task a worker handles next. turn says why the task last
	// got a worker. wasAttempted is true if this process has handled the message before. isSuspect is true if the message
	// may have crashed a process. queuedAt is when it began to wait for a worker. hangTimeout is the handler's time limit
	// if an earlier call hung, and otherwise 0.
	turn                    turn
	wasAttempted, isSuspect bool
	queuedAt, startedAt     time.Time
	hangTimeout             time.Duration
	// isInherited is true if the task came in a [wave], and isResumed if it continues a wait that a lost connection
	// interrupted. Both end when it gets a worker.
	isInherited, isResumed bool
	// isAbsent is true once the task's [absence] is recorded.
	isAbsent bool
	// lastWait belongs to the intake too.
	lastWait lastWait
	// wasDeclined is true if the handler did not attempt the task during a shutdown. It belongs to the intake too.
	wasDeclined bool
	// failure is nil unless the message has failed before.
	failure *failure
	// lane queues the tasks that share this task's ordering key. It is nil unless the topic is sequenced (ordered by
	// key).
	lane *lane
	// limitKey is the task's key under Config.KeyLimit, or "" if nothing limits it. waitsForKey is true while it is in
	// that key's queue, and blocksReading if the window does not grow for it there. These two belong to the intake.
	limitKey                   string
	waitsForKey, blocksReading bool
	// handovers is the delivery count of a message that came back as the first of its key, and so may have failed in
	// each earlier session. maxShown is the highest retry count that this raises it to.
	handovers, maxShown int
	// ctx is the handler's context as telemetry returned it. It is nil without telemetry.
	ctx context.Context //nolint:containedctx // it belongs to this one message, and goes with it
}

// handlerMessage returns a copy of the message for the next handler call. The handler may change and keep it.
func (t *task) handlerMessage() *redeliver.Message {
	msg := restored(&t.Message).Clone()
	msg.RetryCount = t.shownRetries()
	if msg.Headers == nil { // some brokers and strategies always add a header, so a handler may count on the map
		msg.Headers = map[string]any{}
	}
	return msg
}

// shownRetries is the retry count for the handler and the schedule. It continues over handovers. Those do not prove a
// failure, so they never make an attempt the last.
func (t *task) shownRetries() int { return max(t.retries(), min(t.retries()+t.handovers, t.maxShown)) }

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// key identifies the task's message across deliveries and processes. Messages need not have ids.
func (t *task) key() uint64 {
	if sum := t.cachedKey.Load(); sum != 0 {
		return sum
	}
	const prefix, mix = 4096, 0x9E3779B97F4A7C15
	m := &t.Message
	hashInput := m.Body
	if m.ID != "" {
		hashInput = hashInput[:min(len(hashInput), prefix)]
	}
	body := crc32.ChecksumIEEE(hashInput) ^ uint32(len(m.Body)) //nolint:gosec // a hash
	sum := (uint64(crc32.ChecksumIEEE([]byte(m.ID)))<<32|uint64(body))*mix | 1

	// If only the ids or only the bodies differ, those 32 bits would confuse two of 100,000 messages.
	second := crc32.Update(crc32.Checksum([]byte(m.ID), castagnoli), castagnoli, hashInput)
	sum ^= uint64(second) << 1

	t.cachedKey.Store(sum)
	return sum
}

func (t *task) is(other *task) bool { return t == other }

// isExpedited reports whether the task's next attempt waits for nothing but a worker.
func (t *task) isExpedited() bool { return t.failure != nil && t.failure.isExpedited }

// isLost reports whether the broker may have given the message to another consumer.
func (t *task) isLost() bool {
	return t.session.leaser != nil && t.session.leaser.Lost(&t.Delivery)
}

// lossErr is [task.isLost] as the error of a handler.
func (t *task) lossErr() error {
	if t.isLost() {
		return redeliver.ErrLeaseLost
	}
	return nil
}

func (t *task) retries() int     { return int(t.retryCount.Load()) }
func (t *task) setRetries(n int) { t.retryCount.Store(int32(n)) } //nolint:gosec // bounded by max_retries
func (t *task) context() context.Context {
	if t.ctx == nil {
		return context.Background()
	}
	return t.ctx
}

// taskPool pools acked tasks for reuse. After the ack, only its worker refers to a task.
type taskPool struct{ pool sync.Pool }

func (f *taskPool) get(s *session) *task {
	t, _ := f.pool.Get().(*task)
	if t == nil {
		t = new(task)
	}
	t.session = s
	return t
}

func (f *taskPool) put(t *task) {
	*t = task{}
	f.pool.Put(t)
}

// session is a transport's session with its state in the engine.
type session struct {
	Session
	// These are the optional interfaces of Session. Each is nil if it is not implemented.
	leaser     Leaser
	holder     Holder
	shedder    Shedder
	retryStore RetryStore
	// number tells sessions apart in logs, from 1; startedAt is when it began.
	number    int
	startedAt time.Time

	staleCheck         staleCheck
	pendingDeadLetters pendingDeadLetters

	// receiveDone is closed when nothing more is received from it; lossErr then says why, and is nil after Stop.
	receiveDone chan struct{}
	lossErr     error

	// isRenewed is true if the consumer itself ended the session. renewRequested is closed at that point.
	isRenewed      atomic.Bool
	renewRequested chan struct{}
	// wakesServe is true once the goroutine that replaces the session counts as active.
	wakesServe atomic.Bool
	// closeOnce ensures that a lost session is closed only once.
	closeOnce sync.Once

	// hasEnded is true, and lifetime is done, when the session has ended. Nothing can be settled then.
	hasEnded    atomic.Bool
	lifetime    context.Context //nolint:containedctx // it is the session's lifetime
	endLifetime context.CancelFunc
	// handlerCtx derives from the consumer's handler context, and also ends with the session.
	handlerCtx context.Context //nolint:containedctx // it has the session's lifetime
}

func newSession(s Session, number int, now time.Time) *session {
	leaser, _ := s.(Leaser)
	holder, _ := s.(Holder)
	shedder, _ := s.(Shedder)
	retryStore, _ := s.(RetryStore)
	lifetime, endLifetime := context.WithCancel(context.Background())
	return &session{
		Session: s, leaser: leaser, holder: holder, shedder: shedder, retryStore: retryStore,
		number: number, startedAt: now,
		receiveDone: make(chan struct{}), renewRequested: make(chan struct{}), lifetime: lifetime, endLifetime: endLifetime,
	}
}

// deriveHandlerContext derives the context of the session's handlers.
func (s *session) deriveHandlerContext(parent context.Context) {
	ctx, cancel := context.WithCancelCause(parent)
	s.handlerCtx = ctx
	context.AfterFunc(s.lifetime, func() { cancel(redeliver.ErrLeaseLost) })
}

func (s *session) owns(t *task) bool { return t.session == s }

// end marks the session as ended, and cancels its handlers.
func (s *session) end() {
	s.hasEnded.Store(true)
	s.endLifetime()
}

// settle is [Session.Settle]. A failure ends the session, so that the next message with the same ordering key does not
// start.
func (s *session) settle(t *task, verb Verb, after time.Duration) error {
	if s.hasEnded.Load() {
		return errSessionEnded
	}
	err := s.Settle(&t.Delivery, verb, after)
	if err != nil && !errors.Is(err, redeliver.ErrLeaseLost) {
		s.end()
	}
	return err
}

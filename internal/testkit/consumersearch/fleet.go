package consumersearch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Broker is a scenario's topic on a broker.
type Broker interface {
	Publish(msgs ...redeliver.Message) error
	// Open opens a consumer with connections of its own.
	Open(ctx context.Context, cfg redeliver.Config, h redeliver.Handler) (Instance, error)
	// Failed returns at least the dead letters that are new since its last call. It may repeat earlier dead letters.
	Failed() ([]redeliver.Message, error)
	Counts() Counts
	// AfterFunc is time.AfterFunc. A simulated broker runs the timers of one instant in a fixed order.
	AfterFunc(d time.Duration, f func()) (stop func() bool)
}

// Editor is a [Broker] that can cause the fault [Edit]: a change to the topic that deletes its hold queues under
// running consumers.
type Editor interface {
	RemoveHoldQueues()
}

// Counts describes the events that a broker counts as a delivery although no handler has failed. The checks allow for
// these exceptions to the consumer's guarantees (docs/guarantees.md).
type Counts struct {
	// Losses is how much a killed consumer or a lost connection can add to a message's delivery count. Shutdowns is the
	// same for a shutdown.
	Losses, Shutdowns int
	// Deferrals is true if a deferral spends a retry.
	Deferrals bool
	// NoHeadroom is true if the broker dead-letters a message, unhandled, after max_retries + 1 deliveries.
	NoHeadroom bool
	// LateLosses is true if the long poll of a dead process can still receive a later message.
	LateLosses bool
	// Partitions is true if only one instance can get a given message.
	Partitions bool
	// WholeSeconds is true if the broker rounds a delay up to seconds.
	WholeSeconds bool
}

// Instance is a consumer.
type Instance interface {
	Run(ctx context.Context) error
	Health() redeliver.Health
	Stats() redeliver.Stats
	// Disconnect cuts the consumer's connections. Kill also refuses new connections.
	Disconnect()
	Kill()
}

// UnackedReporter is an [Instance] whose broker reports the instance's unacked messages.
type UnackedReporter interface {
	Unacked() (messages, bytes int)
}

// run is a scenario in progress.
type run struct {
	Scenario
	broker Broker
	start  time.Time
	// slack is added to time limits on a real clock.
	slack time.Duration
	// ctx is cancelled when the run ends.
	ctx        context.Context //nolint:containedctx // it is the run's lifetime
	goroutines sync.WaitGroup

	mu            sync.Mutex
	processes     []*process
	entries       []*entry
	byID          map[string]*entry
	calls         []call
	earlyCalls    []earlyCall
	deadLetterIDs map[string]bool
	outageEnd     time.Duration
	// sessionEnds are the times at which a consumer's session with the broker ended, by a disconnection or an exit.
	sessionEnds []time.Duration
	faultCounts
	// lastAllFailing is the last time at which some process had at least as many consecutive handler failures as
	// workers.
	lastAllFailing time.Duration
	// areHoldQueuesRemoved is true once the hold queues are gone.
	areHoldQueuesRemoved bool
	// activeShutdowns counts the shutdowns in progress. A stopping consumer can still receive a new message.
	activeShutdowns int
	violations      map[string]string
	// blockingCrashes counts the crashes in a row that have kept a healthy message waiting. callsAtLastCrash is the
	// length of calls at the last one.
	blockingCrashes, callsAtLastCrash int
	// crashesOverLimit has the times of the blocking crashes beyond the limit.
	crashesOverLimit []time.Duration
}

// faultCounts counts the ends of sessions. The field losses counts injected kills and disconnections, shutdowns counts
// injected graceful stops, crashes counts the processes that a message killed, and timeouts counts every disconnection
// that a consumer has noticed.
type faultCounts struct{ losses, shutdowns, crashes, timeouts int }

// process is one run of a consumer instance, from its start to its exit. The run's lock guards its counters.
type process struct {
	run      *run
	instance Instance
	stop     context.CancelFunc
	// exited is closed when the process is killed or has shut down.
	exited    chan struct{}
	hasExited bool

	runningCalls int
	// runningByKind counts the calls of each key under a key limit, and keyFreeSince is when it last got a free slot.
	runningByKind map[Kind]int
	keyFreeSince  map[Kind]time.Duration
	// freeSince is the time since which the process has had a free worker. isDraining is true during its shutdown.
	freeSince  time.Duration
	isDraining bool
	// failures counts the failures since the last success, from failingSince to lastFailure. lastActivity is when a
	// handler call last started or ended.
	failures                                int
	failingSince, lastFailure, lastActivity time.Duration
	// acksOwed is how many more acks end the process's last run of failures. lastSpacedAck is the latest ack
	// that came ackSpacing after the one before.
	acksOwed      int
	lastSpacedAck time.Duration
	// longestCall is the duration of the longest call that was not cancelled.
	longestCall time.Duration
	// lastDisconnect is when the process last lost its connection. The outcome of a call that spans this time is
	// discarded.
	lastDisconnect time.Duration
}

func (r *run) now() time.Duration { return time.Since(r.start) }

// supervise keeps an instance running.
func (r *run) supervise(index int) {
	for r.ctx.Err() == nil {
		ctx, stop := context.WithCancel(r.ctx)
		p := &process{run: r, stop: stop, exited: make(chan struct{})}
		p.runningByKind = map[Kind]int{}
		p.keyFreeSince = map[Kind]time.Duration{}
		cfg := redeliver.Config{Logger: slog.New(slog.DiscardHandler), OnEvent: r.onEvent}
		if r.WorkersPerKey > 0 {
			cfg.KeyLimit = redeliver.KeyLimit{Key: redeliver.KeyFromHeader(keyHeader), Workers: r.WorkersPerKey}
		}
		instance, err := r.broker.Open(ctx, cfg, p)
		if err == nil {
			r.mu.Lock()
			p.instance, p.freeSince, r.processes[index] = instance, r.now(), p
			r.mu.Unlock()
			// Ignore the error: Run returns a DrainError if a handler hangs, which scenarios cause on purpose.
			_ = instance.Run(ctx)
			p.exit()
		}
		stop()
		r.sleep(200 * ms)
	}
}

// onEvent counts the sessions that end, and the requeues that the consumer timeout forces.
func (r *run) onEvent(e redeliver.Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case e.Kind == redeliver.EventDisconnected:
		r.sessionEnds, r.timeouts = append(r.sessionEnds, r.now()), r.timeouts+1
	case e.Kind == redeliver.EventHandedBack && !errors.Is(e.Err, redeliver.ErrDraining) &&
		!errors.Is(e.Err, redeliver.ErrLeaseLost) && r.now() >= topology.InPlaceBound(topology.DefaultConsumerTimeout):
		entry := r.byID[fmt.Sprint(e.Message.Headers[idHeader])]
		entry.timeouts = append(entry.timeouts, r.now())
	}
}

// kill ends the process without a shutdown.
func (p *process) kill() {
	p.run.mu.Lock()
	p.run.crashes++
	p.run.judgeCrash()
	p.run.mu.Unlock()
	p.exit()
	p.stop()
}

func (p *process) exit() {
	p.run.mu.Lock()
	isFirstExit := !p.hasExited
	p.hasExited = true
	p.run.sessionEnds = append(p.run.sessionEnds, p.run.now())
	p.run.mu.Unlock()
	if isFirstExit {
		p.instance.Kill()
		close(p.exited)
	}
}

// awaitProcess returns an instance's process, after waiting for its restart. It returns nil at the end of the run.
func (r *run) awaitProcess(index int) *process {
	for {
		r.mu.Lock()
		p := r.processes[index]
		alive := p != nil && !p.hasExited
		r.mu.Unlock()
		if alive {
			return p
		}
		if !r.sleep(100 * ms) {
			return nil
		}
	}
}

// inject causes a fault.
func (r *run) inject(f Fault) {
	if f.Kind == Edit {
		if editor, ok := r.broker.(Editor); ok && (r.Topic.Strategy == "republish" || r.Topic.Strategy == "hybrid") {
			r.mu.Lock()
			r.areHoldQueuesRemoved = true
			r.mu.Unlock()
			editor.RemoveHoldQueues()
		}
		return
	}
	if f.Kind == Outage {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.outageEnd = max(r.outageEnd, r.now()+f.Duration)
		return
	}
	for index := range r.Instances {
		if f.Kind != Deploy && index != f.Instance {
			continue
		}
		p := r.awaitProcess(index)
		if p == nil {
			return
		}
		r.mu.Lock()
		r.sessionEnds = append(r.sessionEnds, r.now())
		if f.Kind == Deploy {
			r.shutdowns++
			r.activeShutdowns++
			p.isDraining = true
		} else {
			r.losses++
			p.failures, p.lastDisconnect = 0, r.now()
		}
		r.mu.Unlock()
		switch f.Kind {
		case Disconnect:
			p.instance.Disconnect()
		case Kill:
			p.exit()
			p.stop()
		default:
			p.stop()
			<-p.exited
			r.mu.Lock()
			r.activeShutdowns--
			r.mu.Unlock()
			r.awaitProcess(index)
		}
	}
}

// maxCrashes is the number of crashes after which a scenario is stopped as an endless crash loop.
const maxCrashes = 300

// play runs the scenario until every message has ended, or for the time limit.
func (r *run) play(limit time.Duration) error {
	var stop context.CancelFunc
	r.ctx, stop = context.WithCancel(context.Background())
	defer func() {
		stop()
		r.goroutines.Wait()
	}()
	r.start, r.processes = time.Now(), make([]*process, r.Instances)
	for index := range r.Instances {
		// The extra nanoseconds keep the instances' tickers from firing at one instant, in any order.
		r.goAfter(time.Duration(min(index, 1))*r.ScaleAt+time.Duration(index), func() { r.supervise(index) })
	}
	for _, f := range r.Faults {
		r.goAfter(f.At, func() { r.inject(f) })
	}
	bursts := slices.SortedStableFunc(slices.Values(r.Bursts), func(a, b Burst) int { return cmp.Compare(a.At, b.At) })
	for {
		for ; len(bursts) > 0 && bursts[0].At <= r.now(); bursts = bursts[1:] {
			if err := r.publish(bursts[0]); err != nil {
				return fmt.Errorf("publishing: %w", err)
			}
		}
		r.sample()
		r.mu.Lock()
		crashLoop := r.crashes > maxCrashes
		r.mu.Unlock()
		if ended, err := r.haveAllEnded(); err != nil || ended && len(bursts) == 0 || r.now() > limit || crashLoop {
			return err
		}
		pause := max(250*ms, r.now()/50)
		if len(bursts) > 0 {
			pause = min(pause, bursts[0].At-r.now())
		}
		r.sleep(pause)
	}
}

// haveAllEnded reports whether every message is acked or dead-lettered.
func (r *run) haveAllEnded() (bool, error) {
	failed, err := r.broker.Failed()
	if err != nil {
		return false, fmt.Errorf("reading the dead letters: %w", err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, m := range failed {
		if id := fmt.Sprint(m.Headers[idHeader]); !r.deadLetterIDs[id] {
			r.deadLetterIDs[id], r.byID[id].faultsAtDeadLetter = true, r.faultCounts
		}
	}
	return !slices.ContainsFunc(r.entries, func(e *entry) bool { return !e.isAcked && !r.deadLetterIDs[e.id] }), nil
}

// after returns a channel that is closed after d, on the broker's clock.
func (r *run) after(d time.Duration) (elapsed <-chan struct{}, stop func() bool) {
	c := make(chan struct{})
	return c, r.broker.AfterFunc(d, func() { close(c) })
}

// goAfter calls f in a goroutine after d, unless the run has ended.
func (r *run) goAfter(d time.Duration, f func()) {
	elapsed, stop := r.after(d)
	r.goroutines.Go(func() {
		defer stop()
		if r.await(elapsed) {
			f()
		}
	})
}

// sleep and await return false if the run ends first.
func (r *run) sleep(d time.Duration) bool {
	elapsed, stop := r.after(d)
	defer stop()
	return r.await(elapsed)
}

func (r *run) await(elapsed <-chan struct{}) bool {
	select {
	case <-elapsed:
		return true
	case <-r.ctx.Done():
		return false
	}
}

// fixedCounts has the [Counts] of every broker except RabbitMQ, on which they depend on the queue type and strategy.
var fixedCounts = map[string]Counts{
	"sqs":   {Losses: 1, Shutdowns: 1, Deferrals: true, NoHeadroom: true, LateLosses: true, WholeSeconds: true},
	"nats":  {Losses: 1, Shutdowns: 1},
	"redis": {Losses: 1},
	"kafka": {Partitions: true},
}

// CountsOf returns the [Counts] of a scenario's topic: the events that its broker counts as a delivery.
func CountsOf(s Scenario) Counts {
	if counts, ok := fixedCounts[s.Topic.Broker]; ok {
		counts.NoHeadroom = counts.NoHeadroom && s.Topic.DeadLetterVia != "send"
		return counts
	}
	inPlace := s.Topic.Strategy != "republish" && s.Topic.Strategy != "dead_letter_loop"
	switch {
	case s.Topic.QueueType == "classic" || !inPlace:
		return Counts{}
	case s.Version == "4.3":
		return Counts{Losses: 1}
	default:
		return Counts{Losses: 1, Shutdowns: 1}
	}
}

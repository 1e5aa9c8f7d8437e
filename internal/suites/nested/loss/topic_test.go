package loss_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

// longDelay is the delay of a retry that waits until its test ends.
const longDelay = 10 * time.Minute

var errHandler = errors.New("the handler fails")

// driver connects the scenarios to one topic on one broker.
type driver interface {
	// environment has the variables with which the command finds the broker.
	environment() map[string]string
	// open opens a consumer of the work queue.
	open(redeliver.Handler) (runner, error)
	// openDead opens a consumer of the dead-letter queue.
	openDead(redeliver.DeadHandler) (runner, error)
	openPublisher() (redeliver.Publisher, error)
	replay(redeliver.ReplayOptions) (redeliver.ReplayReport, error)
	// purge discards the dead letters that have this body.
	purge(body string) (transfer.Report, error)
	// deleteQueue deletes a queue as an apply does. planErr is the objection of the plan, which does not stop the
	// apply. Both are the same on a broker that has only one check.
	deleteQueue(topology.ManifestQueue) (planErr, applyErr error)

	// stored returns the bodies of a queue's unsettled messages. RabbitMQ omits delivered messages.
	stored(topology.ManifestQueue) []string
	// refuse makes the broker refuse messages for an empty queue.
	refuse(topology.ManifestQueue, refusal)
	// disconnect drops the connections of consumers.
	disconnect()
}

// runner is a consumer of any broker.
type runner interface {
	Run(context.Context) error
	Stats() redeliver.Stats
}

// topic is the topic of one test, and the record of its handler's calls.
type topic struct {
	driver
	t                  *testing.T
	variant            variant
	manifest           redeliver.Manifest
	contract           topology.Manifest
	work, dead, parked topology.ManifestQueue
	config             redeliver.Config
	publisherConfig    redeliver.PublisherConfig
	// readsUntilRequeue is how many reads of a queue may miss a closed consumer's messages before they count as lost.
	// Unlike a timeout, it grows with the load of the broker.
	readsUntilRequeue int
	// unblock ends the handler calls that block.
	unblock   func()
	unblocked <-chan struct{}

	mu    sync.Mutex
	calls map[string]int
}

func newTopic(t *testing.T, v variant, create func(*topic) driver) *topic {
	t.Helper()
	v.ParkedQueue, v.MaxRetries = true, cmp.Or(v.MaxRetries, 10)
	if v.Delays == nil {
		v.Delays = []time.Duration{longDelay}
	}
	manifest := redelivertest.Manifest(t, v.Topic)
	log := slog.New(slog.DiscardHandler)
	blocking, unblock := context.WithCancel(t.Context())
	tp := &topic{
		t: t, variant: v, calls: map[string]int{}, unblock: unblock, unblocked: blocking.Done(),
		config:          redeliver.Config{Workers: 2, Prefetch: 32, AckEach: v.acksEach, Logger: log},
		publisherConfig: redeliver.PublisherConfig{Logger: log},
	}
	tp.setManifest(topology.ManifestOf(manifest))
	tp.driver = create(tp)
	return tp
}

func (tp *topic) setManifest(m topology.Manifest) {
	var err error
	tp.manifest, err = redeliver.ParseManifest(m.Encode())
	testkit.Must(tp.t, err)
	tp.contract, tp.work, tp.dead, tp.parked = m, m.WorkQueue, m.DeadLetter.ManifestQueue, m.Parked.ManifestQueue
}

// withHoldQueues returns the work queue and its hold queues.
func (tp *topic) withHoldQueues() []topology.ManifestQueue {
	queues := []topology.ManifestQueue{tp.work}
	for _, q := range tp.contract.HoldQueues {
		queues = append(queues, q.ManifestQueue)
	}
	return queues
}

// Handle does what the first word of the body says.
func (tp *topic) Handle(ctx context.Context, m *redeliver.Message) redeliver.Outcome {
	call := tp.recordCall(m.Body)
	switch verb, _, _ := strings.Cut(string(m.Body), " "); verb {
	case "ack":
		return redeliver.Ack()
	case "reject":
		return redeliver.Reject(errHandler)
	case "park":
		return redeliver.Park(errHandler)
	case "defer":
		return redeliver.DeferFor(longDelay)
	case "flaky":
		if call > 1 {
			return redeliver.Ack()
		}
	case "block":
		select {
		case <-ctx.Done():
		case <-tp.unblocked:
		}
	case "hang":
		<-tp.unblocked
	}
	return redeliver.Retry(errHandler)
}

// recordCall returns the number of a body's calls, with this one.
func (tp *topic) recordCall(body []byte) int {
	tp.mu.Lock()
	defer tp.mu.Unlock()
	tp.calls[string(body)]++
	return tp.calls[string(body)]
}

// awaitCalls waits until the handler has been called n times with each body.
func (tp *topic) awaitCalls(n int, bodies ...string) {
	tp.t.Helper()
	testkit.WaitFor(tp.t, func() (bool, string) {
		tp.mu.Lock()
		defer tp.mu.Unlock()
		isMissing := func(body string) bool { return tp.calls[body] < n }
		return !slices.ContainsFunc(bodies, isMissing), fmt.Sprintf("calls: %v, want %d of %q", tp.calls, n, bodies)
	})
}

func (tp *topic) publish(bodies ...string) {
	tp.t.Helper()
	p, err := tp.openPublisher()
	testkit.Must(tp.t, err)
	// One message at a time, because the scenarios depend on the order.
	for _, m := range outgoing(bodies) {
		testkit.Must(tp.t, p.Publish(tp.t.Context(), m))
	}
	testkit.Must(tp.t, p.Close())
}

func outgoing(bodies []string) []redeliver.Outgoing {
	messages := make([]redeliver.Outgoing, len(bodies))
	for i, body := range bodies {
		messages[i].Body = []byte(body)
	}
	return messages
}

// consumer is a running consumer.
type consumer struct {
	runner
	t *testing.T
	// stop shuts the consumer down, and waits for that.
	stop func()
}

func (tp *topic) consume() consumer {
	tp.t.Helper()
	return tp.run(tp.open(tp))
}

func (tp *topic) run(r runner, err error) consumer {
	tp.t.Helper()
	testkit.Must(tp.t, err)
	ctx, cancel := context.WithCancel(tp.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := r.Run(ctx); err != nil {
			tp.t.Logf("the consumer ended: %v", err)
		}
	})
	stop := func() {
		cancel()
		running.Wait()
	}
	tp.t.Cleanup(stop)
	return consumer{r, tp.t, stop}
}

// await waits until a count of the consumer's statistics reaches n.
func (c consumer) await(n int, count func(redeliver.Stats) uint64) {
	c.t.Helper()
	testkit.WaitFor(c.t, func() (bool, string) {
		stats := c.Stats()
		return int(count(stats)) >= n, fmt.Sprintf("a count is below %d: %+v", n, stats)
	})
}

func acked(s redeliver.Stats) uint64     { return s.Acked }
func delivered(s redeliver.Stats) uint64 { return s.Delivered }
func failed(s redeliver.Stats) uint64    { return s.DeadLettered + s.Parked }

// postponed counts the messages that wait in the consumer or have left it for a retry.
func postponed(s redeliver.Stats) uint64 { return max(s.Retried+s.Deferred, uint64(s.Held)) }

// deadLetter fills the dead-letter and parked queues by way of a consumer.
func (tp *topic) deadLetter(bodies ...string) {
	tp.t.Helper()
	tp.publish(bodies...)
	c := tp.consume()
	c.await(len(bodies), failed)
	c.stop()
}

// awaitDeadLetters waits for messages that the broker itself dead-letters. SQS does that only while a consumer polls.
func (tp *topic) awaitDeadLetters(bodies ...string) {
	tp.t.Helper()
	if tp.contract.Final != topology.FinalBroker {
		return
	}
	testkit.WaitFor(tp.t, func() (bool, string) {
		if tp.readsUntilRequeue == 0 { // the broker also shows delivered messages, so a loss shows at once
			tp.expectAtLeast([]topology.ManifestQueue{tp.work, tp.dead}, bodies...)
		}
		missing := without(bodies, tp.stored(tp.dead))
		return len(missing) == 0, fmt.Sprintf("queue %q lacks %q", tp.dead.Name, missing)
	})
}

// expect checks that a queue has these messages and no others. A work queue includes its hold queues.
func (tp *topic) expect(q topology.ManifestQueue, bodies ...string) {
	tp.t.Helper()
	queues := []topology.ManifestQueue{q}
	if q.Name == tp.work.Name {
		queues = tp.withHoldQueues()
	}
	tp.compare(queues, bodies, true)
}

// expectAtLeast checks that each message is in one of the queues.
func (tp *topic) expectAtLeast(queues []topology.ManifestQueue, bodies ...string) {
	tp.t.Helper()
	tp.compare(queues, bodies, false)
}

// compare ignores duplicates, which are not a loss. It waits for other messages to go, because an ack has no reply.
func (tp *topic) compare(queues []topology.ManifestQueue, want []string, isExact bool) {
	tp.t.Helper()
	readsLeft := tp.readsUntilRequeue
	testkit.WaitFor(tp.t, func() (bool, string) {
		tp.t.Helper()
		var got []string
		for _, q := range queues {
			got = append(got, tp.stored(q)...)
		}
		lost := without(want, got)
		state := fmt.Sprintf("queue %q has lost %q: it has %q, want %q", queues[0].Name, lost, got, want)
		if readsLeft--; len(lost) > 0 && readsLeft < 0 {
			tp.t.Fatal(state)
		}
		return len(lost) == 0 && (!isExact || len(without(got, want)) == 0), state
	})
}

func without(all, excluded []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(body string) bool { return slices.Contains(excluded, body) })
}

// discard purges the messages of a queue that have this body.
func discard[M any](tp *topic, q transfer.Queue[M], body string, bodyOf func(M) string) (transfer.Report, error) {
	matches := func(m M) bool { return bodyOf(m) == body }
	return q.Run(tp.t.Context(), transfer.Target{}, transfer.Selection[M]{Discard: true, Filter: matches})
}

// objection returns the losses that a plan reports as an error.
func objection(found topology.Consequences) error {
	losses := found.Effects(topology.ChangeLoses)
	if len(losses) == 0 {
		return nil
	}
	return errors.New(strings.Join(losses, " "))
}

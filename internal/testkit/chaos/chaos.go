// Package chaos tests that no message is lost or stuck while consumer processes are killed and the broker fails. A broker's
// tests call [Run], and have a second test that only calls [Consume].
//
// # Limits
//
// The tests run with the durable settings. They kill processes and not machines, and use planned failovers on Redis.
package chaos

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const (
	// messagesPerRound is how many messages are published at a time. Each round kills a consumer.
	messagesPerRound = 500
	consumers        = 2
	awaitTimeout     = 5 * time.Minute
	// ackedPrefix starts the line that a consumer prints before it acks a message.
	ackedPrefix = "acked "
)

// Setup is a provisioned topic with a dead-letter and a parked queue.
type Setup struct {
	// ConsumerTest is the name of the test that calls [Consume]. It connects to URL.
	ConsumerTest, URL string
	Manifest          redeliver.Manifest
	Publisher         redeliver.Publisher
	// Rounds is the number of batches to publish. The default is 8, or 20 in the full tier, for 10,000 messages.
	Rounds int
	// Faults are spread over the run. Each returns when the broker has recovered.
	Faults []func()
	// WorkQueueDepth counts the messages that the work queue still has.
	WorkQueueDepth func() (int, error)
	// FailedMessages returns the messages in the dead-letter and parked queues.
	FailedMessages func() []redeliver.Message
}

// Run publishes the messages during the faults, and checks by id that each was acked, dead-lettered or parked.
func Run(t *testing.T, s Setup) {
	f := &fleet{t: t, setup: s, dir: t.TempDir()}
	f.check(errors.Join(os.WriteFile(filepath.Join(f.dir, "url"), []byte(s.URL), 0o600), os.WriteFile(filepath.Join(f.dir, "manifest"), s.Manifest.Bytes(), 0o600)))
	for range consumers {
		f.start()
	}
	faults, rounds := s.Faults, cmp.Or(s.Rounds, testtier.Size(8, 20))
	messages := rounds * messagesPerRound
	maxRepeats := 0
	for round := range rounds {
		// A fault can repeat only the messages that are unsettled, or that this round publishes.
		exposed := f.unsettled(round*messagesPerRound) + messagesPerRound

		acksBefore := len(f.ackedIDs())
		publishErr := make(chan error, 1)
		go func() { publishErr <- s.Publisher.Publish(t.Context(), batch(round)...) }()
		f.await("a consumer acks", func() bool { return len(f.ackedIDs()) > acksBefore })
		// Inject the faults at equal intervals: n faults divide the rounds into n+1 parts.
		if len(faults) > 0 && (round+1)%(rounds/(len(s.Faults)+1)) == 0 {
			faults[0]()
			faults = faults[1:]
			maxRepeats += exposed
		}
		// Kill the oldest running consumer, and start a replacement.
		f.processes[len(f.processes)-consumers].Stop(os.Kill)
		maxRepeats += exposed
		f.start()
		f.check(<-publishErr)
	}
	f.await("the work queue is empty", func() bool { left, err := s.WorkQueueDepth(); return left == 0 && err == nil })

	acked, failed := f.ackedIDs(), s.FailedMessages()
	ended := slices.Clone(acked)
	for _, m := range failed {
		ended = append(ended, m.ID)
		if string(m.Body) != m.ID {
			t.Errorf("message %q has the body %q", m.ID, m.Body)
		}
	}

	sent := make([]string, messages)
	for i := range sent {
		sent[i] = strconv.Itoa(i)
	}
	distinct := testkit.ExpectDelivered(t, sent, ended, maxRepeats)
	t.Logf("%d messages, %d consumer kills, %d broker faults: %d acked, %d dead-lettered or parked, %d of %d repeats",
		messages, rounds, len(s.Faults), len(acked), len(failed), len(ended)-len(distinct), maxRepeats)
}

func batch(round int) []redeliver.Outgoing {
	out := make([]redeliver.Outgoing, messagesPerRound)
	for i := range out {
		id := strconv.Itoa(round*len(out) + i)
		out[i] = redeliver.Outgoing{ID: id, Body: []byte(id)}
	}
	return out
}

// fleet holds all consumer processes in the order of their start, so the running processes come last.
type fleet struct {
	t         *testing.T
	setup     Setup
	dir       string
	processes []*testproc.Process
}

func (f *fleet) check(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fleet) start() {
	program, err := os.Executable()
	f.check(err)
	p, err := testproc.Start(filepath.Join(f.dir, strconv.Itoa(len(f.processes))+".log"), program,
		"-test.run=^"+f.setup.ConsumerTest+"$", "--", f.dir)
	f.check(err)
	f.t.Cleanup(func() { p.Stop(os.Kill) })
	f.processes = append(f.processes, p)
}

// unsettled counts the messages in the work queue. If the broker cannot count, it assumes all published messages.
func (f *fleet) unsettled(published int) int {
	depth, err := f.setup.WorkQueueDepth()
	if err != nil {
		return published
	}
	return depth
}

// ackedIDs lists the id of every ack.
func (f *fleet) ackedIDs() (ids []string) {
	for _, p := range f.processes {
		for line := range strings.Lines(p.Log()) {
			if id, ok := strings.CutPrefix(line, ackedPrefix); ok {
				ids = append(ids, strings.TrimSpace(id))
			}
		}
	}
	return ids
}

func (f *fleet) await(description string, condition func() bool) {
	f.t.Helper()
	for deadline := time.Now().Add(awaitTimeout); !condition(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			left, err := f.setup.WorkQueueDepth()
			log := f.processes[len(f.processes)-1].Log()
			f.t.Fatalf("waited %s until %s; %d messages are left (%v); the last consumer printed\n%s",
				awaitTimeout, description, left, err, log[max(0, len(log)-2000):])
		}
	}
}

// Open opens a consumer on a broker.
type Open func(ctx context.Context, url string, m redeliver.Manifest, cfg redeliver.Config, handler redeliver.Handler) (redeliver.Runner, error)

// Consume is a consumer process, which runs until it is killed. It skips the test unless [Run] started it.
func Consume(t *testing.T, open Open) {
	if flag.NArg() != 1 {
		t.Skip("a child process of the chaos test, which make test-brokers runs")
	}
	url, err := os.ReadFile(filepath.Join(flag.Arg(0), "url"))
	m, manifestErr := redeliver.LoadManifest(filepath.Join(flag.Arg(0), "manifest"))
	if err := errors.Join(err, manifestErr); err != nil {
		t.Fatal(err)
	}
	cfg := redeliver.Config{Logger: slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError}))}
	for ; ; time.Sleep(100 * time.Millisecond) {
		c, err := open(t.Context(), string(url), m, cfg, redeliver.HandlerFunc(handle))
		if err == nil {
			err = c.Run(t.Context())
		}
		fmt.Println(err)
	}
}

var errRandom = errors.New("random failure")

//nolint:gosec // the outcomes are no secret
func handle(_ context.Context, m *redeliver.Message) redeliver.Outcome {
	time.Sleep(rand.N(2 * time.Millisecond))
	switch n := rand.N(100); {
	case n < 25:
		return redeliver.Retry(errRandom)
	case n < 30:
		return redeliver.RetryAfter(rand.N(time.Second), errRandom)
	case n < 40:
		return redeliver.Defer()
	case n < 45:
		return redeliver.Reject(errRandom)
	case n < 48:
		return redeliver.Park(errRandom)
	default:
		fmt.Println(ackedPrefix + m.ID)
		return redeliver.Ack()
	}
}

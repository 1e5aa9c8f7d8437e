package consumer

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// testScheduler has one worker, and a policy with three retries on a broker that counts every delivery.
func testScheduler() *scheduler {
	p := testPolicy()
	p.Counts, p.queueRetries = topology.CountsDeliveries, p.MaxRetries
	c := &Consumer{clock: systemClock{}, cfg: WithDefaults(redeliver.Config{Workers: 1})}
	return c.newScheduler(Options{}, &p)
}

func testTask(retries int) *task {
	t := &task{session: &session{}}
	t.setRetries(retries)
	return t
}

func anyTask(*task) bool { return true }

func TestOnlyTheSchedulerTouchesItsFields(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	access := regexp.MustCompile(`\.scheduler\.\w+[^\w(]|\.in\b|\.(un)?lock\(`)
	for _, file := range files {
		if strings.HasPrefix(file, "scheduler") || strings.HasSuffix(file, "_test.go") {
			continue
		}
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if found := access.Find(source); found != nil {
			t.Errorf("%s has %q; add a method to the scheduler", file, found)
		}
	}
}

func TestHoldRefusesTasksThatWouldBeForgotten(t *testing.T) {
	t.Parallel()
	q, wait, ended := testScheduler(), Action{Hold: time.Hour}, testTask(0)
	ended.session.hasEnded.Store(true)
	got := []holdResult{q.hold(testTask(0), wait, noLimit), q.hold(ended, wait, noLimit)}
	q.close()
	got = append(got, q.hold(testTask(0), wait, noLimit))
	if want := []holdResult{holdAccepted, holdEnded, holdClosed}; !slices.Equal(got, want) || q.load().held != 1 {
		t.Errorf("results %v, want %v; %+v", got, want, q.load())
	}
}

func TestCloseWaitsForCallbacks(t *testing.T) {
	t.Parallel()
	q, closed, done := testScheduler(), make(chan struct{}), make(chan struct{})
	q.onDue = func(*task, Action) {
		defer close(done)
		go func() { q.close(); close(closed) }()
		select {
		case <-closed:
			t.Error("close returned during the callback")
		case <-time.After(100 * time.Millisecond): // synctest cannot wait for a goroutine that waits for a mutex
		}
	}
	q.hold(testTask(0), Action{}, noLimit)
	<-done
	<-closed
}

func TestShutdownKeepsOnlyLastDeliveries(t *testing.T) {
	t.Parallel()
	q, early, last := testScheduler(), testTask(2), testTask(3)
	q.push(early)
	q.push(last)
	q.beginShutdown(time.Hour, time.Hour)
	if removed, _ := q.remove(anyTask, true); !slices.Equal(removed, []*task{early}) {
		t.Errorf("removed %d tasks, want only the one with a retry left", len(removed))
	}
	if q.endWaitsOf(anyTask, func(*heldTask) {}) {
		t.Error("an operator's action started during the shutdown")
	}
}

func TestWorkersStayForTheSuccessorOfACopy(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		q, successor, got := testScheduler(), testTask(0), make(chan *task, 1)
		q.in.lanes = newLanes(&redeliver.Sequence{})
		q.countCopy(1)
		q.close()
		go func() { got <- q.next(0) }()
		synctest.Wait()
		q.push(successor)
		if <-got != successor {
			t.Error("the worker ended before the confirm")
		}
	})
}

func TestSurplusIsRequeued(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := run(t, setup{broker: backlog(400), spec: classic, handler: quickThenSlow()})
		pass(10 * time.Second)
		if s := r.Stats(); s.HandedBack == 0 || s.Delivered-s.Acked-s.HandedBack != redeliver.DefaultWorkers {
			t.Errorf("%+v", s)
		}
		r.mustStop(t)
	})
}

func TestShutdownRequeuesNoSequencedMessageAlone(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := backlog(2)
		r := run(t, setup{broker: b, spec: sequenced, handler: func(context.Context, *redeliver.Message) redeliver.Outcome {
			return redeliver.Retry(errBoom)
		}})
		synctest.Wait()
		r.mustStop(t)
		if len(b.settled) != 0 || len(b.ready) != 2 || b.ready[0].ID != "0" {
			t.Errorf("settled %v, and %d are ready", b.settled, len(b.ready))
		}
	})
}

// failsThrice is a handler whose fourth call succeeds.
func failsThrice(delay time.Duration) *attempts {
	return &attempts{answer: func(n int, _ *redeliver.Message) redeliver.Outcome {
		if n < 3 {
			return redeliver.RetryAfter(delay, errBoom)
		}
		return redeliver.Ack()
	}}
}

func TestRetryCountSurvivesAForcedRequeue(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := failsThrice(15 * time.Minute)
		r := run(t, setup{broker: backlog(1), handler: a.handle, spec: classic})
		pass(time.Hour)
		r.mustStop(t)
		if !slices.Equal(a.counts, []int{0, 1, 2, 3}) || r.Stats().HandedBack == 0 {
			t.Errorf("counts %v; %+v", a.counts, r.Stats())
		}
	})
}

func TestConsumerTakesOverFromAQueueThatContradictsTheManifest(t *testing.T) {
	t.Parallel()
	spec := func(s *rmqtopology.Spec) {
		s.Retry = topology.RetryPolicy{
			Strategy: topology.BrokerDelayed, MaxRetries: 5, DelayMin: time.Second, DelayMax: time.Minute,
		}
	}
	for finding, tt := range map[string]struct {
		countsNothing bool
		verbs         []Verb
		reset         func(*testing.T, *running, *fakeBroker)
	}{
		"does not delay": {
			false,
			[]Verb{VerbRequeue, VerbRequeue, VerbRequeue, VerbAck},
			func(_ *testing.T, _ *running, b *fakeBroker) { b.lose() },
		},
		"does not count": {
			true,
			[]Verb{VerbRequeue, VerbAck},
			func(t *testing.T, r *running, _ *fakeBroker) { r.setPolicy(Options{Manifest: testManifest(t, spec)}) },
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			a, b := failsThrice(0), backlog(1)
			b.countsNothing = tt.countsNothing
			r := run(t, setup{broker: b, handler: a.handle, spec: spec})
			pass(time.Minute)
			if h := r.Health(); !strings.Contains(strings.Join(h.Reasons, ""), finding) {
				t.Errorf("%s: %+v", finding, h)
			}
			tt.reset(t, r, b)
			if pass(time.Minute); r.Health().Status != redeliver.HealthOK {
				t.Errorf("%s: after a new session or manifest: %+v", finding, r.Health())
			}
			r.mustStop(t)
			if !slices.Equal(a.at, []time.Duration{0, time.Second, 3 * time.Second, 6 * time.Second}) ||
				!slices.Equal(a.counts, []int{0, 1, 2, 3}) || !slices.Equal(b.verbs("0"), tt.verbs) {
				t.Errorf("%s: called after %v with %v, settled with %v", finding, a.at, a.counts, b.verbs("0"))
			}
		})
	}
}

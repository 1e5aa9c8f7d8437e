package migration

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tcpproxy"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// TestTwoAtOnce: of two runs that begin together one refuses, while messages are published, and says who the other is. Every
// message is there, once.
func TestTwoAtOnce(t *testing.T) {
	t.Parallel()
	for _, kind := range testtier.Sample(t, 1, []topology.QueueType{rmqtopology.Classic, rmqtopology.Quorum}) {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel() // one of the two waits for as long as a broker may take to give a dead connection up
			y := newYard(t, rmqtest.Shared(t), kind)
			p := y.publishing(2000)
			p.await(1000)
			var runs sync.WaitGroup
			var reports [2]Report
			var errs [2]error
			refused := make(chan struct{}) // closed when one of them has ended
			var once, first sync.Once
			for i := range errs {
				o := y.options()
				o.Queue.Arguments[rmqtopology.ArgMessageTTL] = int64(3600000 + i)
				o.Progress = func(p Progress) {
					if p.Step == StepEmpty {
						first.Do(func() { <-refused })
					}
				}
				runs.Go(func() {
					reports[i], errs[i] = Run(t.Context(), o)
					once.Do(func() { close(refused) })
				})
			}
			runs.Wait()
			p.stop()
			done := 0
			if errs[0] != nil {
				done = 1
			}
			testkit.Must(t, errs[done])
			var locked *LockedError
			if !errors.As(errs[1-done], &locked) || !strings.Contains(locked.Holder, strconv.Itoa(os.Getpid())) || !strings.Contains(locked.From, "127.0.0.1:") {
				t.Errorf("the other one said: %v", errs[1-done])
			}
			if r := reports[1-done]; r.MovedOut+r.MovedBack > 0 {
				t.Errorf("it moved messages: %+v", r)
			}
			want := y.after()
			want.Arguments[rmqtopology.ArgMessageTTL] = int64(3600000 + done)
			y.settled(want)
			y.counted(p)
		})
	}
}

// counted checks that every message that was confirmed is in the queue, once.
func (y *yard) counted(p *publishing) {
	y.t.Helper()
	seen := map[string]int{}
	for _, d := range y.deliveries() {
		seen[d.MessageId]++
	}
	lost, doubled := 0, 0
	for i := range p.count() {
		switch n := seen[strconv.Itoa(i)]; {
		case n == 0:
			lost++
		case n > 1:
			doubled++
		}
	}
	y.t.Logf("%d published", p.count())
	if lost+doubled > 0 || len(seen) != p.count() {
		y.t.Errorf("of %d messages %d were lost and %d are there twice (%d different ones)", p.count(), lost, doubled, len(seen))
	}
}

// TestLockLost: a run whose lock is lost stops at once, takes the lock again and resumes.
func TestLockLost(t *testing.T) {
	t.Parallel()
	for _, step := range testtier.Sample(t, 2, []Step{StepDivert, StepEmpty, StepReplace, StepReturn, StepRestore}) {
		t.Run(string(step), func(t *testing.T) {
			t.Parallel()
			y := newYard(t, rmqtest.Shared(t), rmqtopology.Classic)
			ids := y.fill(2000)
			o := y.options()
			lost := false
			o.Progress = func(p Progress) {
				switch {
				case lost && p.Step != step:
					if status, _ := y.request(http.MethodGet, "queues/%s/"+o.Queue.Migrating().Lock, nil); status != http.StatusOK {
						t.Errorf("step %q ran without the lock", p.Step)
					}
				case !lost && p.Step == step:
					lost = true
					y.closeHolder(o)
				}
			}
			if report := y.runTo(o); !report.Resumed {
				t.Errorf("the run did not resume: %+v", report)
			}
			y.settled(y.after())
			y.exactly(y.deliveries(), ids, 0)
		})
	}
}

// closeHolder closes the connection that holds the lock, and waits until there is none.
func (y *yard) closeHolder(o Options) {
	y.t.Helper()
	names := o.Queue.Migrating()
	var live rmqadmin.LiveQueue
	testkit.WaitFor(y.t, func() (held bool, state string) { // whose a queue is, the broker tells some seconds late
		var err error
		live, err = o.Client.Queue(y.t.Context(), y.vhost, names.Lock)
		return err == nil && live.Owner != "", fmt.Sprintf("nobody holds the lock: %+v, %v", live, err)
	})
	testkit.WaitFor(y.t, func() (bool, string) {
		closed, answer := rmqtest.Request(y.t, y.b, http.MethodDelete, "/api/connections/"+url.PathEscape(live.Owner), nil)
		status, _ := y.request(http.MethodGet, "queues/%s/"+names.Lock, nil)
		return status == http.StatusNotFound, fmt.Sprintf("the lock is there; closing its connection: %d %s", closed, answer)
	})
}

// TestLockOfADeadPeer: a run whose machine has gone without a word has its lock as long as the broker believes in its
// connection, and the next run waits for that.
func TestLockOfADeadPeer(t *testing.T) {
	testtier.Full(t) // it waits for the broker's heartbeat timeout
	t.Parallel()
	y := newYard(t, rmqtest.Shared(t), rmqtopology.Classic)
	ids := y.fill(10)
	r := tcpproxy.New(t, y.b.Address(), nil)
	o := y.options()
	o.Client = y.client(y.b.ManagementURL(), r.Address())
	ctx, crash := context.WithCancel(t.Context())
	t.Cleanup(crash)
	m := newRun(o, liveReader{o.Client})
	var err error
	m.broker, err = Broker(o.Client, o.VHost)
	testkit.Must(t, err)
	held, release, err := m.lock(ctx, 0)
	testkit.Must(t, err)
	t.Cleanup(release)
	began := time.Now()
	learned := make(chan time.Duration, 1)
	go func() {
		<-held.Done()
		learned <- time.Since(began)
	}()
	r.Stall()
	next := y.options()
	var waited time.Duration
	next.Progress = func(p Progress) {
		if p.Step == StepLock {
			waited = time.Since(began)
		}
	}
	y.runTo(next)
	t.Logf("the broker gave the connection up after about %s", waited)
	if waited == 0 || waited > lockTimeout+heartbeat {
		t.Errorf("the next run waited %s", waited)
	}
	y.settled(y.after())
	y.exactly(y.deliveries(), ids, 0)
	t.Logf("the run learned of it after %s", <-learned)
	if _, ok := errors.AsType[*LockLostError](context.Cause(held)); !ok {
		t.Errorf("%v", context.Cause(held))
	}
}

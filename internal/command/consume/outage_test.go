package consume

import (
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

// With no retries, any attempt that an outage costs is a dead letter.
func TestRestartCostsNoAttempt(t *testing.T) {
	t.Parallel()
	restartCostsNoAttempt(t, accept)
}

func TestRestartCostsNoAttemptWithoutIDs(t *testing.T) {
	t.Parallel()
	restartCostsNoAttempt(t, withoutID)
}

func restartCostsNoAttempt(t *testing.T, answer func(http.ResponseWriter, request)) {
	t.Helper()
	onEachBroker(t, func(t *testing.T, on broker) {
		const messages, workers = 40, 8
		f := newFixture(t, on, spec{retries: 0})
		f.publish(numbers(0, messages)...)
		f.start("--release-after", "0s", "--timeout", "10m")
		f.untilLog("waiting for the application")
		f.untilReadiness(http.StatusServiceUnavailable)
		if status, _ := f.get("/livez"); status != http.StatusOK || strings.Contains(f.log(), "subscribed") {
			t.Errorf("/livez answers %d, or it subscribed without an application:\n%s", status, f.log())
		}

		f.serve(func(http.ResponseWriter, request) { <-t.Context().Done() })
		f.until("all workers are busy", func() bool { return len(f.seen()) == workers })
		f.crash()
		f.until("a probe fails", func() bool { return strings.Count(f.log(), "waiting for the application") > 1 })
		f.untilReadiness(http.StatusServiceUnavailable)

		f.serve(answer)
		f.untilMetric("acked_total", messages)
		f.untilReadiness(http.StatusOK)
		f.stop()
		if len(f.seen()) != messages+workers || len(f.dead()) > 0 || f.left() > 0 {
			t.Errorf("%d requests, %d dead letters, %d left", len(f.seen()), len(f.dead()), f.left())
		}
	})
}

// The application refuses a connection while the consumer has messages, and stays down until the consumer has closed.
func TestLongOutageReleasesMessages(t *testing.T) {
	t.Parallel()
	onEachBroker(t, func(t *testing.T, on broker) {
		const messages = 30
		f := newFixture(t, on, spec{retries: 3})
		f.publish(numbers(0, messages)...)
		f.serve(func(w http.ResponseWriter, _ request) { f.refuse(w) })
		f.start("--release-after", "1s", "--workers", "1")
		f.untilLog(`"shut down"`)
		f.serve(accept)
		f.untilMetric("acked_total", messages)
		f.stop()
		most := 2 // these brokers count a requeue
		if strings.HasSuffix(t.Name(), "redis") || strings.HasSuffix(t.Name(), "kafka") {
			most = 1
		}
		for _, body := range numbers(0, messages) {
			if got := f.attempts(body); len(got) != 1 || got[0] > most {
				t.Errorf("message %s had the attempts %v", body, got)
			}
		}
	})
}

// A release would dead-letter a message that has no retry left.
func TestLastAttemptIsNotReleased(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		on       broker
		stop     func(*fixture, http.ResponseWriter)
		requests int
	}{
		"unsent":      {onSQS, (*fixture).refuse, 3},
		"interrupted": {onRedis, func(f *fixture, _ http.ResponseWriter) { f.crash() }, 4},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, c.on, spec{retries: 0})
			f.publish("a", "b", "c")
			f.serve(func(w http.ResponseWriter, _ request) { c.stop(f, w) })
			f.start("--release-after", "1ms", "--workers", "1")
			f.untilLog("waiting for the application") // a release would follow this probe
			f.serve(accept)
			f.until("the queue is empty", func() bool { return f.left() == 0 })
			f.stop()
			if len(f.seen()) != c.requests || len(f.dead()) > 0 || strings.Contains(f.log(), "still down") {
				t.Errorf("%d requests, dead letters %q:\n%s", len(f.seen()), f.dead(), f.log())
			}
		})
	}
}

func TestApplicationThatIsNotReady(t *testing.T) {
	t.Parallel()
	f := newFixture(t, onNATS, spec{retries: 0})
	f.publish("stopping")
	var ready atomic.Bool
	f.serve(func(w http.ResponseWriter, r request) {
		if r.body == "stopping" && len(f.attempts(r.body)) == 1 {
			ready.Store(false)
		}
		if !ready.Load() || r.body == "failing" {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})
	f.start("--ready-url", "/ready", "--workers", "1", "--release-after", "0s")
	f.untilLog("--ready-url answered HTTP 503")
	f.wantAttempts("stopping")
	ready.Store(true)
	f.untilLog("the application is down")
	ready.Store(true)
	f.publish("failing")
	f.untilDead("failing") // a 503 of a ready application counts
	f.untilMetric("acked_total", 1)
	f.wantAttempts("stopping", 1, 1)
	f.wantAttempts("failing", 1)

	ready.Store(false) // no message shows this
	f.untilReadiness(http.StatusServiceUnavailable)
	f.stop()
}

// A message that crashes the application ends, and those that ran beside it keep their attempts.
func TestCrashingMessagePaysAlone(t *testing.T) {
	t.Parallel()
	f := newFixture(t, onNATS, spec{retries: 0})
	bodies := append(numbers(0, 7), "poison")
	f.publish(bodies...)
	var together sync.WaitGroup
	together.Add(len(bodies))
	crashed := make(chan struct{}, 2)
	answer := func(_ http.ResponseWriter, r request) {
		first := len(f.attempts(r.body)) == 1
		if first {
			together.Done()
			together.Wait()
		}
		if r.body == "poison" {
			f.crash()
			crashed <- struct{}{}
		} else if first {
			<-t.Context().Done()
		}
	}
	f.serve(answer)
	f.start("--release-after", "0s", "--timeout", "10m")
	for range 2 {
		f.until("the application crashes", func() bool { return len(crashed) > 0 })
		<-crashed
		f.serve(answer)
	}
	f.untilDead("poison")
	f.untilMetric("acked_total", 7)
	f.stop()
	for _, body := range bodies {
		f.wantAttempts(body, 1, 1)
	}
}

func TestLongJobIsDrainedAndStopsNoOther(t *testing.T) {
	t.Parallel()
	f := newFixture(t, onNATS, spec{retries: 0})
	f.publish(append([]string{"long"}, numbers(0, 50)...)...)
	finish := make(chan struct{})
	f.serve(func(_ http.ResponseWriter, r request) {
		if r.body == "long" {
			select {
			case <-finish:
			case <-t.Context().Done():
			}
		}
	})
	f.start("--timeout", "10m", "--drain-timeout", "10m")
	f.untilMetric("acked_total", 50)
	testkit.Must(t, f.cmd.Process.Signal(syscall.SIGTERM))
	f.untilReadiness(http.StatusServiceUnavailable)
	close(finish)
	f.wantExit(0, `"shut down"`)
	f.wantAttempts("long", 1)
	f.until("the queue is empty", func() bool { return f.left() == 0 })
	f.untilDead()
}

func TestShutdownWithoutTheApplication(t *testing.T) {
	t.Parallel()
	f := newFixture(t, onRedis, spec{retries: 0})
	f.publish(numbers(0, 20)...)
	f.serve(func(w http.ResponseWriter, _ request) { f.refuse(w) })
	f.start("--workers", "1", "--drain-timeout", "1h")
	f.untilLog("the application is down")
	f.stop()
	if left := f.left(); left != 19 || len(f.dead()) > 0 {
		t.Errorf("%d are left, and %d are dead letters", left, len(f.dead()))
	}
}

func TestLostBrokerIsNoSuccess(t *testing.T) {
	t.Parallel()
	f := newFixture(t, onNATS, spec{})
	f.serve(accept)
	f.start()
	f.untilReadiness(http.StatusOK)
	f.kill()
	f.until("it is not healthy", func() bool { return f.metric("health_ratio") > 0 })
	if status, _ := f.get("/livez"); status != http.StatusOK {
		t.Errorf("/livez answers %d", status)
	}
	f.stop()
	f.start("--wait-for-broker", "0s")
	f.wantExit(2, "the broker is not reachable")
}

func TestWrongPasswordFailsAtOnce(t *testing.T) {
	t.Parallel()
	f := newFixture(t, onRabbitMQ, spec{})
	f.env = append(slices.Clone(f.env), "REDELIVER_RABBITMQ_PASSWORD=hunter2")
	f.serve(accept)
	f.start("--wait-for-broker", "1h")
	f.wantExit(2, "does not accept the credentials")
	if strings.Contains(f.log(), "hunter2") {
		t.Error(f.log())
	}
}

func TestWrongPasswordFailsWithoutTheApplication(t *testing.T) {
	t.Parallel()
	onEachBroker(t, func(t *testing.T, on broker) {
		f := newFixture(t, on, spec{})
		f.refuseLogin()
		f.start("--wait-for-broker", "1h")
		f.untilLog("does not accept the credentials")
		f.wantExit(2, "does not accept the credentials")
		if strings.Contains(f.log(), "hunter2") {
			t.Error(f.log())
		}
	})
}

// The broker and the application may start in any order.
func TestUnreachableBrokerIsReportedWithoutTheApplication(t *testing.T) {
	t.Parallel()
	f := newFixture(t, onRedis, spec{})
	f.kill()
	f.start("--wait-for-broker", "0s")
	f.untilLog("the broker is not reachable")
	f.stop()
}

func TestStoppingBothCostsNoAttempt(t *testing.T) {
	t.Parallel()
	const workers = 8
	f := newFixture(t, onRedis, spec{retries: 0})
	f.publish(numbers(0, workers)...)
	f.serve(func(http.ResponseWriter, request) { <-t.Context().Done() })
	f.start("--timeout", "10m", "--drain-timeout", "1h")
	f.until("all workers are busy", func() bool { return len(f.seen()) == workers })
	f.crash()
	f.untilLog("the application is down")
	f.stop()
	if left := f.left(); left != workers || len(f.dead()) > 0 {
		t.Errorf("%d are left, and %d are dead letters", left, len(f.dead()))
	}
}

func TestResendDoesNotWaitForALongJob(t *testing.T) {
	t.Parallel()
	f := newFixture(t, onNATS, spec{retries: 0})
	f.serve(func(_ http.ResponseWriter, r request) {
		switch r.body {
		case "long":
			<-t.Context().Done()
		case "reset":
			panic(http.ErrAbortHandler)
		}
	})
	f.start("--timeout", "10m")
	f.publish("long")
	f.until("the long job runs", func() bool { return len(f.seen()) == 1 })
	f.publish("reset")
	f.untilDead("reset")
	f.publish(numbers(0, 20)...)
	f.untilMetric("acked_total", 20)
}

// oneAnswer closes each connection just as its second request arrives, and does not announce that.
type oneAnswer struct{ net.Listener }

func (l oneAnswer) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return &oneAnswerConn{Conn: conn}, err
}

type oneAnswerConn struct {
	net.Conn
	answered atomic.Bool
}

func (c *oneAnswerConn) Write(p []byte) (int, error) {
	c.answered.Store(true)
	return c.Conn.Write(p)
}

func (c *oneAnswerConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 && c.answered.Load() {
		_ = c.Close()
		return 0, io.EOF
	}
	return n, err
}

func TestClosedIdleConnectionsCostNoAttempt(t *testing.T) {
	t.Parallel()
	const messages = 60
	f := newFixture(t, onRedis, spec{retries: 0})
	f.publish(numbers(0, messages)...)
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", f.address)
	testkit.Must(t, err)
	f.serveOn(oneAnswer{listener}, accept)
	f.start("--release-after", "0s")
	f.until("the queue is empty", func() bool { return f.left() == 0 })
	f.stop()
	if len(f.seen()) != messages || len(f.dead()) > 0 {
		t.Errorf("%d requests, dead letters %q", len(f.seen()), f.dead())
	}
}

func TestShutdownHandlesWhatItsPollBrings(t *testing.T) {
	t.Parallel()
	f := newFixture(t, onSQS, spec{retries: 0})
	f.serve(accept)
	f.start("--drain-timeout", "2m")
	f.untilReadiness(http.StatusOK)
	testkit.Must(t, f.cmd.Process.Signal(syscall.SIGTERM))
	f.untilLog("shutting down")
	f.publish(numbers(0, 8)...)
	f.wantExit(0, "")
	f.start()
	f.until("the queue is empty", func() bool { return f.left() == 0 })
	for _, body := range numbers(0, 8) {
		f.wantAttempts(body, 1)
	}
}

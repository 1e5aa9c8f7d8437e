package consume

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/commandtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

func TestMain(m *testing.M) {
	testtier.OnServers()
	testkit.SetDefaultParallelism(4) // the tests mostly wait for the broker
	commandtest.Main(m)
}

func onEachBroker(t *testing.T, test func(*testing.T, broker)) {
	t.Helper()
	for name, b := range brokers {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, b)
		})
	}
}

// fixture is a topic, an application in this process, and the command.
type fixture struct {
	topic
	t   *testing.T
	dir string
	// address is the application's, and monitor that of the command's probes.
	address, monitor string
	server           *http.Server
	listener         net.Listener
	cmd              *exec.Cmd

	mu       sync.Mutex
	requests []request
}

type request struct {
	body, path string
	attempt    int
	header     http.Header
}

func newFixture(t *testing.T, on broker, s spec) *fixture {
	t.Helper()
	testtier.Slow(t)
	f := &fixture{t: t, topic: on(t, s), dir: t.TempDir()}
	t.Cleanup(func() { _ = f.publisher.Close() })
	ports, err := testproc.Ports(2)
	testkit.Must(t, err)
	f.address, f.monitor = fmt.Sprint("127.0.0.1:", ports[0]), fmt.Sprint("127.0.0.1:", ports[1])
	testkit.Must(t, os.WriteFile(filepath.Join(f.dir, "orders.json"), f.manifest.Bytes(), 0o600))
	return f
}

// publish publishes messages whose ids are their bodies.
func (f *fixture) publish(bodies ...string) {
	f.t.Helper()
	out := make([]redeliver.Outgoing, len(bodies))
	for i, body := range bodies {
		out[i] = redeliver.Outgoing{ID: body, Body: []byte(body)}
	}
	testkit.Must(f.t, f.publisher.Publish(f.t.Context(), out...))
}

// refuseLogin gives the command credentials that the broker refuses.
func (f *fixture) refuseLogin() {
	if f.expire != nil {
		f.expire()
		return
	}
	f.env = append(slices.Clone(f.env), f.passwordVariable+"=hunter2")
}

func numbers(from, to int) (texts []string) {
	for i := from; i < to; i++ {
		texts = append(texts, strconv.Itoa(i))
	}
	return texts
}

// serve starts the application. A GET is a probe, whose body is "".
func (f *fixture) serve(answer func(http.ResponseWriter, request)) {
	f.t.Helper()
	listener, err := new(net.ListenConfig).Listen(f.t.Context(), "tcp", f.address)
	testkit.Must(f.t, err)
	f.serveOn(listener, answer)
}

func (f *fixture) serveOn(listener net.Listener, answer func(http.ResponseWriter, request)) {
	server := &http.Server{ReadHeaderTimeout: patience}
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		got := request{body: string(body), path: r.URL.Path, header: r.Header}
		got.attempt, _ = strconv.Atoi(r.Header.Get("Redeliver-Attempt"))
		if r.Method == http.MethodPost {
			f.mu.Lock()
			f.requests = append(f.requests, got)
			f.mu.Unlock()
		}
		echoID(w, r)
		answer(w, got)
	})
	f.mu.Lock()
	f.server, f.listener = server, listener
	f.mu.Unlock()
	go func() { _ = server.Serve(listener) }()
	f.t.Cleanup(func() { _ = server.Close() })
}

const requestID = "Redeliver-Request-Id"

func echoID(w http.ResponseWriter, r *http.Request) {
	w.Header().Set(requestID, r.Header.Get(requestID))
}

func accept(http.ResponseWriter, request) {}

// crash closes the application's port and connections.
func (f *fixture) crash() {
	f.mu.Lock()
	defer f.mu.Unlock()
	_ = f.server.Close()
}

// refuse closes the application's port, and this connection after its answer.
func (f *fixture) refuse(w http.ResponseWriter) {
	w.Header().Set("Connection", "close")
	f.mu.Lock()
	defer f.mu.Unlock()
	_ = f.listener.Close()
}

func (f *fixture) seen() []request {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.requests)
}

// attempts lists the attempt number of each request with a body.
func (f *fixture) attempts(body string) (attempts []int) {
	for _, r := range f.seen() {
		if r.body == body {
			attempts = append(attempts, r.attempt)
		}
	}
	return attempts
}

func (f *fixture) wantAttempts(body string, want ...int) {
	f.t.Helper()
	if got := f.attempts(body); !slices.Equal(got, want) {
		f.t.Errorf("message %q had the attempts %v, want %v", body, got, want)
	}
}

// start runs the command. Later flags override earlier ones.
func (f *fixture) start(flags ...string) {
	f.t.Helper()
	args := []string{"consume", "orders.json", "--url=http://" + f.address + "/orders", "--listen", f.monitor, "-ojson"}
	log, err := os.OpenFile(filepath.Join(f.dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	testkit.Must(f.t, err)
	defer log.Close()
	cmd := commandtest.Command(f.t, f.env, append(args, flags...)...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = f.dir, log, log
	testkit.Must(f.t, cmd.Start())
	f.cmd = cmd
	f.t.Cleanup(func() { _ = cmd.Wait() }) // the test's context kills it
}

func (f *fixture) log() string {
	text, err := os.ReadFile(filepath.Join(f.dir, "log"))
	testkit.Must(f.t, err)
	return string(text)
}

// stop sends SIGTERM, and expects a clean end.
func (f *fixture) stop() {
	f.t.Helper()
	testkit.Must(f.t, f.cmd.Process.Signal(syscall.SIGTERM))
	f.wantExit(0, "")
}

// wantExit waits for the command. Every line of its log must be JSON.
func (f *fixture) wantExit(code int, text string) {
	f.t.Helper()
	_ = f.cmd.Wait()
	log := f.log()
	if got := f.cmd.ProcessState.ExitCode(); got != code || !strings.Contains(log, text) {
		f.t.Fatalf("exit code %d, want %d and %q:\n%s", got, code, text, tail(log))
	}
	for line := range strings.Lines(log) {
		if !json.Valid([]byte(line)) {
			f.t.Errorf("a log line is not JSON: %s", line)
		}
	}
}

func tail(log string) string { return log[max(0, len(log)-3000):] }

const patience = 3 * time.Minute

func (f *fixture) until(what string, holds func() bool) {
	f.t.Helper()
	for deadline := time.Now().Add(patience); !holds(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			f.t.Fatalf("waited %s until %s:\n%s", patience, what, tail(f.log()))
		}
	}
}

func (f *fixture) untilLog(text string) {
	f.t.Helper()
	f.until("the log has "+text, func() bool { return strings.Contains(f.log(), text) })
}

// get asks the command's monitor. The status is 0 without an answer.
func (f *fixture) get(path string) (status int, body string) {
	r, err := http.NewRequestWithContext(f.t.Context(), http.MethodGet, "http://"+f.monitor+path, nil)
	testkit.Must(f.t, err)
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return 0, ""
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return response.StatusCode, string(text)
}

func (f *fixture) untilReadiness(want int) {
	f.t.Helper()
	f.until(fmt.Sprint("/readyz answers ", want), func() bool { status, _ := f.get("/readyz"); return status == want })
}

// metric returns the value of a metric with the prefix redeliver_, or -1.
func (f *fixture) metric(name string) int {
	_, text := f.get("/metrics")
	for line := range strings.Lines(text) {
		if words := strings.Fields(line); strings.HasPrefix(line, "redeliver_"+name+"{") {
			n, err := strconv.Atoi(words[len(words)-1])
			testkit.Must(f.t, err)
			return n
		}
	}
	return -1
}

func (f *fixture) untilMetric(name string, least int) {
	f.t.Helper()
	f.until(fmt.Sprint(name, " reaches ", least), func() bool { return f.metric(name) >= least })
}

func (f *fixture) dead() []string   { return f.failed(topology.ManifestOf(f.manifest).DeadLetter) }
func (f *fixture) parked() []string { return f.failed(topology.ManifestOf(f.manifest).Parked) }

// untilDead waits for dead letters, and expects exactly these.
func (f *fixture) untilDead(want ...string) {
	f.t.Helper()
	f.until(fmt.Sprint(want, " are dead letters"), func() bool { return len(f.dead()) >= len(want) })
	if got := slices.Sorted(slices.Values(f.dead())); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		f.t.Errorf("the dead letters are %q, want %q", got, want)
	}
}

package commandsearch

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/creack/pty"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/commandtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/consumersearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

func TestMain(m *testing.M) {
	testtier.OnServers()
	testkit.SetDefaultParallelism(6) // the tests mostly wait for long polls
	commandtest.Main(m)
}

// deadLetters stands for the dead-letter queue where a topic stands for its work queue.
const deadLetters = "dead letters"

// world is the three topics on one broker. It uses a plain client.
type world interface {
	manifest() topology.Manifest
	manifests() []topology.Manifest
	env() []string
	// queue returns the name of a topic's work queue, and byName the arguments that name the dead-letter queue, or nil.
	queue(topic string) string
	byName() []string
	store(letters []letter)
	// depth counts a topic's messages, and bodies returns them without changing their order.
	depth(topic string) int
	bodies(topic string) []string
	// cause causes a fault of the broker, and returns what ends it. It returns nil if the broker cannot have it.
	cause(f fault) (end func())
	// replay calls the library as the user of env.
	replay(context.Context, redeliver.Manifest, redeliver.ReplayOptions) (redeliver.ReplayReport, error)
}

var worlds = map[string]func(*testing.T, scenario) world{
	"rabbitmq": newRabbitMQ, "sqs": newSQS, "nats": newNATS, "redis": newRedis, "kafka": newKafka,
}

func newRun(t *testing.T, broker string, s scenario) *run {
	t.Helper()
	testtier.Slow(t)
	return newRunIn(t, worlds[broker](t, s), s)
}

func newRunIn(t *testing.T, w world, s scenario) *run {
	t.Helper()
	t.Logf("%+v", s)
	r := &run{t: t, scenario: s, world: w, dir: t.TempDir()}
	testkit.Must(t, os.WriteFile(filepath.Join(r.dir, "orders.json"), r.manifest().Encode(), 0o600))
	r.writeDirectory()
	return r
}

func TestSearch(t *testing.T) {
	t.Parallel()
	seeds := consumersearch.Seeds(t, testtier.Size(12, 100))
	for broker := range worlds {
		play := func(name string, s scenario) {
			t.Run(broker+"/"+name, func(t *testing.T) {
				t.Parallel()
				newRun(t, broker, s).play()
			})
		}
		for name, s := range reported {
			if play(name, s); s.hasLibrary() {
				s.Library = true
				play(name+" in the library", s)
			}
		}
		for _, seed := range seeds {
			play("seed="+strconv.Itoa(seed), scenarios().Example(seed))
		}
	}
}

// reported are faults that users or the search have found.
var reported = map[string]scenario{
	"arrivals at a prompt":  {Orders: 1, Command: "purge", Prompt: true, Fault: lateArrivals},
	"a full target":         {Variant: 1, Orders: 10, Command: "replay", Fault: fullTarget},
	"a default queue":       {Variant: 1, Orders: 10, Reads: 2, Command: "replay", Filter: true, Fault: noFault},
	"empty receives":        {Orders: 100, Command: "purge", Fault: emptyReceives},
	"arrivals in a replay":  {Orders: 12, Mails: 1, Command: "replay", Fault: lateArrivals},
	"a stale unacked count": {Variant: 1, Orders: 40, Reads: 2, Command: "purge", Filter: true, Fault: noFault},
	"other topics":          {Orders: 1, Mails: 3, Command: "replay", OtherTopics: true, Fault: noFault},
	"a topic and a group":   {Variant: 1, Orders: 1, Mails: 1, Style: 1, ByName: true, Command: "replay", Fault: noFault},
	"a list of ids":         {Orders: 12, Mails: 3, Command: "purge", Filter: true, IDs: true, Fault: noFault},
	"a shared queue's name": {Orders: 12, Mails: 12, ByName: true, Command: "replay", Fault: noFault},
}

// run is a scenario in progress.
type run struct {
	scenario
	world
	t   *testing.T
	dir string
	// stored are the dead letters at the start, and late those that came after it.
	stored, late []letter
}

// result is what a command reported.
type result struct {
	code int
	// text is all that it printed.
	text string
	// reported is false if it refused before it had anything to report.
	reported bool

	Found, Moved, Doubtful, Purged, Matched, Lost int
	Undecided                                     int
	Notes                                         []string
	NotFound                                      []string `json:"ids_not_found"`
	Left                                          *int
	Messages                                      []json.RawMessage
}

func (r *run) play() {
	if r.ByName && r.byName() == nil {
		r.ByName = false
		r.OtherTopics = !r.AllTopics
	}
	r.stored = r.letters("", r.Orders, r.Mails)
	r.store(r.stored)
	r.writeIDs()
	for range r.Reads {
		read := r.scenario
		read.Command, read.DryRun, read.Limit = "summary", false, 0
		if got := r.command(read.args(r.world), nil); got.code != 0 {
			r.t.Fatalf("O3: a summary fails:\n%s", got.text)
		}
	}
	args, end := r.args(r.world), r.cause(r.Fault)
	var meanwhile func(interrupt func())
	switch {
	case !r.Prompt && (!r.moves() || r.DryRun):
	case r.Fault == lateArrivals:
		meanwhile = func(func()) {
			r.late = r.letters("late-", 10, 10)
			r.store(r.late)
		}
	case r.Fault == interruption:
		meanwhile = func(interrupt func()) { interrupt() }
	}
	if meanwhile != nil && !r.Prompt {
		args = append(args, "--rate", "40")
	}
	results := []result{r.command(args, meanwhile)}
	first := results[0]
	r.judgeCounts(first)

	// O4: the advice works.
	switch {
	case first.code == 0:
	case end == nil && r.Fault != interruption:
		r.t.Errorf("the command fails without a fault:\n%s", first.text)
	case r.Fault == fullTarget && !r.AllTopics &&
		(strings.Contains(first.text, "--accept-loss") || strings.Contains(first.text, "AcceptLoss")):
		results = append(results, r.command(append(args, "--accept-loss"), nil))
	case r.Limit == 0 && (r.Fault != fullTarget || r.manifest().VHost == ""):
		if end != nil {
			end()
		}
		if results = append(results, r.command(r.args(r.world), nil)); results[1].code != 0 {
			r.t.Errorf("O4: the command does not resume after the fault:\n%s", results[1].text)
		}
	}
	r.judgeQueues(results)
}

// command runs the command. It calls meanwhile at the prompt, or else when the first message has reached its target.
func (r *run) command(args []string, meanwhile func(interrupt func())) (got result) {
	r.t.Helper()
	if r.Library && args[1] == "replay" {
		return r.library(args, meanwhile)
	}
	cmd := commandtest.Command(r.t, r.env(), args...)
	var out bytes.Buffer
	var stderr syncBuffer
	cmd.Dir, cmd.Stdout, cmd.Stderr = r.dir, &out, &stderr
	keyboard, terminal, err := pty.Open()
	testkit.Must(r.t, err)
	defer keyboard.Close()
	defer terminal.Close()
	cmd.Stdin = terminal
	testkit.Must(r.t, cmd.Start())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = cmd.Wait() // the exit code says it
	}()
	prompts := func() bool { return strings.Contains(stderr.String(), "[y/N]") }
	for acted := false; !isClosed(ended); {
		if !acted && (prompts() || meanwhile != nil && !r.Prompt && r.begun()) {
			if acted = true; meanwhile != nil {
				meanwhile(func() { _ = cmd.Process.Signal(os.Interrupt) }) // it may have ended
			}
			if meanwhile == nil || r.Fault != interruption {
				_, _ = keyboard.WriteString("y\n") // it may have ended
			}
		}
	}
	got.reported = json.Unmarshal(out.Bytes(), &got) == nil
	got.code, got.text = cmd.ProcessState.ExitCode(), out.String()+stderr.String()
	r.t.Logf("redeliver %s: exit code %d\n%.1500s", strings.Join(args, " "), got.code, stderr.String()+out.String())
	r.judgeAdvice(got)
	return got
}

// begun reports whether a message has reached its target.
func (r *run) begun() bool { return r.depth(orders)+r.depth(mails)+r.depth(review) > 0 }

// isClosed waits a moment for a channel.
func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	case <-time.After(10 * time.Millisecond):
		return false
	}
}

type syncBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *syncBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *syncBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

func (l letter) body() string { return `{"id":"` + l.ID + `","kind":"` + l.Kind + `"}` }

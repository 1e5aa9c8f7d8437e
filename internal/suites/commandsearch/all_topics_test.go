package commandsearch

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

const manifestDirectory = "manifests"

// directory has the manifests of all topics of a world.
type directory []topology.Manifest

func (d directory) manifests() []topology.Manifest { return d }

func (r *run) writeDirectory() {
	dir := filepath.Join(r.dir, manifestDirectory)
	testkit.Must(r.t, os.Mkdir(dir, 0o700))
	for _, m := range r.manifests() {
		testkit.Must(r.t, os.WriteFile(filepath.Join(dir, m.Topic+".json"), m.Encode(), 0o600))
	}
}

func TestAllTopics(t *testing.T) {
	t.Parallel()
	for name, s := range map[string]scenario{
		"a summary":            {Command: "summary", Filter: true, Fault: noFault},
		"arrivals at a prompt": {Variant: 1, Command: "replay", Prompt: true, Fault: lateArrivals},
		"discovered":           {Command: "replay", ByName: true, Filter: true, Limit: 5, Fault: noFault},
		"an interruption":      {Variant: 1, Command: "replay", ByName: true, Fault: interruption},
	} {
		s.AllTopics = true
		s.Orders = 12
		s.Mails = 8
		for broker := range worlds {
			t.Run(broker+"/"+name, func(t *testing.T) {
				t.Parallel()
				newRun(t, broker, s).play()
			})
		}
	}
}

// expectLine runs a command line, and checks its exit code and output.
func (r *run) expectLine(line string, code int, texts ...string) string {
	r.t.Helper()
	got := r.command(strings.Fields(line), nil)
	if got.code != code {
		r.t.Fatalf("%s: exit code %d, want %d", line, got.code, code)
	}
	for _, text := range texts {
		if !strings.Contains(got.text, text) {
			r.t.Errorf("%s: the output lacks %q", line, text)
		}
	}
	return got.text
}

func (r *run) expectDepths(ofOrders, ofMails int) {
	r.t.Helper()
	if r.depth(orders) != ofOrders || r.depth(mails) != ofMails {
		r.t.Errorf("%d orders and %d mails, want %d and %d", r.depth(orders), r.depth(mails), ofOrders, ofMails)
	}
}

func TestAllTopicsGoOnAfterARefusal(t *testing.T) {
	t.Parallel()
	r := newRun(t, "rabbitmq", scenario{Variant: 1, Command: "replay", Fault: fullTarget})
	r.store(r.letters("", 2, 10))

	r.expectLine("dlq replay --all-topics manifests --dry-run", 2, `failed: topic "mails"`, "2 would be replayed")
	r.expectDepths(0, 0)
	r.expectLine("dlq replay --all-topics manifests", 2, "Replay 12 messages?", "without --all-topics", "2 replayed")
	r.expectDepths(2, 0)
}

func TestAllTopicsShareTheLimitAndTheRate(t *testing.T) {
	t.Parallel()
	r := newRun(t, "redis", scenario{Command: "replay"})
	r.store(r.letters("", 5, 5))
	summary := r.expectLine("dlq summary --all-topics manifests", 0, "10 messages (100%)")
	_, advice, _ := strings.Cut(summary, "--group ")
	group := strings.Fields(advice)[0]

	start := time.Now()
	r.expectLine("dlq replay --all-topics manifests --limit 2 --rate 1 --action-log log --group "+group, 0)
	if elapsed := time.Since(start); elapsed < time.Second {
		t.Errorf("two messages took %s", elapsed)
	}
	r.expectDepths(1, 1)

	log, err := os.ReadFile(filepath.Join(r.dir, "log"))
	testkit.Must(t, err)
	if strings.Count(string(log), `"event":"message"`) != 2 {
		t.Errorf("the action log has:\n%s", log)
	}
}

func TestAllTopicsSelectNoMoreThanWasNamed(t *testing.T) {
	t.Parallel()
	r := newRun(t, "redis", scenario{Command: "replay"})
	r.store(r.letters("", 2, 3))

	r.expectLine("dlq replay manifests --redis", 2)
	r.expectLine("dlq purge --all-topics manifests", 2)
	r.expectLine("dlq replay --all-topics --yes", 2, "no topics were given")
	r.expectLine("dlq replay --all-topics manifests --to review", 2, "--to is for one queue")
	r.expectLine("dlq replay --all-topics manifests --reason=", 2, "empty")
	r.expectDepths(0, 0)

	r.expectLine("dlq replay --all-topics orders.json manifests/orders.json", 0, "3 messages from other topics")
	r.expectDepths(2, 0)

	r.store([]letter{{ID: "without an origin"}})
	r.expectLine("dlq replay --all-topics manifests", 1, "1 message whose topic is unknown")
	r.expectDepths(2, 3)
}

func TestGroupsWhoseDeadLettersLookAlike(t *testing.T) {
	t.Parallel()
	r := newRun(t, "redis", scenario{Command: "replay"})
	r.store(r.letters("", 2, 3))

	at := slices.IndexFunc(r.manifests(), func(m topology.Manifest) bool { return m.Topic == "orders" })
	ours := r.manifests()[at]
	selection := " manifests/ --yes --consumer-group " + ours.Group()

	addGroup := func(topic string) {
		other, err := redistopology.Spec{
			Identity: redistopology.Identity{
				Names: topology.Names{Topic: topic}, ExistingStream: ours.WorkQueue.Redis.Stream,
			},
			Group:           "audit",
			Retry:           topology.RetryPolicy{MaxRetries: 1, Delays: []time.Duration{time.Second}},
			DeadLetterQueue: ours.DeadLetter.Name,
		}.Manifest()
		testkit.Must(t, err)
		testkit.Must(t, os.WriteFile(filepath.Join(r.dir, manifestDirectory, "audit.json"), other.Encode(), 0o600))
	}

	addGroup("orders")
	r.expectLine("dlq purge --topic orders"+selection, 2, "do not name their group")
	r.expectLine("dlq replay --all-topics"+selection, 2, "do not name their group")
	r.expectLine("dlq replay --all-topics manifests", 1, "2 messages whose topic is unknown")
	r.expectDepths(0, 3)

	addGroup("audited")
	r.expectLine("dlq replay --all-topics"+selection, 0)
	r.expectDepths(2, 3)
}

package commandsearch

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"pgregory.net/rapid"

	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/consumersearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tcpproxy"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/kafka"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/nats"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redis"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/sqs"
)

// reach is how a command finds the three replicas.
type reach string

const (
	everyAddress reach = "every address"
	oneAddress   reach = "one address"
	tcpBalancer  reach = "a balancer of connections"
	httpBalancer reach = "a balancer of requests"
)

// incident is waiting retries in three replicas, an event, and then one command.
type incident struct {
	Waiting int
	Reach   reach
	// Deploy replaces the replicas, and Pause does so with a paused manifest.
	Deploy, Pause bool
	// Busy adds a stream of healthy messages, some of which are deferred.
	Busy bool
	// Command is summary, run or dead-letter. Filter selects half of the retries, if it is set.
	Command, Filter string
	// Prompt makes all retries fail again while the command asks for confirmation.
	Prompt bool
}

// search selects half of the retries. It may note that it cannot see their bodies.
const search = "--search=database"

var reportedIncidents = map[string]incident{
	"a balancer":      {Waiting: 30, Reach: tcpBalancer, Command: "run"},
	"a proxy":         {Waiting: 30, Reach: httpBalancer, Command: "dead-letter"},
	"one replica":     {Waiting: 30, Reach: oneAddress, Command: "summary"},
	"a deploy":        {Waiting: 8, Reach: everyAddress, Deploy: true, Command: "run", Filter: "--reason=database"},
	"a pause":         {Waiting: 6, Reach: everyAddress, Deploy: true, Pause: true, Command: "summary"},
	"a prompt":        {Waiting: 30, Reach: everyAddress, Command: "dead-letter", Prompt: true},
	"a search":        {Waiting: 8, Reach: everyAddress, Command: "dead-letter", Filter: search},
	"a healthy topic": {Reach: everyAddress, Busy: true, Command: "summary"},
}

func incidents() *rapid.Generator[incident] {
	return rapid.Custom(func(t *rapid.T) incident {
		in := incident{
			Waiting: pick(t, 2, 8, 30), Reach: pick(t, everyAddress, oneAddress, tcpBalancer, httpBalancer),
			Deploy: pick(t, true, false), Command: pick(t, "summary", "run", "dead-letter"),
			Filter: pick(t, "", "--reason=database", search, `--where=error=="database"`),
		}
		in.Busy = !in.Deploy && in.Reach != oneAddress && pick(t, true, false)
		return in
	})
}

func TestSearchOfRetries(t *testing.T) {
	t.Parallel()
	all := maps.Clone(reportedIncidents)
	for _, seed := range consumersearch.Seeds(t, testtier.Size(2, 20)) {
		all["seed="+strconv.Itoa(seed)] = incidents().Example(seed)
	}
	for broker := range worlds {
		for name, in := range all {
			if (broker == "nats" || broker == "sqs") && in.Command == "dead-letter" { // their retries can only be run
				in.Command, in.Prompt = "run", false
			}
			t.Run(broker+"/"+name, func(t *testing.T) {
				t.Parallel()
				t.Logf("%+v", in)
				(&fleet{run: newRun(t, broker, scenario{Prompt: in.Prompt}), in: in}).play()
			})
		}
	}
}

// fleet is the replicas of the topic orders.
type fleet struct {
	*run
	in       incident
	replicas []redeliver.Runner
	servers  []*httptest.Server
	failures atomic.Int64
}

func (f *fleet) Handle(_ context.Context, m *redeliver.Message) redeliver.Outcome {
	switch body := string(m.Body); body {
	case "healthy":
		time.Sleep(20 * time.Millisecond)
		return redeliver.Ack()
	case "early":
		return redeliver.Defer()
	default:
		f.failures.Add(1)
		return redeliver.RetryAfter(10*time.Minute, errors.New(body))
	}
}

func openBoth[C any, R redeliver.Runner](
	t *testing.T, cfg C, open func(context.Context, C) (R, error),
	openPublisher func(context.Context, C) (redeliver.Publisher, error),
) (redeliver.Runner, redeliver.Publisher) {
	t.Helper()
	c, err := open(t.Context(), cfg)
	testkit.Must(t, err)
	p, err := openPublisher(t.Context(), cfg)
	testkit.Must(t, err)
	t.Cleanup(func() { _ = p.Close() })
	return c, p
}

func (f *fleet) open(m redeliver.Manifest) (c redeliver.Runner, p redeliver.Publisher) {
	settings := quiet
	settings.ActionToken = func() (string, error) { return "token", nil }
	switch w := f.world.(type) {
	case *rabbitMQ:
		cfg := rabbitmq.Config{URL: w.broker.AMQPURL(w.vhost), Manifest: m, Consumer: settings, Handler: f}
		c, p = openBoth(f.t, cfg, rabbitmq.Open, rabbitmq.OpenPublisher)
	case *sqsWorld:
		cfg := sqs.Config{Client: w.client(), Manifest: m, Consumer: settings, Handler: f}
		c, p = openBoth(f.t, cfg, sqs.Open, sqs.OpenPublisher)
	case *natsWorld:
		cfg := nats.Config{URL: w.server.URL(), Manifest: m, Consumer: settings, Handler: f}
		c, p = openBoth(f.t, cfg, nats.Open, nats.OpenPublisher)
	case *redisWorld:
		cfg := redis.Config{URL: w.url, Manifest: m, Consumer: settings, Handler: f}
		c, p = openBoth(f.t, cfg, redis.Open, redis.OpenPublisher)
	case *kafkaWorld:
		cfg := kafka.Config{Brokers: strings.Split(w.cluster.Address(), ","), Manifest: m, Consumer: settings, Handler: f}
		cfg.Options = []kgo.Opt{kgo.HeartbeatInterval(200 * time.Millisecond)}
		c, p = openBoth(f.t, cfg, kafka.Open, kafka.OpenPublisher)
	}
	return c, p
}

// deploy replaces the replicas.
func (f *fleet) deploy(isPaused bool) (p redeliver.Publisher) {
	var closing sync.WaitGroup
	for _, c := range f.replicas {
		closing.Go(func() { _ = c.Close() })
	}
	closing.Wait()
	contract := f.manifest()
	contract.Paused, f.replicas, f.servers = isPaused, nil, nil
	testkit.Must(f.t, os.WriteFile(filepath.Join(f.dir, "orders.json"), contract.Encode(), 0o600))
	m, err := redeliver.ParseManifest(contract.Encode())
	testkit.Must(f.t, err)
	for range 3 {
		var c redeliver.Runner
		c, p = f.open(m)
		var running sync.WaitGroup
		running.Go(func() { _ = c.Run(f.t.Context()) })
		server := httptest.NewServer(redeliver.HealthHandler(c))
		f.t.Cleanup(func() { server.Close(); running.Wait() })
		f.replicas, f.servers = append(f.replicas, c), append(f.servers, server)
	}
	if w, isKafka := f.world.(*kafkaWorld); isKafka && !isPaused { // a later rebalance would be a deploy too
		testkit.WaitFor(f.t, func() (bool, string) {
			groups, _ := w.adm.DescribeGroups(f.t.Context(), contract.WorkQueue.Kafka.Group)
			g, assigned := groups[contract.WorkQueue.Kafka.Group], groups.AssignedPartitions()[contract.WorkQueue.Kafka.Topic]
			return g.State == "Stable" && len(g.Members) == 3 && len(assigned) == 2, g.State
		})
	}
	return p
}

// awaitWaiting waits until the replicas list every retry as waiting, after at least that many attempts.
func (f *fleet) awaitWaiting(attempts int) {
	testkit.WaitFor(f.t, func() (bool, string) {
		n := 0
		for _, source := range retrying.SourcesOf(f.replicas...) {
			_, messages := source.Failing()
			for _, m := range messages {
				if m.Attempts >= attempts && time.Until(m.DueAt) > time.Minute {
					n++
				}
			}
		}
		if w, isRedis := f.world.(*redisWorld); isRedis { // a replica lists a retry just before Redis has it
			spec := w.manifest().WorkQueue.Redis
			waiting, _ := w.client.Do(f.t.Context(), "xpending", spec.Stream, spec.Group, "idle", 86_400_000, "-", "+",
				f.in.Waiting).Slice()
			n = min(n, len(waiting))
		}
		return n == f.in.Waiting, fmt.Sprint(n, " wait")
	})
}

func (f *fleet) line(command string, how reach) []string {
	var addresses []string
	for _, s := range f.servers {
		addresses = append(addresses, s.Listener.Addr().String())
	}
	switch how {
	case everyAddress:
	case oneAddress:
		addresses = addresses[:1]
	case tcpBalancer:
		proxy := tcpproxy.New(f.t, "", nil)
		proxy.Balance(addresses...)
		addresses = []string{proxy.Address()}
	case httpBalancer:
		var turn atomic.Int64
		proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			f.servers[turn.Add(1)%3].Config.Handler.ServeHTTP(w, r)
		}))
		f.t.Cleanup(proxy.Close)
		addresses = []string{proxy.URL}
	}
	return strings.Fields("retries " + command + " orders.json -o json --action-token-file token " + f.in.Filter +
		" --replica " + strings.Join(addresses, " --replica "))
}

// keepBusy publishes healthy messages until the test ends.
func (f *fleet) keepBusy(p redeliver.Publisher) {
	early := slices.Repeat([]redeliver.Outgoing{{Body: []byte("early")}}, 50)
	testkit.Must(f.t, p.Publish(f.t.Context(), early...))
	var publishing sync.WaitGroup
	f.t.Cleanup(publishing.Wait)
	publishing.Go(func() {
		for !isClosed(f.t.Context().Done()) {
			_ = p.Publish(f.t.Context(), redeliver.Outgoing{Body: []byte("healthy")})
		}
	})
}

func (f *fleet) play() {
	t, in, p := f.t, f.in, f.deploy(false)
	testkit.Must(t, os.WriteFile(filepath.Join(f.dir, "token"), []byte("token"), 0o600))
	for i := range in.Waiting {
		testkit.Must(t, p.Publish(t.Context(), redeliver.Outgoing{Body: []byte([]string{"database", "card"}[i%2])}))
	}
	f.awaitWaiting(1)
	if in.Deploy {
		f.deploy(in.Pause)
		if _, isRabbitMQ := f.world.(*rabbitMQ); isRabbitMQ && !in.Pause { // they are redelivered, and fail again
			f.awaitWaiting(1)
		}
	}
	if in.Busy {
		f.keepBusy(p)
	}
	args, wanted, before := f.line(in.Command, in.Reach), in.Waiting, f.failures.Load()
	if in.Filter != "" {
		wanted /= 2
	}
	notes := strings.Count(in.Filter, search)
	var meanwhile func(func())
	if in.Prompt {
		meanwhile = func(func()) {
			f.command(f.line("run", everyAddress), nil)
			f.awaitWaiting(2)
		}
	}
	got := f.command(args, meanwhile)
	switch done := got.Moved + got.Matched; {
	case got.code == 0 && done != wanted:
		t.Fatalf("O7: exit code 0 after %d of %d retries", done, wanted)
	case !in.Deploy && in.Reach != oneAddress && (got.code != 0 || len(got.Notes) > notes && !in.Busy):
		t.Fatal("the command fails or warns, although it can see every retry")
	case got.code > 1:
		t.Fatal("the command has no result")
	}
	testkit.WaitFor(t, func() (bool, string) {
		done := int(f.failures.Load() - before)
		if in.Command == "dead-letter" {
			done = f.depth(deadLetters)
		}
		return done == got.Moved, fmt.Sprintf("O2: %d are done, and %d were reported", done, got.Moved)
	})
	if strings.Contains(got.text, "--include-undecided") {
		inspect := append(f.line("inspect", in.Reach), "--include-undecided", "--limit=0")
		if next := f.command(inspect, nil); len(next.Messages) < got.Undecided {
			t.Error("O4: the advice leaves undecided retries out")
		}
	}
}

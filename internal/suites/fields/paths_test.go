package fields

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/commandtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

func TestMain(m *testing.M) {
	testtier.OnServers()
	if slices.ContainsFunc(os.Args, func(arg string) bool { return strings.HasPrefix(arg, "-test.") }) { // not the command
		testkit.SetDefaultParallelism(12)
	}
	commandtest.Main(m)
}

var (
	quiet     = redeliver.Config{Logger: slog.New(slog.DiscardHandler)}
	errFailed = errors.New("the test fails every message")
)

func shellOf(t *testing.T, doc topology.Manifest, env []string) *commandtest.Shell {
	t.Helper()
	shell := commandtest.New(t, "no password is checked")
	shell.SetEnv(env...)
	shell.Write("topic.json", doc.Encode())
	return shell
}

// isOurs reports whether the library or a broker may add a header.
func isOurs(header string) bool {
	return strings.HasPrefix(header, "x-") || strings.HasPrefix(header, "AWS.")
}

// byBody has one message for each body.
type byBody map[string]*redeliver.Message

// failer is a handler that records its calls. It retries a message once, and rejects it from then on.
type failer struct {
	mu    sync.Mutex
	calls map[string][]*redeliver.Message
}

func (f *failer) Handle(_ context.Context, m *redeliver.Message) redeliver.Outcome {
	f.mu.Lock()
	defer f.mu.Unlock()
	body := string(m.Body)
	defer erase(m.Body, m.Headers)
	if f.calls[body] = append(f.calls[body], m.Clone()); len(f.calls[body]) == 1 {
		return redeliver.Retry(errFailed)
	}
	return redeliver.Reject(errFailed)
}

// erase edits a body or the values of headers in place, at every depth.
func erase(values ...any) {
	for _, value := range values {
		switch v := value.(type) {
		case []byte:
			clear(v)
		case []any:
			erase(v...)
			clear(v)
		case map[string]any:
			erase(slices.Collect(maps.Values(v))...)
			clear(v)
		}
	}
}

// call returns the messages that have had a call with the index i.
func (f *failer) call(i int) byBody {
	f.mu.Lock()
	defer f.mu.Unlock()
	messages := byBody{}
	for body, calls := range f.calls {
		if i < len(calls) {
			messages[body] = calls[i]
		}
	}
	return messages
}

// journey follows the samples on one topic.
type journey struct {
	*topic
	t       *testing.T
	variant variant
	// note adds a place to the table.
	note   func(row, string)
	claims []claim
	bodies map[string]bool
}

// publish sends a message for each row that has a value, and returns the claims of the accepted messages.
func (j *journey) publish(p redeliver.Publisher) (claims []claim) {
	var messages []redeliver.Outgoing
	for _, r := range rows {
		if r.value != nil {
			out, c := r.sample(j.base, j.variant.sequenced)
			messages, claims = append(messages, out), append(claims, c)
		}
	}
	failed, _ := errors.AsType[*redeliver.PublishError](p.Publish(j.t.Context(), messages...))
	if failed == nil {
		return claims
	}
	for _, f := range slices.Backward(failed.Failed) {
		if r := claims[f.Index].row; !r.mayRefuse {
			j.t.Errorf("%s: %v", r.name(), f.Err)
		}
		claims = slices.Delete(claims, f.Index, f.Index+1)
	}
	return claims
}

// start publishes the samples of the library and of other clients, and returns the claims of the library's.
func (j *journey) start() []claim {
	own := j.publish(j.publisher)
	j.claims, j.bodies = slices.Clone(own), map[string]bool{}
	for _, c := range own {
		j.bodies[c.body] = true
	}
	for _, m := range j.sendForeign() {
		j.claims, j.bodies[string(m.Body)] = append(j.claims, claimsOf(m)...), true
	}
	return own
}

// await polls until all samples have arrived, and checks them.
func (j *journey) await(path string, poll func() byBody) (messages byBody) {
	j.t.Helper()
	testkit.WaitFor(j.t, func() (bool, string) {
		messages = poll()
		return len(messages) == len(j.bodies), fmt.Sprintf("%s: %d of %d messages", path, len(messages), len(j.bodies))
	})
	for _, c := range j.claims {
		m := messages[c.body]
		if m == nil {
			j.t.Fatalf("%s: the body %q was changed", path, c.body)
		}
		place := c.place(m)
		if place == lost && c.row.field == "Timestamp" && j.renews != nil && j.renews(m) {
			place = renewed
		}
		if j.note(c.row, place); place == lost {
			j.t.Errorf("%s: %s %s is not %#v in %+v", path, c.row.name(), c.key, c.value, *m)
		}
	}
	for body, m := range messages {
		for name := range m.Headers {
			isClaimed := func(c claim) bool { // the header content-type carries the field ContentType
				return c.body == body && (c.key == name || strings.EqualFold(c.row.field, strings.ReplaceAll(name, "-", "")))
			}
			if !isOurs(name) && !slices.ContainsFunc(j.claims, isClaimed) {
				j.t.Errorf("%s: message %q has gained the header %q", path, body, name)
			}
		}
		if m.Topic != topology.ManifestOf(j.manifest).Topic {
			j.t.Errorf("%s: message %q has the topic %q", path, body, m.Topic)
		}
	}
	return messages
}

func (j *journey) deadLetters() byBody {
	var mu sync.Mutex
	messages := byBody{}
	record := func(m *redeliver.DeadMessage) bool {
		mu.Lock()
		defer mu.Unlock()
		messages[string(m.Body)] = &m.Message
		if m.Reason == "" || m.OriginalQueue == "" {
			j.t.Errorf("dead letter %q has the reason %q and the origin %q", m.Body, m.Reason, m.OriginalQueue)
		}
		return true
	}
	_, err := j.replay(redeliver.ReplayOptions{DryRun: true, Filter: record, Limit: len(j.bodies)})
	if err != nil { // such as if messages arrive during the scan
		j.t.Log(err)
		return nil
	}
	return messages
}

func (j *journey) run() {
	own := j.start()
	if j.variant.migrated {
		j.migrate()
	}
	handler := &failer{calls: map[string][]*redeliver.Message{}}
	consumer, err := j.consume(handler)
	testkit.Must(j.t, err)
	var running sync.WaitGroup
	running.Go(func() { _ = consumer.Run(j.t.Context()) })
	j.t.Cleanup(running.Wait)

	call := 0
	delivered := func(path string) byBody {
		j.t.Helper()
		defer func() { call++ }()
		return j.await(path, func() byBody { return handler.call(call) })
	}
	first := delivered("first delivery")
	for _, m := range first { // the library or the broker has set these
		j.claims = append(j.claims, claimsOf(redeliver.Message{Body: m.Body, Timestamp: m.Timestamp})...)
	}
	delivered("retry")
	dead := j.await("dead letter", j.deadLetters)
	if !j.variant.migrated {
		j.compareModel(own, first, dead)
	}
	replay := func(path string, from redeliver.ReplayFrom) {
		j.t.Helper()
		o := redeliver.ReplayOptions{From: from}
		if !j.variant.sequenced { // without a limit, SQS moves the messages itself
			o.Limit = len(j.bodies)
			o.Filter = func(m *redeliver.DeadMessage) bool { erase(m.Body, m.Headers); return true }
		}
		handler.mu.Lock() // no message returns to the dead-letter queue during the replay
		_, err := j.replay(o)
		handler.mu.Unlock()
		testkit.Must(j.t, err)
		delivered(path)
	}
	replay("replay", redeliver.ReplayDead)
	if j.variant == (variant{}) {
		doc := topology.ManifestOf(j.manifest)
		shell, limit := shellOf(j.t, doc, j.env), fmt.Sprint(" --limit ", len(j.bodies))
		j.await("second dead letter", j.deadLetters)
		shell.Run("dlq move topic.json --to "+doc.Parked.Name+limit, 0)
		replay("move", redeliver.ReplayParked)
		j.await("third dead letter", j.deadLetters)
		shell.Run("dlq export topic.json export.jsonl"+limit, 0)
		shell.Run("dlq import topic.json export.jsonl --to "+doc.Parked.Name, 0)
		replay("export and import", redeliver.ReplayParked)
	}
	if j.checkStored != nil {
		j.checkStored()
	}
}

// compareModel checks that the broker in memory treats the library's samples as the real broker has.
func (j *journey) compareModel(want []claim, first, dead byBody) {
	model := redelivertest.New(j.t, j.manifest)
	claims := j.publish(model.Publisher(redeliver.PublisherConfig{}))
	if len(claims) != len(want) {
		j.t.Fatalf("the model accepts %d samples, and the broker %d", len(claims), len(want))
	}
	handler := &failer{calls: map[string][]*redeliver.Message{}}
	model.Consume(j.consumer, handler)
	model.Advance(10 * delay)
	modelFirst, modelDead := handler.call(0), byBody{}
	for _, m := range model.Dead() {
		modelDead[string(m.Body)] = &m.Message
	}
	pairs := map[string][2]byBody{"first delivery": {modelFirst, first}, "dead letter": {modelDead, dead}}
	for _, c := range claims {
		for path, pair := range pairs {
			if got := pair[0][c.body]; got == nil || c.place(got) != c.place(pair[1][c.body]) {
				j.t.Errorf("%s of %s: the model has %+v, and the broker %+v", path, c.row.name(), got, pair[1][c.body])
			}
		}
	}
}

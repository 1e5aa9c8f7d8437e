package demo

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Stream is the demo for NATS, Redis and Kafka. OpenPublisher, Open and HandleDead wrap the functions of the same names
// in the broker's package.
type Stream struct {
	// Example is the directory below examples/ to apply, and Env tells the provider where the server is.
	Example string
	Env     []string
	// AddUser creates a user with exactly these permissions, and returns its URL, or on Kafka its name.
	AddUser func(ctx context.Context, name, permissions string) (string, error)
	// Drift changes the topic by hand, and prints how.
	Drift func(context.Context) error

	OpenPublisher func(ctx context.Context, url string, m redeliver.Manifest) (redeliver.Publisher, error)
	Open          func(ctx context.Context, url string, m redeliver.Manifest, cfg redeliver.Config, h redeliver.Handler) (redeliver.Runner, error)
	HandleDead    func(ctx context.Context, url string, m redeliver.Manifest, cfg redeliver.Config, h redeliver.DeadHandler) (redeliver.Runner, error)
}

// orders are the demo's messages. The last three become dead letters.
var orders = []struct{ id, body, expectedResult string }{
	{"ok", `{"wish":"ack"}`, "is handled at once"},
	{"flaky", `{"wish":"fail twice"}`, "fails twice, then succeeds"},
	{"early", `{"wish":"defer once"}`, "is deferred once, which uses no retry"},
	{"hopeless", `{"wish":"fail"}`, "always fails: dead-lettered after three retries"},
	{"refused", `{"wish":"reject"}`, "is rejected: dead-lettered at once"},
	{"unreadable", `not JSON`, "does not decode: dead-lettered before the handler sees it"},
}

const deadOrders = 3

// Run applies the example, handles messages, shows drift and destroys the topic. Its headings start at 2, because the
// caller has started the server as step 1.
func (s Stream) Run(ctx context.Context) (err error) {
	cli, err := FindCLI(ctx)
	if err != nil {
		return err
	}
	Heading("2. " + cli.Name + " apply provisions the topic (examples/" + s.Example + ")")
	ws, err := New(ctx, cli, s.Example, append(s.Env, `TF_VAR_delays=["500ms", "1s"]`)...)
	if err != nil {
		return err
	}
	defer CleanUp(&err, ws.Close)
	if err := ws.Run(ctx, "plan", "-input=false", "-out=plan"); err != nil {
		return err
	}
	if err := ws.Show(ctx, "apply", "plan"); err != nil {
		return err
	}

	Heading("3. A consumer with minimal permissions handles messages")
	manifest, urls, err := s.addUsers(ctx, ws)
	if err != nil {
		return err
	}
	if err := s.publish(ctx, urls["publisher"], manifest); err != nil {
		return err
	}
	if err := s.consume(ctx, urls["consumer"], manifest); err != nil {
		return err
	}

	Heading("4. An operator changes the topic by hand, and " + cli.Name + " plan shows it")
	if err := s.Drift(ctx); err != nil {
		return err
	}
	if err := ws.Show(ctx, "plan"); err != nil {
		return err
	}
	if err := ws.Run(ctx, "apply", "-input=false", "-auto-approve", "-no-color"); err != nil {
		return err
	}

	Heading("5. Handle the dead letters, then destroy the topic")
	if err := s.handleDead(ctx, urls["operator"], manifest); err != nil {
		return err
	}
	fmt.Println("$ " + cli.Name + " destroy")
	if err := ws.Run(ctx, "destroy", "-input=false", "-auto-approve", "-no-color"); err != nil {
		return err
	}
	fmt.Println("The queues were empty and are deleted.")
	return nil
}

// addUsers returns the applied manifest, and the URL of a user for each role.
func (s Stream) addUsers(ctx context.Context, ws *Workspace) (redeliver.Manifest, map[string]string, error) {
	var outputs struct {
		Manifest    struct{ Value string }
		Permissions struct{ Value map[string]string }
	}
	err := ws.Outputs(ctx, &outputs)
	urls := map[string]string{}
	for role, permissions := range outputs.Permissions.Value {
		if err == nil {
			urls[role], err = s.AddUser(ctx, role, permissions)
		}
	}
	if err != nil {
		return redeliver.Manifest{}, nil, err
	}
	fmt.Printf("the consumer's permissions:\n%s\n\n", outputs.Permissions.Value["consumer"])
	manifest, err := redeliver.ParseManifest([]byte(outputs.Manifest.Value))
	return manifest, urls, err
}

func (s Stream) publish(ctx context.Context, url string, m redeliver.Manifest) error {
	publisher, err := s.OpenPublisher(ctx, url, m)
	if err != nil {
		return err
	}
	var messages []redeliver.Outgoing
	for _, o := range orders {
		fmt.Printf("publish %-11s %-24s %s\n", o.id, o.body, o.expectedResult)
		messages = append(messages, redeliver.Outgoing{ID: o.id, Body: []byte(o.body)})
	}
	fmt.Println()
	return errors.Join(publisher.Publish(ctx, messages...), publisher.Close())
}

func (s Stream) consume(ctx context.Context, url string, m redeliver.Manifest) error {
	var wasDeferred atomic.Bool
	handler := redeliver.JSON(func(_ context.Context, order struct{ Wish string }, msg *redeliver.Message) redeliver.Outcome {
		switch {
		case order.Wish == "fail", order.Wish == "fail twice" && msg.RetryCount < 2:
			return redeliver.Retry(errors.New("the payment service timed out"))
		case order.Wish == "defer once" && !wasDeferred.Swap(true):
			return redeliver.Defer()
		case order.Wish == "reject":
			return redeliver.Reject(errors.New("the article does not exist"))
		}
		return redeliver.Ack()
	})
	start := time.Now()
	return runUntil(ctx, len(orders), func(e redeliver.Event) { PrintEvent(start, e.Message.ID, e) },
		func(cfg redeliver.Config) (redeliver.Runner, error) { return s.Open(ctx, url, m, cfg, handler) })
}

func (s Stream) handleDead(ctx context.Context, url string, m redeliver.Manifest) error {
	return runUntil(ctx, deadOrders, func(redeliver.Event) {}, func(cfg redeliver.Config) (redeliver.Runner, error) {
		return s.HandleDead(ctx, url, m, cfg, func(_ context.Context, dead *redeliver.DeadMessage) error {
			fmt.Printf("%-11s %-24s %s\n", dead.ID, dead.Body, dead.Reason)
			return nil
		})
	})
}

// runUntil runs a consumer until it has acked or dead-lettered n messages.
func runUntil(
	ctx context.Context, n int, onEvent func(redeliver.Event), open func(redeliver.Config) (redeliver.Runner, error),
) error {
	ctx, stop := context.WithTimeout(ctx, 2*time.Minute)
	defer stop()
	var settledCount atomic.Int64
	consumer, err := open(redeliver.Config{Logger: slog.New(slog.DiscardHandler), OnEvent: func(e redeliver.Event) {
		if e.Message == nil {
			return
		}
		onEvent(e)
		if (e.Kind == redeliver.EventAcked || e.Kind == redeliver.EventDeadLettered) && settledCount.Add(1) == int64(n) {
			stop()
		}
	}})
	if err == nil {
		err = consumer.Run(ctx)
	}
	if err == nil && settledCount.Load() < int64(n) {
		err = fmt.Errorf("only %d of %d messages were settled: %w", settledCount.Load(), n, ctx.Err())
	}
	return err
}

// EnvWithOnly returns environment variables that clear every inherited variable with this prefix, and set one setting.
func EnvWithOnly(prefix, setting, value string) []string {
	var env []string
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, prefix) {
			env = append(env, name+"=")
		}
	}
	return append(env, prefix+setting+"="+value)
}

package nats_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	search "github.com/redeliver/terraform-provider-redeliver/internal/suites/applysearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	library "github.com/redeliver/terraform-provider-redeliver/redeliver/nats"
)

// theirStreams are another team's. Its consumer "theirs" reads the first.
var theirStreams = map[string]jetstream.RetentionPolicy{
	"log": jetstream.LimitsPolicy, "bus": jetstream.InterestPolicy, "jobs": jetstream.WorkQueuePolicy,
}

const idHeader = "Id"

// broker is a private server and a plain client of it.
type broker struct {
	*proxy
	conn *nats.Conn
	js   jetstream.JetStream
	// direct is the URL that bypasses the proxy.
	direct string
}

func open(t *testing.T, e search.Estate) search.Broker {
	options := natstest.Options{JetStream: "limits {" + e.Setup[serverLimits] + "}"}
	options.Nodes, _ = strconv.Atoi(e.Setup[nodes])
	if limits := e.Setup[accountLimits]; limits != "" {
		options.NoUsers = true
		options.Config = "no_auth_user: u\naccounts { A { users: [{user: u, password: p}], " +
			"jetstream {" + limits + "} } }"
	}
	return openServer(t, natstest.New(t, options), e, 1)
}

// openServer adds the other team's streams, with this many replicas. The provider gets as many of the server's URLs.
func openServer(t *testing.T, server *natstest.Server, e search.Estate, replicas int) *broker {
	conn, js := server.Connect(t)
	for name, retention := range theirStreams {
		config := jetstream.StreamConfig{Name: name, Subjects: []string{name + ".>"}, Retention: retention}
		config.Replicas = replicas
		if e.Setup[streamLimits] != "" {
			config.ConsumerLimits = jetstream.StreamConsumerLimits{MaxAckPending: 2000, InactiveThreshold: time.Hour}
		}
		_, err := js.CreateStream(t.Context(), config)
		if errors.Is(err, context.DeadlineExceeded) { // a new cluster can miss its first request
			_, err = js.CreateStream(t.Context(), config)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if _, err := js.CreateConsumer(t.Context(), "log", jetstream.ConsumerConfig{Durable: "theirs"}); err != nil {
		t.Fatal(err)
	}
	urls := strings.Split(server.URL(), ",")[:replicas]
	return &broker{proxy: newProxy(t, urls), conn: conn.Conn, js: js, direct: server.URL()}
}

func (*broker) Config() string                                    { return "" }
func (b *broker) Env() []string                                   { return []string{"REDELIVER_NATS_URL=" + b.url} }
func (*broker) Deployed(context.Context, search.Deployment) error { return nil }

// queue is the stream and the consumer of a resource.
type queue struct{ address, stream, consumer string }

func queuesOf(deployments ...search.Deployment) (queues []queue) {
	for _, d := range deployments {
		for _, address := range d.Addresses() {
			if q := (queue{address, d.Text(address, "stream"), d.Text(address, "consumer")}); !slices.Contains(queues,
				q) {
				queues = append(queues, q)
			}
		}
	}
	return queues
}

func (b *broker) Routes(d search.Deployment) (routes []search.Route) {
	for _, q := range queuesOf(d) {
		consumer := ""
		if search.TypeOf(q.address) == topicType {
			consumer = fmt.Sprint(q, needsPlainClient(d, q.address))
		}
		patterns := search.Value[[]string](d, q.address, "subjects")
		if patterns == nil {
			patterns = []string{q.stream}
		}
		for _, pattern := range patterns {
			if rest, ok := strings.CutPrefix(pattern, "*"); ok {
				pattern = q.stream + rest
			}
			for _, subject := range slices.Compact([]string{
				strings.Replace(pattern, "*", "a", 1),
				strings.Replace(pattern, "*", "b", 1),
			}) {
				routes = append(routes, search.Route{
					Name: subject, To: q.address, Send: func(ctx context.Context, id string) error {
						return b.send(ctx, subject, id)
					},
					Consumer: consumer,
					// Another team's stream keeps confirming a subject that leaves the filter.
					EndsWithConfiguration: d.Text(q.address, "existing_stream") != "",
				})
			}
		}
	}
	return routes
}

func (b *broker) send(ctx context.Context, subject, id string) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	_, err := b.js.PublishMsg(ctx, &nats.Msg{Subject: subject, Header: nats.Header{idHeader: {id}}},
		jetstream.WithRetryAttempts(0))
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("%w: %w", search.ErrUnconfirmed, err)
	}
	return err
}

// pull handles a queue's ready messages.
func (b *broker) pull(q queue, found search.FoundFunc) error {
	inbox, err := b.conn.SubscribeSync(b.conn.NewInbox())
	if err != nil {
		return err
	}
	defer inbox.Unsubscribe() //nolint:errcheck // the connection outlives it
	for {
		subject := "$JS.API.CONSUMER.MSG.NEXT." + q.stream + "." + q.consumer
		if err := b.conn.PublishRequest(subject, inbox.Subject, []byte(`{"batch":1,"no_wait":true}`)); err != nil {
			return err
		}
		m, err := inbox.NextMsg(2 * time.Second)
		if err != nil || m.Reply == "" {
			return nil // the consumer is empty, missing or being deleted
		}
		found(m.Header.Get(idHeader), q.address)
		_, _ = b.conn.Request(m.Reply, []byte("+ACK"), 2*time.Second) // a lost ack shows as a duplicate
	}
}

// needsPlainClient reports whether a topic has a setting that the library refuses.
func needsPlainClient(d search.Deployment, address string) bool {
	extra := d.Resources[address]["extra_consumer_settings"]
	return strings.Contains(extra, "max_deliver") || strings.Contains(extra, "backoff")
}

// Consume reads only the topics, so dead letters pile up.
func (b *broker) Consume(ctx context.Context, d search.Deployment, found search.FoundFunc) error {
	acks, err := b.conn.SubscribeSync("$JS.ACK.>")
	if err = errors.Join(err, b.conn.Flush()); err != nil {
		return err
	}
	open := func(a search.Application) (redeliver.Runner, error) {
		return library.Open(ctx, library.Config{
			URL: b.direct, Manifest: a.Manifest, Consumer: a.Config,
			Handler: redeliver.HandlerFunc(func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
				return a.Handle(fmt.Sprint(m.Headers[idHeader]), m)
			}),
		})
	}
	isPlain := func(address string) bool { return needsPlainClient(d, address) }
	others, ended := slices.DeleteFunc(d.Addresses(topicType), isPlain), make(chan error)
	go func() { ended <- search.RunApplications(ctx, d, others, found, open) }()
	for err == nil && sleep.For(ctx, search.HandlerTime) == nil {
		for _, q := range queuesOf(d) {
			if isPlain(q.address) {
				err = errors.Join(err, b.pull(q, found))
			}
		}
	}
	err = errors.Join(err, <-ended, b.conn.Flush())
	for m, end := acks.NextMsg(0); end == nil; m, end = acks.NextMsg(0) {
		if bytes.HasPrefix(m.Data, []byte("-NAK ")) { // A nak without a delay ends the wait.
			err = errors.Join(err, b.conn.Publish(m.Subject, []byte("-NAK")))
		}
	}
	return errors.Join(err, acks.Unsubscribe())
}

func (b *broker) Drain(
	ctx context.Context, deployments []search.Deployment, found search.FoundFunc,
) (pending bool, err error) {
	for _, q := range queuesOf(deployments...) {
		consumer, err := b.js.Consumer(ctx, q.stream, q.consumer)
		if errors.Is(err, jetstream.ErrStreamNotFound) || errors.Is(err, jetstream.ErrConsumerNotFound) {
			continue
		} else if err != nil {
			return false, err
		}
		pending = pending || consumer.CachedInfo().NumAckPending > 0
		if err := b.pull(q, found); err != nil {
			return false, err
		}
	}
	return pending, nil
}

// objects has the configurations of all streams and consumers, by STREAM and STREAM/CONSUMER.
func (b *broker) objects(ctx context.Context) (map[string]json.RawMessage, error) {
	objects, streams := map[string]json.RawMessage{}, b.js.ListStreams(ctx)
	var errs []error
	for s := range streams.Info() {
		objects[s.Config.Name], _ = json.Marshal(s.Config)
		stream, err := b.js.Stream(ctx, s.Config.Name)
		if errs = append(errs, err); err != nil {
			continue
		}
		consumers := stream.ListConsumers(ctx)
		for c := range consumers.Info() {
			objects[c.Stream+"/"+c.Name], _ = json.Marshal(c.Config)
		}
		errs = append(errs, consumers.Err())
	}
	return objects, errors.Join(append(errs, streams.Err())...)
}

func (b *broker) Snapshot(ctx context.Context) (string, error) {
	objects, err := b.objects(ctx)
	text, _ := json.MarshalIndent(objects, "", " ")
	return string(text), err
}

func (b *broker) Leftovers(ctx context.Context, d search.Deployment) (problems []string, err error) {
	objects, err := b.objects(ctx)
	if objects["log/theirs"] == nil {
		problems = append(problems, "the other team's consumer is gone")
	}
	for _, q := range append(queuesOf(d), queue{stream: "log", consumer: "theirs"}) {
		delete(objects, q.stream)
		delete(objects, q.stream+"/"+q.consumer)
	}
	for name := range objects {
		if _, theirs := theirStreams[name]; !theirs {
			problems = append(problems, name)
		}
	}
	return problems, err
}

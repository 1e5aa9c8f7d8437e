package redis

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	search "github.com/redeliver/terraform-provider-redeliver/internal/suites/applysearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tcpproxy"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	library "github.com/redeliver/terraform-provider-redeliver/redeliver/redis"
)

// Another team owns these streams, and reads them with its group.
var theirStreams = []string{"log", "events"}

const theirGroup = "theirs"

// broker is a server of the scenario's own. The provider reaches it through a proxy that reports writes.
type broker struct {
	client *redis.Client
	url    string
	// direct is the URL that bypasses the proxy.
	direct    string
	consuming atomic.Bool
	written   atomic.Pointer[func()]
}

func open(t *testing.T, _ search.Estate) search.Broker {
	server := redistest.New(t, redistest.Options{})
	b := &broker{client: server.Client(), direct: server.URL()}
	t.Cleanup(func() { _ = b.client.Close() })
	for _, stream := range theirStreams {
		if err := b.client.XGroupCreateMkStream(t.Context(), stream, theirGroup, "0").Err(); err != nil {
			t.Fatal(err)
		}
	}
	b.url = tcpproxy.New(t, server.Address(), b.relay).Rewrite(server.URL())
	return b
}

// tap calls a function with the bytes that it passes on.
type tap struct {
	io.Writer
	sees func([]byte)
}

func (t tap) Write(p []byte) (int, error) {
	t.sees(p)
	return t.Writer.Write(p)
}

func (b *broker) relay(client, server net.Conn) {
	var writing atomic.Bool
	go func() {
		defer server.Close()
		sees := func(p []byte) { writing.CompareAndSwap(false, bytes.Contains(p, []byte("XGROUP"))) }
		_, _ = io.Copy(tap{server, sees}, client)
	}()
	_, _ = io.Copy(tap{client, func([]byte) {
		if writing.Swap(false) {
			(*b.written.Load())()
		}
	}}, server)
}

func (b *broker) WatchWrites(written func()) { b.written.Store(&written) }

func (*broker) Config() string { return `provider "redeliver" {}` }

func (b *broker) Env() []string { return []string{"REDELIVER_REDIS_URL=" + b.url} }

func (*broker) Deployed(context.Context, search.Deployment) error { return nil }

// queue is a group of a stream.
type queue struct{ Stream, Group, address string }

func currentQueue(d search.Deployment, address string) queue {
	return queue{d.Text(address, "stream"), d.Text(address, "group"), address}
}

// queuesOf lists the current and retired queues of the resources, and the other team's.
func queuesOf(deployments ...search.Deployment) (queues []queue) {
	for _, d := range deployments {
		for _, address := range d.Addresses() {
			for _, q := range append(search.Value[[]queue](d, address, "retired"), currentQueue(d, address)) {
				if q.address = address; !slices.Contains(queues, q) {
					queues = append(queues, q)
				}
			}
		}
	}
	for _, stream := range theirStreams {
		queues = append(queues, queue{stream, theirGroup, theirGroup + " of " + stream})
	}
	return queues
}

// add is a route into a stream. Every group receives the entry, so it names the one that reports it.
func (b *broker) add(name string, q queue) search.Route {
	return search.Route{Name: name, To: q.address, Send: func(ctx context.Context, id string) error {
		return b.client.Do(ctx, "xadd", q.Stream, "nomkstream", "*", "id", id, "for", q.address,
			"payload", "", "data", "").Err()
	}}
}

func (b *broker) Routes(d search.Deployment) (routes []search.Route) {
	for _, q := range queuesOf() {
		routes = append(routes, b.add("publish to "+q.address, q))
	}
	for _, address := range d.Addresses(topic) {
		work := currentQueue(d, address)
		publish := b.add("publish to "+work.Stream+" for "+address, work)
		publish.Consumer = work.Stream + "/" + work.Group
		routes = append(routes, publish, search.Route{
			Name: "retry in " + work.Stream + " for " + address, To: address,
			Send: func(ctx context.Context, id string) error {
				err := publish.Send(ctx, id)
				if !b.consuming.Load() { // The read would take healthy messages too.
					b.client.Do(ctx, "xreadgroup", "group", work.Group, "redeliver-waiting-0", "streams", work.Stream, ">")
				}
				return err
			},
		})
		// The name has no key: a running consumer cannot change it, so the old one must work throughout.
		for _, attribute := range []string{"dead_letter_queue", "parked_queue"} {
			for _, target := range d.Addresses(deadLetterQueue, parkedQueue) {
				if q := currentQueue(d, target); q.Stream == d.Text(address, attribute) {
					routes = append(routes, b.add(attribute+" of "+address, q))
				}
			}
		}
	}
	return routes
}

// take acks a queue's new and pending entries.
func (b *broker) take(ctx context.Context, q queue, found search.FoundFunc) error {
	messages, _, err := b.client.XAutoClaim(ctx, &redis.XAutoClaimArgs{
		Stream: q.Stream, Group: q.Group, Consumer: "plain", Start: "0", Count: 100_000,
	}).Result()
	read, readErr := b.client.XReadGroup(ctx, &redis.XReadGroupArgs{
		Group: q.Group, Consumer: "plain", Streams: []string{q.Stream, ">"}, Block: -1,
	}).Result()
	if len(read) > 0 {
		messages = append(messages, read[0].Messages...)
	}
	for _, m := range messages {
		if b.client.XAck(ctx, q.Stream, q.Group, m.ID).Val() == 1 && m.Values["for"] == q.address {
			found(fmt.Sprint(m.Values["id"]), q.address)
			b.client.XDel(ctx, q.Stream, m.ID)
		}
	}
	for _, err := range []error{err, readErr} {
		if err != nil && !errors.Is(err, redis.Nil) && !redis.HasErrorPrefix(err, "NOGROUP") {
			return err
		}
	}
	return nil
}

// Consume reads the topics with the library, and the other queues with a plain client.
func (b *broker) Consume(ctx context.Context, d search.Deployment, found search.FoundFunc) (err error) {
	b.consuming.Store(true)
	defer b.consuming.Store(false)
	open := func(a search.Application) (redeliver.Runner, error) {
		return library.Open(ctx, library.Config{
			URL: b.direct, Manifest: a.Manifest, Consumer: a.Config,
			Handler: redeliver.HandlerFunc(func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
				if m.Headers["for"] != a.Address {
					return redeliver.Ack()
				}
				return a.Handle(fmt.Sprint(m.Headers["id"]), m)
			}),
		})
	}
	ended := make(chan error)
	go func() { ended <- search.RunApplications(ctx, d, d.Addresses(topic), found, open) }()
	for err == nil && sleep.For(ctx, 50*time.Millisecond) == nil {
		for _, q := range queuesOf(d) {
			if search.TypeOf(q.address) != topic {
				err = errors.Join(err, b.take(context.WithoutCancel(ctx), q, found))
			}
		}
	}
	return errors.Join(err, <-ended)
}

func (b *broker) Drain(
	ctx context.Context, deployments []search.Deployment, found search.FoundFunc,
) (_ bool, err error) {
	for _, q := range queuesOf(deployments...) {
		err = errors.Join(err, b.take(ctx, q, found))
	}
	return false, err
}

// groups lists all groups of the server.
func (b *broker) groups(ctx context.Context) (all []queue, err error) {
	keys, err := b.client.Keys(ctx, "*").Result()
	slices.Sort(keys)
	for _, key := range keys {
		groups, infoErr := b.client.XInfoGroups(ctx, key).Result()
		err = errors.Join(err, infoErr)
		for _, g := range groups {
			all = append(all, queue{Stream: key, Group: g.Name})
		}
	}
	return all, err
}

func (b *broker) Snapshot(ctx context.Context) (string, error) {
	groups, err := b.groups(ctx)
	return fmt.Sprint(groups), err
}

// Leftovers are the groups that no resource knows. The exception is the unused group of a rename that was killed and
// then reverted: Redis has no place in the old stream for a record that running consumers would leave alone.
func (b *broker) Leftovers(ctx context.Context, d search.Deployment) (left []string, err error) {
	groups, err := b.groups(ctx)
	for _, g := range groups {
		known := slices.ContainsFunc(queuesOf(d), func(q queue) bool { return q.Stream == g.Stream && q.Group == g.Group })
		consumers := fmt.Sprint(b.client.XInfoConsumers(ctx, g.Stream, g.Group).Val())
		if !known && (!strings.Contains(consumers, "-after ") || strings.Contains(consumers, "-after "+g.Stream+" ")) {
			left = append(left, g.Stream+"/"+g.Group)
		}
	}
	return left, err
}

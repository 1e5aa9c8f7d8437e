package redis_test

import (
	"context"
	"errors"
	"log/slog"
	"net/url"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/redistransport"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/conformance"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redis"
)

const (
	work, group = "orders", "redeliver"
	dlq         = "{orders}-dlq"
)

var errBoom = errors.New("boom")

// topic is a provisioned topic on a server of its own.
type topic struct {
	t      *testing.T
	server *redistest.Server
	admin  *redisapi.Conn
	spec   redistopology.Spec
	doc    topology.Manifest
	urls   map[topology.AccessRole]string
	// last is the consumer that was opened last.
	last *redis.Consumer
}

// orders is the usual topic. Its leases outlast a test.
func orders() redistopology.Spec {
	return redistopology.Spec{
		Identity: redistopology.Identity{Names: topology.Names{Topic: work}}, DeadLetterQueue: dlq, Lease: 5 * time.Minute,
		Retry: topology.RetryPolicy{Strategy: topology.InPlace, MaxRetries: 3, Delays: []time.Duration{20 * time.Millisecond}},
	}
}

func newTopic(t *testing.T, opts redistest.Options, spec redistopology.Spec) *topic {
	t.Helper()
	server := redistest.New(t, opts)
	o := &topic{t: t, server: server, admin: server.Connect(t), spec: spec, urls: map[topology.AccessRole]string{}}
	if spec.ExistingStream != "" {
		o.do("xadd", spec.ExistingStream, "maxlen", 0, "*", "a", "b")
	}
	o.doc = server.Provision(t, spec)
	return o
}

// each runs a test with the usual topic on every kind of server.
func each(t *testing.T, test func(*testing.T, *topic)) {
	t.Helper()
	redistest.ForEachBuild(t, func(t *testing.T, opts redistest.Options) {
		t.Helper()
		test(t, newTopic(t, opts, orders()))
	})
}

// do runs a command as the default user.
func (o *topic) do(args ...any) *goredis.Cmd {
	o.t.Helper()
	client := o.server.Client()
	defer client.Close()
	cmd := client.Do(o.t.Context(), args...)
	testkit.Must(o.t, cmd.Err())
	return cmd
}

// config connects as a user with exactly the computed permissions of a role.
func (o *topic) config(role topology.AccessRole) redis.Config {
	o.t.Helper()
	m, err := redeliver.ParseManifest(o.doc.Encode())
	testkit.Must(o.t, err)
	if o.urls[role] == "" {
		o.urls[role] = o.server.URLForRole(o.t, o.doc, role)
	}
	return redis.Config{URL: o.urls[role], Manifest: m, Consumer: redeliver.Config{Logger: slog.New(slog.DiscardHandler), DrainTimeout: time.Minute}}
}

func (o *topic) user(role topology.AccessRole) string {
	u, err := url.Parse(o.config(role).URL)
	testkit.Must(o.t, err)
	return u.User.Username()
}

// consume runs a consumer until the test ends.
func (o *topic) consume(settings redeliver.Config, handler redeliver.HandlerFunc) *redis.Consumer {
	o.t.Helper()
	cfg, log := o.config(topology.AccessConsumer), conformance.NewLog(o.t)
	cfg.Handler, cfg.Consumer = handler, settings
	cfg.Consumer.Logger, cfg.Consumer.DrainTimeout = slog.New(slog.NewTextHandler(log, nil)), time.Minute
	return o.run(redis.Open(o.t.Context(), cfg))
}

func (o *topic) run(c *redis.Consumer, err error) *redis.Consumer {
	o.t.Helper()
	testkit.Must(o.t, err)
	go func() { _ = c.Run(context.Background()) }() // Close returns the same
	o.t.Cleanup(func() { _ = c.Close() })
	o.last = c
	return c
}

// disconnect ends the last consumer's session. Its user may run no script meanwhile, because a session outlasts a lost
// connection and a refused login.
func (o *topic) disconnect() {
	user, before := o.user(topology.AccessConsumer), o.last.Stats().SessionsLost
	o.do("acl", "setuser", user, "-eval", "-evalsha")
	conformance.WaitForStats(o.t, o.last, func(s redeliver.Stats) bool { return s.SessionsLost > before })
	o.do("acl", "setuser", user, "+eval", "+evalsha")
}

func (o *topic) publisher(retryTimeout time.Duration) redeliver.Publisher {
	o.t.Helper()
	cfg := o.config(topology.AccessPublisher)
	cfg.Publisher.RetryTimeout = retryTimeout
	p, err := redis.OpenPublisher(o.t.Context(), cfg)
	testkit.Must(o.t, err)
	o.t.Cleanup(func() { _ = p.Close() })
	return p
}

// add adds an entry to the work stream, and returns its id.
func (o *topic) add(fields ...string) string {
	o.t.Helper()
	id, err := o.admin.XAdd(o.t.Context(), &goredis.XAddArgs{Stream: o.spec.Key(), Values: fields}).Result()
	testkit.Must(o.t, err)
	return id
}

// publish adds messages whose bodies are their ids.
func (o *topic) publish(ids ...string) {
	o.t.Helper()
	for _, id := range ids {
		o.add(redistopology.DefaultBodyField, id, topology.HeaderMessageID, id)
	}
}

// left counts the messages that the topic's group has not acked.
func (o *topic) left() int {
	o.t.Helper()
	n, err := o.count()
	testkit.Must(o.t, err)
	return n
}

func (o *topic) count() (int, error) {
	q := o.doc.WorkQueue.Redis
	key, err := o.admin.Inspect(o.t.Context(), q.Stream)
	g, found := key.Group(q.Group)
	if !found {
		return 0, errors.Join(err, errors.New("the group is missing"))
	}
	unread, err := o.admin.XRange(o.t.Context(), q.Stream, "("+g.LastDeliveredID, "+").Result()
	return int(g.Pending) + len(unread), err
}

func (o *topic) pending() []goredis.XPendingExt {
	o.t.Helper()
	all, err := o.admin.XPendingExt(o.t.Context(), &goredis.XPendingExtArgs{Stream: work, Group: group, Start: "-", End: "+", Count: 1e6}).Result()
	testkit.Must(o.t, err)
	return all
}

func (o *topic) stored(stream string) (all []redeliver.Message) {
	o.t.Helper()
	entries, err := o.admin.Do(o.t.Context(), "xrange", stream, "-", "+").Slice()
	testkit.Must(o.t, err)
	for _, e := range entries {
		var fields []string
		for _, text := range e.([]any)[1].([]any) {
			fields = append(fields, text.(string))
		}
		all = append(all, redistransport.MessageOf(e.([]any)[0].(string), redistopology.DefaultBodyField, fields))
	}
	return all
}

func always(o redeliver.Outcome) redeliver.HandlerFunc {
	return func(context.Context, *redeliver.Message) redeliver.Outcome { return o }
}

package redis_test

import (
	"context"
	"fmt"
	"strconv"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/conformance"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sharedtest"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redis"
)

// service opens many topics on the topic's server, with the application's client if there is one.
func (o *topic) service(client goredis.UniversalClient) *sharedtest.Service {
	s := sharedtest.New(o.t, o.server.URL())
	for i := range sharedtest.Topics {
		spec := orders()
		spec.Topic, spec.DeadLetterQueue, spec.Lease = sharedtest.Name(i), "{"+sharedtest.Name(i)+"}-dlq", 0
		m, err := redeliver.ParseManifest(o.server.Provision(o.t, spec).Encode())
		testkit.Must(o.t, err)
		cfg := redis.Config{Client: client, Manifest: m, Handler: s, Consumer: s.Settings}
		if client == nil {
			cfg.URL = s.URL
		}
		c, err := redis.Open(o.t.Context(), cfg)
		p, errPublisher := redis.OpenPublisher(o.t.Context(), cfg)
		s.Add(c, p, err, errPublisher)
	}
	return s
}

func TestTopicsShareConnections(t *testing.T) {
	t.Parallel()
	o := newTopic(t, redistest.Options{}, orders())
	o.service(nil).Check(16, func(topic string) { o.do("set", topic, "no stream") })
}

func TestIdleTopicsAreCheap(t *testing.T) {
	t.Parallel()
	o := newTopic(t, redistest.Options{}, orders())
	options, err := goredis.ParseURL(o.server.URL())
	testkit.Must(t, err)
	options.PoolSize = 10 // the default on one core
	client := goredis.NewClient(options)
	t.Cleanup(func() { _ = client.Close() })
	s := o.service(client)
	s.PublishAndAwait(s.Topics, 1)
	commands := func() int { // with those inside scripts
		n, err := strconv.Atoi(client.InfoMap(t.Context()).Item("Stats", "total_commands_processed"))
		testkit.Must(t, err)
		return n
	}
	testkit.WaitFor(t, func() (bool, string) {
		before, begun := commands(), time.Now()
		time.Sleep(3 * time.Second)
		rate := float64(commands()-before) / time.Since(begun).Seconds()
		waits := client.PoolStats().WaitCount
		testkit.Must(t, client.Ping(t.Context()).Err())
		waits = client.PoolStats().WaitCount - waits
		t.Logf("%.0f commands a second, and %d waits for a connection", rate, waits)
		return rate <= 40 && waits == 0, "the topics do not rest"
	})
	s.WantUndisturbed(s.Topics)
}

// An idle replica takes over what another one leaves at its shutdown.
// It is not parallel, because of its time bound.
func TestIdleReplicaTakesOver(t *testing.T) {
	each(t, func(t *testing.T, o *topic) {
		const delay = 5 * time.Second
		handler, outcomes := o.gated()
		leaving := o.consume(redeliver.Config{Workers: 1, Prefetch: 2}, handler)
		o.publish("retried", "released")
		conformance.WaitForStats(t, leaving, func(s redeliver.Stats) bool { return s.InFlight == 2 && s.Running == 1 })
		started := make(chan time.Time, 2)
		o.consume(redeliver.Config{}, func(context.Context, *redeliver.Message) redeliver.Outcome {
			started <- time.Now()
			return redeliver.Ack()
		})
		leaving.Pause()
		left := time.Now()
		outcomes <- redeliver.RetryAfter(delay, errBoom)
		testkit.Must(t, leaving.Close())
		released, late := (<-started).Sub(left), (<-started).Sub(left)-delay
		t.Logf("the released message started after %s, and the retry %s late", released, late)
		if released > 2*time.Second || late < 0 || late > 250*time.Millisecond {
			t.Fail()
		}
	})
}

// A restart of Redis 7.0 makes a group's lag too high.
func TestAckedEntriesGoAfterARestart(t *testing.T) {
	t.Parallel()
	each(t, func(t *testing.T, o *topic) {
		c := o.consume(redeliver.Config{}, func(ctx context.Context, m *redeliver.Message) redeliver.Outcome {
			if m.ID == "retried" {
				return later(ctx, m)
			}
			return redeliver.Ack()
		})
		publisher := o.publisher(time.Minute)
		for waiting := range 3 {
			acked := c.Stats().Acked
			testkit.Must(t, publisher.Publish(t.Context(), make([]redeliver.Outgoing, 5000)...))
			testkit.WaitFor(t, func() (bool, string) {
				n, err := o.admin.XLen(t.Context(), work).Result()
				return c.Stats().Acked >= acked+5000 && int(n) == waiting && err == nil, fmt.Sprint(n, " entries stay")
			})
			o.publish("retried")
			o.untilWaiting(waiting + 1)
			o.server.Stop()
			testkit.Must(t, o.server.Restart(t.Context()))
			testkit.WaitFor(t, func() (bool, string) { _, err := o.count(); return err == nil, fmt.Sprint(err) })
		}
	})
}

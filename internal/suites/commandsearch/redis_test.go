package commandsearch

import (
	"fmt"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

type redisWorld struct {
	directory
	t      *testing.T
	server *redistest.Server
	client *redis.Client
	url    string
	topics map[string]topology.Manifest
}

func newRedis(t *testing.T, _ scenario) world {
	t.Helper()
	w := &redisWorld{t: t, server: redistest.New(t, redistest.Options{}), topics: map[string]topology.Manifest{}}
	w.client = w.server.Client()
	t.Cleanup(func() { _ = w.client.Close() })
	for _, topic := range []string{review, mails, orders} {
		w.topics[topic] = w.server.Provision(t, redistopology.Spec{
			Identity: redistopology.Identity{Names: topology.Names{Topic: topic}}, DeadLetterQueue: w.queue(deadLetters),
			Retry: topology.RetryPolicy{MaxRetries: 3, Delays: []time.Duration{time.Minute}},
		})
		w.directory = append(w.directory, w.topics[topic])
	}
	w.permit("")
	return w
}

func (w *redisWorld) permit(except string) {
	var err error
	w.url, err = w.server.SetUser(w.t.Context(), "oncall", "~* +@all "+except)
	testkit.Must(w.t, err)
}

func (w *redisWorld) manifest() topology.Manifest { return w.topics[orders] }
func (w *redisWorld) byName() []string            { return []string{w.queue(deadLetters), "--redis"} }

func (w *redisWorld) env() []string { return []string{redisadmin.EnvName("url") + "=" + w.url} }

func (w *redisWorld) queue(topic string) string {
	if topic == deadLetters {
		return "{orders}-dlq"
	}
	return w.topics[topic].WorkQueue.Redis.Stream
}

func (w *redisWorld) store(letters []letter) {
	for _, l := range letters {
		testkit.Must(w.t, w.client.Do(w.t.Context(), "xadd", w.queue(deadLetters), "*", "payload", l.body(),
			topology.HeaderMessageID, l.ID, topology.HeaderFailedIn, w.topics[l.topic].WorkQueue.Name).Err())
	}
}

func (w *redisWorld) depth(topic string) int { return len(w.bodies(topic)) }

func (w *redisWorld) bodies(topic string) (bodies []string) {
	entries, err := w.client.XRange(w.t.Context(), w.queue(topic), "-", "+").Result()
	testkit.Must(w.t, err)
	for _, e := range entries {
		bodies = append(bodies, fmt.Sprint(e.Values["payload"]))
	}
	return bodies
}

func (w *redisWorld) cause(f fault) func() {
	memory := func(limit string) { testkit.Must(w.t, w.client.ConfigSet(w.t.Context(), "maxmemory", limit).Err()) }
	switch f {
	case deniedWrite:
		w.permit("-xadd")
		return func() { w.permit("") }
	case fullTarget:
		memory("1")
		return func() { memory("0") }
	default:
		return nil
	}
}

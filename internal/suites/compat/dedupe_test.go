package compat_test

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/dedupe"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/dedupe/redisstore"
)

// TestDedupeKeys restores what a release's guards stored in Redis: a success under the default key, a success under a
// custom key, and the claim of a handler that was running.
func TestDedupeKeys(t *testing.T) {
	t.Parallel()
	eachSince(t, dc70f74c, func(t *testing.T, r release) {
		client := redistest.New(t, redistest.Options{}).Client()
		defer client.Close()
		store, err := redisstore.New(client)
		testkit.Must(t, err)
		// handle passes a message through a guard. The names have characters that a key escapes.
		handle := func(ctx context.Context, id string, handler func()) redeliver.OutcomeKind {
			cfg := dedupe.Config{Store: store, Group: "billing: eu"}
			if id == "custom" {
				cfg.Key = func(msg *redeliver.Message) string { return "payment " + msg.ID }
			}
			guard, err := dedupe.New(cfg)
			testkit.Must(t, err)
			return guard(redeliver.HandlerFunc(func(context.Context, *redeliver.Message) redeliver.Outcome {
				handler()
				return redeliver.Ack()
			})).Handle(ctx, &redeliver.Message{
				Topic: "shop/payments", ID: id, OriginalRoutingKey: "paid.é", Type: "payment", Body: []byte("\xff\x00payment"),
			}).Kind()
		}
		if r.updating() {
			handle(t.Context(), "default", func() {})
			handle(t.Context(), "custom", func() {})
			handle(t.Context(), "running", func() {
				text, err := json.MarshalIndent(redisValues(t, client), "", "  ")
				testkit.Must(t, err)
				r.keep(t, append(text, '\n'), "dedupe.json")
			})
		}
		var old map[string]string
		testkit.Must(t, json.Unmarshal(read(t, r.fixture("dedupe.json")), &old))
		testkit.Must(t, client.MSet(t.Context(), old).Err())

		for _, id := range []string{"default", "custom"} {
			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second) // the guard waits if it sees a claim
			kind := handle(ctx, id, func() { r.broken(t, "their message %q is handled again", id) })
			if cancel(); kind != redeliver.OutcomeAck {
				r.broken(t, "the duplicate of their message %q has the outcome %v", id, kind)
			}
		}
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		defer cancel()
		if handle(ctx, "running", func() {}) == redeliver.OutcomeAck {
			r.broken(t, "a message that they are handling is acked")
		}

		if r != latest {
			return
		}

		// During a rolling deploy, the release also reads the successes of this code.
		testkit.Must(t, client.FlushDB(t.Context()).Err())
		handle(t.Context(), "default", func() {})
		now := redisValues(t, client)
		if len(now) == 0 || slices.ContainsFunc(slices.Collect(maps.Keys(now)), func(key string) bool {
			return now[key] != old[key]
		}) {
			r.broken(t, "a success is stored as %q, but they read %q", now, old)
		}
	})
}

func redisValues(t *testing.T, client goredis.UniversalClient) map[string]string {
	t.Helper()
	keys, err := client.Keys(t.Context(), "*").Result()
	testkit.Must(t, err)
	values := map[string]string{}
	for _, key := range keys {
		values[key], err = client.Get(t.Context(), key).Result()
		testkit.Must(t, err)
	}
	return values
}

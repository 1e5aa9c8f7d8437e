package redis_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
)

// The streams of a topic. NAME stands for the topic's name in all steps.
const (
	work = "NAME"
	dlq  = "{NAME}-dlq"
)

// backlog is the number of messages in each stream before the change. Their ids are 1-0 to 5-0.
const backlog = 5

type broker struct {
	server *redistest.Server
	conn   *redisapi.Conn
}

func open(t *testing.T) *broker {
	server := redistest.New(t, redistest.Options{})
	return &broker{server: server, conn: server.Connect(t)}
}

func (b *broker) Config() string {
	return fmt.Sprintf("provider \"redeliver\" {\n  redis = { url = %q }\n}", b.server.URL())
}

func (b *broker) Env() []string { return []string{redisadmin.EnvName("url") + "=" + b.server.URL()} }

func (b *broker) Fill(t *testing.T, topic *topic) {
	for _, stream := range []string{work, dlq} {
		for id := 1; id <= backlog; id++ {
			do(fmt.Sprintf("XADD %s %d payload x", stream, id))(t, b, topic)
		}
	}
}

func (b *broker) Count(t *testing.T, topic *topic) int {
	return b.count(t, named(work, topic)) + b.count(t, named(dlq, topic))
}

func (b *broker) count(t *testing.T, stream string) int {
	key, err := b.conn.Inspect(t.Context(), stream)
	testkit.Must(t, err)
	return int(key.Length)
}

func named(text string, topic *topic) string { return strings.ReplaceAll(text, "NAME", topic.Name) }

func (b *broker) try(t *testing.T, topic *topic, command string) error {
	verb, rest, _ := strings.Cut(strings.TrimSpace(command), " ")
	args := []any{verb}
	for word := range strings.FieldsSeq(named(rest, topic)) {
		args = append(args, word)
	}
	return b.conn.Do(t.Context(), args...).Err()
}

// do runs commands, which semicolons separate.
func do(commands string) step {
	return func(t *testing.T, b *broker, topic *topic) {
		for command := range strings.SplitSeq(commands, ";") {
			testkit.Must(t, b.try(t, topic, command))
		}
	}
}

func fails(command string) step {
	return func(t *testing.T, b *broker, topic *topic) {
		if b.try(t, topic, command) == nil {
			t.Errorf("%s succeeded", command)
		}
	}
}

func steps(all ...step) step {
	return func(t *testing.T, b *broker, topic *topic) {
		for _, s := range all {
			s(t, b, topic)
		}
	}
}

// delivers checks how many bodies the group receives: new ones after ">", and pending ones after "0".
func delivers(stream, after string, want int) step {
	return func(t *testing.T, b *broker, topic *topic) {
		streams, err := b.conn.XReadGroup(t.Context(), &redis.XReadGroupArgs{
			Group: "redeliver", Consumer: "c", Streams: []string{named(stream, topic), after}, Block: -1,
		}).Result()

		got := 0
		for _, s := range streams {
			got += len(slices.DeleteFunc(s.Messages, func(m redis.XMessage) bool { return len(m.Values) == 0 }))
		}
		if got != want {
			t.Errorf("the group receives %d messages (%v), want %d", got, err, want)
		}
	}
}

// holds waits until a stream has n messages.
func holds(stream string, n int) step {
	return func(t *testing.T, b *broker, topic *topic) {
		testkit.WaitFor(t, func() (bool, string) {
			got := b.count(t, named(stream, topic))
			return got == n, fmt.Sprintf("%d messages, want %d", got, n)
		})
	}
}

// evictsOnACopy shows the effect of eviction on a server of its own, because it deletes all streams.
func evictsOnACopy(t *testing.T, _ *broker, topic *topic) {
	b := open(t)
	b.Fill(t, topic)
	steps(do("CONFIG SET maxmemory-policy allkeys-lru maxmemory 1"), holds(work, 0))(t, b, topic)
}

// crashesOnACopy does the same for a server without an append-only file.
func crashesOnACopy(t *testing.T, _ *broker, topic *topic) {
	server := redistest.New(t, redistest.Options{Args: []string{"--appendonly", "no"}})
	b := &broker{server: server, conn: server.Connect(t)}
	b.Fill(t, topic)

	server.Kill()
	testkit.Must(t, server.Restart(t.Context()))
	b.conn = server.Connect(t)
	holds(work, 0)(t, b, topic)
}

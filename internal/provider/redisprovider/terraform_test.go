package redisprovider_test

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// logCounter stands in for the client's global logger, which the provider must replace.
type logCounter struct{ atomic.Int32 }

func (l *logCounter) Printf(context.Context, string, ...any) { l.Add(1) }

var clientLog logCounter

func TestMain(m *testing.M) {
	testtier.OnServers()
	testkit.SetDefaultParallelism(4) // the tests mostly wait for the broker
	redis.SetLogger(&clientLog)
	tftest.Main(m)
}

// workspace is a directory in which the real Terraform runs against a server of its own.
type workspace struct {
	*tftest.Workspace
	t      *testing.T
	server *redistest.Server
	client *redis.Client
}

func newWorkspace(t *testing.T, opts redistest.Options) *workspace {
	t.Helper()
	w := &workspace{Workspace: tftest.New(t), t: t, server: redistest.New(t, opts)}
	w.client, w.Provider = w.server.Client(), `redis = { url = "`+w.server.URL()+`" }`
	t.Cleanup(func() { _ = w.client.Close() })
	return w
}

// setup starts a parallel test on one server.
func setup(t *testing.T, args ...string) *workspace {
	t.Helper()
	t.Parallel()
	return newWorkspace(t, redistest.Options{Args: args})
}

const accept, onLog = "delete_non_empty = true", `existing_stream = "log"`

func block(kind, label string, lines ...string) string {
	return `resource "redeliver_redis_` + kind + `" "` + label + "\" {\n" + strings.Join(lines, "\n") + "\n}\n"
}

// topic is a topic without retries or a dead-letter queue.
func topic(name string, lines ...string) string {
	return block("topic", name, append(lines, `name = "`+name+`"`, "allow_message_loss = true", "retry = { max_retries = 0 }")...)
}

func dlq(lines ...string) string {
	return block("dead_letter_queue", "orders", append(lines, `topic = "orders"`)...)
}

// orders is a topic that refers to dlq.
func orders(lines ...string) string {
	return block("topic", "orders", append(lines, `name = "orders"`, `retry = { delays = ["30s"] }`, "dead_letter_queue = redeliver_redis_dead_letter_queue.orders.name")...)
}

func importing(address, id string) string {
	return "import {\nto = redeliver_redis_" + address + "\nid = \"" + id + "\"\n}\n"
}

// do runs commands whose arguments are separated by spaces.
func (w *workspace) do(commands ...string) {
	w.t.Helper()
	for _, command := range commands {
		var args []any
		for arg := range strings.FieldsSeq(command) {
			args = append(args, arg)
		}
		w.Must(w.client.Do(w.t.Context(), args...).Err())
	}
}

func (w *workspace) publish(keys ...string) {
	w.t.Helper()
	for _, key := range keys {
		w.do("XADD " + key + " * payload body")
	}
}

// receives reads all new entries, which must be so many, and leaves them pending.
func (w *workspace) receives(key, group string, want int) (ids []string) {
	w.t.Helper()
	read := w.client.XReadGroup(w.t.Context(), &redis.XReadGroupArgs{Group: group, Consumer: "c", Streams: []string{key, ">"}, Block: -1})
	for _, stream := range read.Val() {
		for _, m := range stream.Messages {
			ids = append(ids, m.ID)
		}
	}
	if len(ids) != want {
		w.t.Fatalf("group %s of %s received %d entries, want %d: %v", group, key, len(ids), want, read.Err())
	}
	return ids
}

// handles is receives with acks.
func (w *workspace) handles(key, group string, want int) {
	w.t.Helper()
	w.Must(w.client.XAck(w.t.Context(), key, group, w.receives(key, group, want)...).Err())
}

// holds checks all keys, and the length of each; that of another type is 0.
func (w *workspace) holds(want map[string]int64) {
	w.t.Helper()
	keys, err := w.client.Keys(w.t.Context(), "*").Result()
	got := map[string]int64{}
	for _, key := range keys {
		got[key] = w.client.XLen(w.t.Context(), key).Val()
	}
	if w.Must(err); !maps.Equal(got, want) {
		w.t.Errorf("the keys hold %v, want %v", got, want)
	}
}

func (w *workspace) hasGroups(key string, want ...string) {
	w.t.Helper()
	groups, err := w.client.XInfoGroups(w.t.Context(), key).Result()
	if w.Must(err); !slices.EqualFunc(groups, want, func(g redis.XInfoGroup, name string) bool { return g.Name == name }) {
		w.t.Errorf("%s has the groups %v, want %v", key, groups, want)
	}
}

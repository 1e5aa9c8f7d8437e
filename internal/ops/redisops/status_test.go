package redisops

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

// orders is a topic on a real server.
type orders struct {
	*testing.T
	server *redistest.Server
	conn   *redisapi.Conn
	m      topology.Manifest
}

func newOrders(t *testing.T, opts redistest.Options) *orders {
	t.Helper()
	o := &orders{T: t, server: redistest.New(t, opts)}
	o.conn, o.m = o.server.Connect(t), o.server.Provision(t, redistopology.Spec{
		Identity: redistopology.Identity{Names: topology.Names{Topic: "orders"}}, DeadLetterQueue: "{orders}-dlq",
		Retry: topology.RetryPolicy{MaxRetries: 3, Delays: []time.Duration{time.Minute}},
	})
	return o
}

func (o *orders) must(err error) {
	o.Helper()
	if err != nil {
		o.Fatal(err)
	}
}

// lua runs a script. Its function call passes the stream's key as the first argument.
func (o *orders) lua(format string, args ...any) {
	o.Helper()
	const call = "local function call(c, ...) return redis.call(c, KEYS[1], ...) end "
	o.must(o.conn.Eval(o.Context(), call+fmt.Sprintf(format, args...)+" return 0", []string{"orders"}).Err())
}

func (o *orders) add(n, maxLen int) {
	o.lua("for _ = 1, %d do call('XADD', 'MAXLEN', %d, '*', 'payload', 'x') end", n, maxLen)
}

// read reads n entries, and runs a script for each id.
func (o *orders) read(n int, script string) {
	o.lua(`local read = redis.call('XREADGROUP', 'GROUP', 'redeliver', 'c', 'COUNT', %d, 'STREAMS', KEYS[1], '>')
		for _, e in ipairs(read[1][2]) do local id = e[1] %s end`, n, script)
}

const (
	unlimited = 1 << 30
	ack       = "call('XACK', 'redeliver', id) "
	trim      = ack + "call('XDEL', id) call('XTRIM', 'MINID', id)"
	retry     = "call('XCLAIM', 'redeliver', 'redeliver-waiting-9999999999999', 0, id)"
	requeue   = "call('XCLAIM', 'redeliver', 'redeliver-waiting-9999999999999', 0, id, 'RETRYCOUNT', 0, 'JUSTID')"
	leave     = "redis.call('XGROUP', 'DELCONSUMER', KEYS[1], 'redeliver', 'c')"
	newGroup  = "redis.call('XGROUP', 'CREATE', KEYS[1], 'other', 0)"
)

func (o *orders) status() ops.Status {
	o.Helper()
	s, err := newTopic(o.conn, o.m).Status(o.Context())
	o.must(err)
	return s
}

func (o *orders) rules() (rules string) {
	o.Helper()
	s, _, err := redisadmin.Read(o.Context(), o.conn, "orders")
	o.must(err)
	for _, f := range redistopology.AuditStream(s, "redeliver") {
		rules += string(f.Rule)
	}
	return rules
}

func TestStatusProblems(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		act        func(*orders)
		want, rule string
	}{
		"trimmed before the first read": {
			act: func(o *orders) { o.add(1000, 100) }, want: "at least 900", rule: "redis-unread-trimmed",
		},
		"overtaken by trimming": {
			act:  func(o *orders) { o.add(50, unlimited); o.read(50, ack); o.add(1000, 100) },
			want: "at least 900", rule: "redis-unread-trimmed",
		},
		"only acked entries trimmed": {act: func(o *orders) { o.add(90, 100); o.read(90, ack); o.add(100, 100) }},
		"own trimming":               {act: func(o *orders) { o.add(90, unlimited); o.read(70, trim); o.add(5, unlimited) }},
		"own deletes": {
			act: func(o *orders) { o.add(90, unlimited); o.read(1, retry); o.read(70, ack+"call('XDEL', id)") },
		},
		"new group after own trimming": {act: func(o *orders) { o.add(90, unlimited); o.read(70, trim); o.lua(newGroup) }},
		"forgotten group": {
			act:  func(o *orders) { o.lua(newGroup); o.add(1000, unlimited); o.read(1000, ack) },
			want: `Group "other"`, rule: "redis-forgotten-group",
		},
		"slow group": {act: func(o *orders) {
			o.lua(newGroup)
			o.add(1000, unlimited)
			o.read(1000, ack)
			o.lua("redis.call('XREADGROUP', 'GROUP', 'other', 'c', 'COUNT', 1, 'STREAMS', KEYS[1], '>')")
		}},
		"outage": {
			act: func(o *orders) { o.add(90, unlimited); o.read(5, ack); o.read(20, retry); o.read(3, "") }, want: "all failed",
		},
		"requeued without a failure": {act: func(o *orders) { o.add(90, unlimited); o.read(20, requeue); o.read(3, "") }},
		"retries, then a success":    {act: func(o *orders) { o.add(90, unlimited); o.read(20, retry); o.read(1, ack) }},
		"retries, then a deleted success": {
			act: func(o *orders) { o.add(90, unlimited); o.read(20, retry); o.read(1, ack+"call('XDEL', id)") },
		},
		"retry that is not due": {act: func(o *orders) { o.add(1, unlimited); o.read(1, retry); o.lua(leave) }},
		"overdue retry": {
			act: func(o *orders) {
				o.add(1, unlimited)
				o.read(1, strings.Replace(retry, "9999999999999", "1", 1))
				o.lua(leave)
			},
			want: "stopped or hang",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			redistest.ForEachBuild(t, func(t *testing.T, opts redistest.Options) {
				t.Helper()
				o := newOrders(t, opts)
				tc.act(o)
				s := o.status()
				got := strings.Join(append(s.NeedsAttention, s.Unchecked...), "\n")
				if (got == "") != (tc.want == "") || !strings.Contains(got, tc.want) {
					t.Errorf("status: got %q, want %q", got, tc.want)
				}
				if got := o.rules(); got != tc.rule {
					t.Errorf("audit: got %q, want %q", got, tc.rule)
				}
			})
		})
	}
}

// TestStatusAfterRestart: Redis 7.0 forgets the reads since its last snapshot, and reports them as lag.
// newOrdersWithSnapshot has 2 unread entries. The server's snapshot lacks the group's last 5001 reads.
func newOrdersWithSnapshot(t *testing.T) *orders {
	t.Helper()
	o := newOrders(t, redistest.Options{})
	o.add(1, unlimited)
	o.read(1, ack)
	o.must(o.conn.BgRewriteAOF(t.Context()).Err())
	for !strings.Contains(o.conn.Info(t.Context(), "persistence").Val(), "aof_rewrite_in_progress:0") {
		time.Sleep(10 * time.Millisecond)
	}
	o.add(5003, unlimited)
	o.read(5001, ack)
	return o
}

func TestNoLossAfterAnUpgrade(t *testing.T) {
	t.Parallel()
	redistest.ForEachBuild(t, func(t *testing.T, opts redistest.Options) {
		t.Helper()
		o := newOrdersWithSnapshot(t)
		o.lua("call('XTRIM', 'MAXLEN', 2)")
		o.must(o.server.Upgrade(t.Context(), opts.Build))
		o.conn = o.server.Connect(t)

		for _, backlog := range []int{0, 100} {
			o.add(backlog, unlimited)
			if problems := o.status().Queues[0].Problems; strings.Contains(fmt.Sprint(problems), "missed") || o.rules() != "" {
				t.Errorf("problems: %q, findings: %q", problems, o.rules())
			}
		}
	})
}

func TestStatusAfterRestart(t *testing.T) {
	t.Parallel()
	o := newOrdersWithSnapshot(t)
	o.server.Stop()
	o.must(o.server.Restart(t.Context()))
	o.conn = o.server.Connect(t)
	for _, length := range []int{unlimited, 2} {
		o.lua("call('XTRIM', 'MAXLEN', %d)", length)
		if s := o.status(); *s.Queues[0].Ready != 2 || o.rules() != "" {
			t.Errorf("%d are ready, want 2; findings: %q", *s.Queues[0].Ready, o.rules())
		}
	}
}

func TestStatusNamesTheMissingPart(t *testing.T) {
	t.Parallel()
	o := newOrders(t, redistest.Options{})
	expect := func(messages int64, want string) {
		t.Helper()
		s := o.status()
		got := s.Messages(topology.RoleWork)
		if got != messages || !strings.Contains(fmt.Sprint(s.NeedsAttention), want) {
			t.Errorf("got %d messages and %q, want %d and %q", got, s.NeedsAttention, messages, want)
		}
		if _, err := s.Backlog(); err == nil {
			t.Errorf("%s, but the backlog is known", want)
		}
	}

	o.add(3, unlimited)
	o.lua("redis.call('XGROUP', 'DESTROY', KEYS[1], 'redeliver')")
	expect(3, `group "redeliver" of work queue "orders" is missing`)

	o.lua("call('DEL')")
	expect(0, `[work queue "orders" is missing`)
}

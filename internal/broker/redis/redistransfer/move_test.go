package redistransfer_test

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redistransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

func TestMain(m *testing.M) {
	testtier.OnServers()
	m.Run()
}

const work, group = "orders", "redeliver"

// world is a topic with dead letters, and the options with which its operator replays them.
type world struct {
	*testing.T
	redistransfer.Options
	server *redistest.Server
	admin  *redisapi.Conn
}

func newWorld(t *testing.T, opts redistest.Options, dlq string, n int) *world {
	t.Helper()
	w := &world{T: t, server: redistest.New(t, opts)}
	m := w.server.Provision(t, redistopology.Spec{Identity: redistopology.Identity{Names: topology.Names{Topic: work}}, DeadLetterQueue: dlq})
	conn, err := redisapi.Dial(t.Context(), redisapi.Config{URL: w.server.URLForRole(t, m, topology.AccessOperator)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	w.admin, w.Options = w.server.Connect(t), redistransfer.Options{Conn: conn, Source: dlq, Target: redistransfer.Target{Stream: work, Group: group}}
	for i := range n {
		w.do("xadd", dlq, "*", "payload", strconv.Itoa(i))
	}
	return w
}

func (w *world) do(args ...any) {
	w.Helper()
	if err := w.admin.Do(w.Context(), args...).Err(); err != nil {
		w.Fatal(err)
	}
}

func (w *world) move() transfer.Report {
	w.Helper()
	r, err := redistransfer.Move(w.Context(), w.Options)
	if err != nil {
		w.Fatal(err)
	}
	return r
}

func (w *world) expect(dead, replayed int64) {
	w.Helper()
	if a, b := w.admin.XLen(w.Context(), w.Source).Val(), w.admin.XLen(w.Context(), work).Val(); a != dead || b != replayed {
		w.Errorf("got %d dead letters and %d replayed, want %d and %d", a, b, dead, replayed)
	}
}

func TestReplayKeepsFieldsAndOrder(t *testing.T) {
	t.Parallel()
	redistest.ForEachBuild(t, func(t *testing.T, opts redistest.Options) {
		t.Helper()
		for _, dlq := range []string{"{orders}-dlq", "in-another-slot"} {
			w := newWorld(t, opts, dlq, 150)
			w.do("xadd", dlq, "*", "b", "\xff\x00", "count", "3", "", "", "b", "2", topology.HeaderMessageID, "m")
			w.do(append([]any{"xadd", dlq, "*"}, slices.Repeat([]any{"k", "v"}, 5000)...)...)
			w.do("xreadgroup", "group", group, "handler", "count", 3, "streams", dlq, ">")
			w.do("xgroup", "create", work, "billing", "0")
			w.Target.ExcludedFields = []string{"count", ""}
			if r := w.move(); r.Moved != 152 || r.Found != 152 || r.Left != 0 || !strings.Contains(fmt.Sprint(r.Warnings), `"billing"`) {
				t.Errorf("got %+v", r)
			}
			w.expect(0, 152)
			if pending := w.admin.XPending(t.Context(), dlq, group).Val(); pending.Count != 0 {
				t.Errorf("still pending: %+v", pending)
			}
			var got []*redistransfer.Entry
			w.Options = redistransfer.Options{Conn: w.admin, Source: work}
			w.DryRun, w.Filter = true, func(e *redistransfer.Entry) bool { got = append(got, e); return true }
			w.move()
			for i, e := range got[:150] {
				if e.Fields[1] != strconv.Itoa(i) || e.Fields[2] != topology.HeaderMessageID {
					t.Fatalf("entry %d is %q", i, e.Fields)
				}
			}
			if !slices.Equal(got[150].Fields, []string{"b", "\xff\x00", "", "", "b", "2", topology.HeaderMessageID, "m"}) || len(got[151].Fields) != 10002 {
				t.Errorf("got %q and %d fields", got[150].Fields, len(got[151].Fields))
			}
		}
	})
}

func TestConcurrentReplaysMakeNoDuplicate(t *testing.T) {
	t.Parallel()
	w := newWorld(t, redistest.Options{}, "dlq", 500)
	var runs errgroup.Group
	var reports [3]transfer.Report
	for i := range reports {
		runs.Go(func() (err error) { reports[i], err = redistransfer.Move(t.Context(), w.Options); return err })
	}
	if err := runs.Wait(); err != nil || reports[0].Moved+reports[1].Moved+reports[2].Moved != 500 {
		t.Errorf("got %v: %v", reports, err)
	}
	w.expect(0, 500)
}

func TestSelection(t *testing.T) {
	t.Parallel()
	w := newWorld(t, redistest.Options{}, "dlq", 100)
	w.Own = func(e *redistransfer.Entry) bool { return len(e.Fields[1]) == 2 }
	w.Filter = func(e *redistransfer.Entry) bool { return strings.HasSuffix(e.Fields[1], "0") }
	w.Limit, w.Rate, w.DryRun = 4, 1000, true
	for _, moved := range []int64{0, 4} {
		if r := w.move(); r.Moved != 4 || r.Others != 10 || r.Skipped != 37 {
			t.Errorf("got %+v", r)
		}
		w.expect(100-moved, moved)
		w.DryRun = false
	}
	w.Selection = redistransfer.Selection{Discard: true, Filter: func(*redistransfer.Entry) bool {
		w.do("xadd", "dlq", "*", "payload", "late")
		return true
	}}
	if r := w.move(); r.Moved != 96 {
		t.Errorf("got %+v", r)
	}
	w.expect(96, 4)
}

func TestInterruptFinishesTheBatch(t *testing.T) {
	t.Parallel()
	w := newWorld(t, redistest.Options{}, "dlq", 20)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	w.Filter = func(e *redistransfer.Entry) bool {
		if e.Fields[1] == "9" {
			stop()
		}
		return true
	}
	if r, err := redistransfer.Move(ctx, w.Options); err == nil || r.Moved != 10 || r.Left != 10 {
		t.Errorf("got %+v, %v", r, err)
	}
	w.expect(10, 10)
}

func TestBrokenTargetKeepsTheMessages(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		command []any
		want    string
		midway  bool
	}{
		"deleted":    {[]any{"del", work}, "does not exist", true},
		"wrong type": {[]any{"set", work, "x"}, "stream", true},
		"no group":   {[]any{"xgroup", "destroy", work, group}, "has no group", true},
		"full":       {[]any{"config", "set", "maxmemory", "1"}, "raise maxmemory", true},
		"expiring":   {[]any{"expire", work, 100000}, "PERSIST", false},
		"skipping":   {[]any{"xgroup", "setid", work, group, "99999999999999-0"}, "XGROUP SETID", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, redistest.Options{}, "dlq", 3)
			if w.Filter = func(*redistransfer.Entry) bool { w.do(c.command...); return true }; !c.midway {
				w.Filter(nil)
			}
			for range 2 { // during a run, and before the next
				if r, err := redistransfer.Move(t.Context(), w.Options); err == nil || !strings.Contains(err.Error(), c.want) || r.Moved+r.Doubtful > 0 {
					t.Errorf("got %+v, %v", r, err)
				}
				w.expect(3, 0)
			}
		})
	}
}

func TestUserWhoCannotDeleteCopiesNothing(t *testing.T) {
	t.Parallel()
	w := newWorld(t, redistest.Options{}, "dlq", 3)
	w.Conn, w.Filter = w.admin, func(*redistransfer.Entry) bool { w.do("acl", "setuser", "default", "-xdel"); return true }
	for range 2 {
		if _, err := redistransfer.Move(t.Context(), w.Options); !redisapi.IsDenied(err) {
			t.Errorf("got %v", err)
		}
		w.expect(3, 0)
	}
}

func TestLargeEntriesAreReadOneByOne(t *testing.T) {
	t.Parallel()
	w := newWorld(t, redistest.Options{Args: []string{"--appendonly", "no"}}, "dlq", 0)
	for range 3 {
		w.do("xadd", "dlq", "*", "payload", strings.Repeat("x", 3<<20))
	}
	var left []int64
	w.Discard, w.Filter = true, func(*redistransfer.Entry) bool {
		left = append(left, w.admin.XLen(t.Context(), "dlq").Val())
		return true
	}
	if w.move(); !slices.Equal(left, []int64{3, 2, 1}) {
		t.Errorf("the stream had %v entries", left)
	}
}

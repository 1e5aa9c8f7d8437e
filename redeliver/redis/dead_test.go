package redis_test

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/conformance"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redis"
)

// reject dead-letters n messages.
func (o *topic) reject(n uint64) {
	o.t.Helper()
	c := o.consume(redeliver.Config{}, always(redeliver.Reject(errBoom)))
	conformance.WaitForStats(o.t, c, func(s redeliver.Stats) bool { return s.DeadLettered == n })
	testkit.Must(o.t, c.Close())
}

func TestDeadLetterKeepsAllFields(t *testing.T) {
	t.Parallel()
	each(t, func(t *testing.T, o *topic) {
		id := o.add("no body", "\x00\xff", "twice", "1", "twice", "2", "empty", "")
		many := []string{"payload", "more fields than a script can pass on"}
		for i := range 5000 {
			many = append(many, strconv.Itoa(i), "")
		}
		o.add(many...)
		c := o.consume(redeliver.Config{Workers: 1}, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
			clear(m.Headers)
			return redeliver.Reject(errBoom)
		})
		conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.DeadLettered == 2 })
		testkit.Must(t, c.Close())
		dead := o.stored(dlq)
		h := dead[0].Headers
		if got := fmt.Sprintf("%q %v %q %v", h["no body"], h["twice"], h["empty"], h[topology.HeaderFailedIn]); got != `"\x00\xff" [1 2] "" orders` {
			t.Errorf("the fields are %s", got)
		}
		if len(dead) != 2 || dead[0].ID != id || dead[0].Body != nil || len(dead[1].Headers) < 5000 || o.left() > 0 {
			t.Errorf("%d dead letters, %d left; the first is %+v", len(dead), o.left(), dead[0])
		}
	})
}

// MULTI would ack the original although XADD failed.
func TestRefusedDeadLetterStaysPending(t *testing.T) {
	t.Parallel()
	each(t, func(t *testing.T, o *topic) {
		handler, outcomes := o.gated()
		c := o.consume(redeliver.Config{}, handler)
		for i, step := range []struct {
			reason     string
			harm, mend []any
		}{
			{"last possible ID", []any{"xsetid", dlq, "18446744073709551615-18446744073709551615"}, []any{"del", dlq}},
			{"WRONGTYPE", []any{"set", dlq, "text"}, []any{"del", dlq}},
		} {
			o.publish(step.reason)
			conformance.WaitForStats(t, c, running(1))
			o.do(step.harm...)
			outcomes <- redeliver.Reject(errBoom)
			conformance.WaitForHealth(t, c, redeliver.HealthDegraded, step.reason)
			if n := len(o.pending()); n != 1 {
				t.Errorf("%s: %d entries are pending", step.reason, n)
			}
			o.do(step.mend...)
			o.server.Provision(t, o.spec)
			conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return int(s.DeadLettered) == i+1 })
			if dead := o.stored(dlq); len(dead) != 1 || dead[0].ID != step.reason || o.left() > 0 {
				t.Errorf("%s: the dead letters are %+v", step.reason, dead)
			}
		}
	})
}

// The rejected entry would keep the stream from being trimmed, so memory would stay full.
func TestDeadLettersWhenMemoryIsFull(t *testing.T) {
	t.Parallel()
	each(t, func(t *testing.T, o *topic) {
		o.publish("a")
		o.do("config", "set", "maxmemory", 1)
		c := o.consume(redeliver.Config{}, always(redeliver.Reject(errBoom)))
		conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.DeadLettered == 1 })
		testkit.WaitFor(t, func() (bool, string) { return len(o.stored(work)) == 0, "the stream is not trimmed" })
		if dead := o.stored(dlq); len(dead) != 1 {
			t.Errorf("the dead letters are %+v", dead)
		}
	})
}

func TestHandleDeadDeletesWhatItAcks(t *testing.T) {
	t.Parallel()
	each(t, func(t *testing.T, o *topic) {
		o.publish("a", "b")
		o.reject(2)
		o.do("xadd", dlq, "*", topology.HeaderMessageID, "other", topology.HeaderFailedIn, "invoices")
		var failed atomic.Bool
		handler := func(_ context.Context, d *redeliver.DeadMessage) error {
			if d.OriginalQueue != work || d.Attempts != 1 || string(d.Body) != d.ID || !strings.Contains(d.LastError, "boom") {
				t.Errorf("the dead letter is %+v", d)
			}
			if !failed.Swap(true) {
				return errBoom
			}
			return nil
		}
		_, err := redis.HandleDead(t.Context(), o.config(topology.AccessConsumer), handler)
		wantBindError(t, err, redeliver.ErrPermission, dlq)
		c := o.run(redis.HandleDead(t.Context(), o.config(topology.AccessOperator), handler))
		conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.Acked == 2 })
		testkit.Must(t, c.Close())
		if left := o.stored(dlq); len(left) != 1 || left[0].ID != "other" {
			t.Errorf("left: %+v", left)
		}
	})
}

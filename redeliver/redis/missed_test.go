package redis_test

import (
	"fmt"
	"strings"
	"testing"

	goredis "github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/conformance"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// healthAfter adds entries with a MAXLEN, consumes those that are left, and returns the consumer's health.
func (o *topic) healthAfter(added, maxLen int) string {
	o.t.Helper()
	for range added {
		args := &goredis.XAddArgs{Stream: o.spec.Key(), MaxLen: int64(maxLen), Values: []string{"payload", "x"}}
		testkit.Must(o.t, o.admin.XAdd(o.t.Context(), args).Err())
	}

	c := o.consume(redeliver.Config{}, always(redeliver.Ack()))
	conformance.WaitForStats(o.t, c, func(s redeliver.Stats) bool { return s.Acked == uint64(min(added, maxLen)) })
	health := fmt.Sprint(c.Health())
	testkit.Must(o.t, c.Close())
	return health
}

func TestConsumerReportsUnreadEntriesThatWereTrimmed(t *testing.T) {
	t.Parallel()
	const loss = "at least 900 messages are lost"
	redistest.ForEachBuild(t, func(t *testing.T, opts redistest.Options) {
		t.Helper()
		if health := newTopic(t, opts, orders()).healthAfter(1000, 100); !strings.Contains(health, loss) {
			t.Errorf("before the group's first read: %s", health)
		}

		existing := orders()
		existing.ExistingStream = work
		if health := newTopic(t, opts, existing).healthAfter(1000, 100); strings.Contains(health, "lost") {
			t.Errorf("a new group of an existing stream: %s", health)
		}

		o := newTopic(t, opts, orders())
		for range 2 {
			if health := o.healthAfter(50, 100); strings.Contains(health, "lost") {
				t.Errorf("without a loss: %s", health)
			}
		}
		// An older server keeps the evidence, and status reports it.
		if health := o.healthAfter(1000, 100); opts.Build != "" && !strings.Contains(health, loss) {
			t.Errorf("after earlier reads: %s", health)
		}
	})
}

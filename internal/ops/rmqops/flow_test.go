package rmqops

import (
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// series has a minute of samples. It starts with the newest values, and repeats the last one.
func series(newest ...int64) rmqadmin.Series {
	s := make(rmqadmin.Series, windowSamples)
	for i := range s {
		s[i].Value = newest[min(i, len(newest)-1)]
	}
	return s
}

func TestReportFlow(t *testing.T) {
	t.Parallel()
	type history = rmqadmin.History
	none := series(0)
	for name, tc := range map[string]struct {
		work history
		held int64
		want string
	}{
		"idle":              {work: history{Messages: none, Ready: none, Delivered: series(500)}},
		"busy":              {work: history{Messages: series(900), Ready: series(800), Delivered: series(9, 0), Acked: 9}},
		"one waiting retry": {work: history{Messages: series(1), Ready: none, Delivered: series(4, 3, 2, 1)}},
		"new burst":         {work: history{Messages: none, Ready: none, Delivered: series(100, 0)}},
		"burst in progress": {work: history{Messages: series(90, 90, 90, 0), Ready: none, Delivered: series(90, 90, 90, 0)}},
		"new queue":         {work: history{Messages: series(90)[:4], Ready: series(9)[:4], Delivered: series(81)[:4]}},
		"no rates":          {work: history{Messages: series(900), Ready: series(800)}},
		"unacked":           {work: history{Messages: series(40), Ready: none, Delivered: series(40)}, want: "40 messages"},
		"hanging":           {work: history{Messages: series(40), Ready: series(39), Delivered: series(1)}, want: "or hang"},
		"requeued": {
			work: history{Messages: series(2), Ready: series(1), Delivered: series(150, 100, 50, 0)}, want: "50 deliveries",
		},
		"all held":           {work: history{Published: series(40, 0), Acked: 120}, held: 119, want: "hold queues"},
		"half held":          {work: history{Published: series(60, 0), Acked: 120}, held: 60},
		"delayed publishing": {work: history{Published: series(20, 0), Acked: 1020}, held: 1000},
	} {
		queues := []ops.Queue{{Role: topology.RoleWork, Consumers: new(1)}, {Role: topology.RoleHold}}
		reportFlow(queues, []history{tc.work, {Published: series(tc.held, 0)}})
		if got := strings.Join(queues[0].Stalls, "\n"); (got == "") != (tc.want == "") || !strings.Contains(got, tc.want) {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

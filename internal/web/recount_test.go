package web

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// deadLetters polls as a tab does, and returns the first topic's count and problems.
func (p *page) deadLetters() (int64, string) {
	p.overview()
	row := p.overview().Topics[0]
	return *row.Last.Dead, strings.Join(row.Problems, "; ")
}

// stale is a broker whose statistics stay at a count.
type stale struct {
	Source
	count *int64
}

func (s stale) Statuses(_ context.Context, manifests []topology.Manifest) ([]ops.Status, error) {
	queues := ops.QueuesOf(manifests[0])
	queues[len(queues)-1].Messages = new(*s.count)
	return []ops.Status{ops.NewStatus(manifests[0], queues)}, nil
}

func TestCountsFollowARecoveryOfAllTopics(t *testing.T) {
	t.Parallel()
	start := time.Now()
	queue := queueID{ops.Place{Scope: "shop"}, "dlq"}
	jobs := endedJobs{{ended: start}, {ended: start.Add(time.Minute), isWrite: true, topics: []topicCountView{
		{TopicCount: ops.TopicCount{Scope: "shop", Queue: "dlq", Moved: 3}},
		{TopicCount: ops.TopicCount{Scope: "shop", Queue: "dlq", Moved: 2}},
		{TopicCount: ops.TopicCount{Scope: "other", Queue: "dlq", Moved: 1}},
	}}}

	history := []sample{{At: start, Dead: new(int64(9))}, {At: start.Add(time.Second), Dead: new(int64(7))}}
	polledAt := func(at time.Time) *int64 { return countAt(history, topology.RoleDeadLetter, at) }
	if left := jobs.left(queue, start, polledAt); left == nil || *left != 4 {
		t.Errorf("%v messages are left, want 4", left)
	}
}

func TestCountsFollowThePagesOwnAction(t *testing.T) {
	for _, a := range []action{actionReplay, actionPurge} {
		t.Run(string(a), func(t *testing.T) {
			withPage(t, 1, Config{AllowWrites: true}, func(t *testing.T, p *page) {
				statistics := int64(3)
				p.server.poller.cfg.Source = stale{p.fake, &statistics}
				p.add("rejected", "a", "b", "c")

				preview := p.job(p.request(0, jobRequest{Action: a, Filters: ops.Filters{IDs: []string{"a", "b"}}}))
				time.Sleep(time.Second)
				p.post(preview, "confirm")
				if n, problems := p.deadLetters(); n != 1 || !strings.Contains(problems, "has 1 message:") ||
					strings.Contains(problems, "3") {
					t.Errorf("after the action, the count is %d: %s", n, problems)
				}

				p.add("rejected", "d")
				time.Sleep(time.Second)
				p.request(0, jobRequest{Action: actionSummary})
				if n, _ := p.deadLetters(); n != 2 {
					t.Errorf("after a scan of 2 messages, the count is %d", n)
				}

				statistics = 9
				time.Sleep(time.Minute)
				if n, _ := p.deadLetters(); n != 9 {
					t.Errorf("the count is %d a minute later, and the broker's is 9", n)
				}
			})
		})
	}
}

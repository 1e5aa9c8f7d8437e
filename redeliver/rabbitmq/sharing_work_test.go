package rabbitmq_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// slowJobs acks quick messages, and keeps a worker for each slow one until finish is closed. Nothing spends a retry.
func slowJobs(t *testing.T, finish <-chan struct{}) redeliver.HandlerFunc {
	t.Helper()
	return func(ctx context.Context, m *redeliver.Message) redeliver.Outcome {
		if m.RetryCount > 0 {
			t.Errorf("%s has the retry count %d", m.ID, m.RetryCount)
		}
		if strings.HasPrefix(m.ID, "slow") {
			select {
			case <-finish:
			case <-ctx.Done():
			}
		}
		return redeliver.Ack()
	}
}

func TestSlowJobsAreShared(t *testing.T) {
	t.Parallel()
	for _, quick := range []int{0, 1, 1000} {
		t.Run(fmt.Sprintf("after %d quick ones", quick), func(t *testing.T) {
			t.Parallel()
			w, finish := newWorld(t), make(chan struct{})
			replicas := []*live{w.consume(redeliver.Config{}, slowJobs(t, finish))}
			w.publish(ids(quick)...)
			replicas[0].await(redeliver.EventAcked, quick)
			if quick > 1 && !rmqtopology.AtLeast(w.broker.Version(), "4.3") {
				time.Sleep(5 * time.Second) // a requeue would count, so the window shrinks only while the queue is quiet
			}
			for i := range 3 * redeliver.DefaultWorkers {
				w.publish(fmt.Sprint("slow", i))
			}
			for range 2 {
				replicas = append(replicas, w.consume(redeliver.Config{}, slowJobs(t, finish)))
			}
			for _, l := range replicas {
				testkit.WaitFor(t, func() (bool, string) {
					return l.Stats().Running == redeliver.DefaultWorkers, fmt.Sprintf("%+v", l.Stats())
				})
			}
			close(finish)
			for _, l := range replicas {
				l.mustStop()
			}
			w.waitDepth("orders", 0)
		})
	}
}

func TestFailingKeyDoesNotBlockOthers(t *testing.T) {
	t.Parallel()
	t.Run("default", func(t *testing.T) { t.Parallel(); passFailingKey(t, sequencedPrefetch-1, 0) })
	t.Run("a raised prefetch", func(t *testing.T) { t.Parallel(); passFailingKey(t, 200, 512) })
}

func passFailingKey(t *testing.T, n, prefetch int) {
	t.Helper()
	w, failing := newWorld(t, sequenced), ids(n)
	w.publish(failing...)
	w.publish("other")
	key := func(m *redeliver.Message) string { return m.ID[:1] }
	l := w.consume(redeliver.Config{Prefetch: prefetch, Sequence: &redeliver.Sequence{Key: key}},
		func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
			if m.ID == failing[0] {
				return waitLong
			}
			return redeliver.Ack()
		})
	l.await(redeliver.EventAcked, 1)
	l.mustStop()
	if s := l.Stats(); s.Handled != 2 || l.of(redeliver.EventAcked)[0].Message.ID != "other" {
		t.Errorf("%+v", s)
	}
	w.waitDepth("orders", len(failing))
}

package publisher_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/publisher"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

// silent is a transport that confirms nothing until it is told to.
type silent struct {
	*script
	pending []func(error)
}

func (s *silent) Send(_ *redeliver.Message, _ topology.Destination, done func(error)) {
	s.pending = append(s.pending, done)
}

func TestASilentBrokerGetsBoundedBytes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, out := &silent{}, redeliver.Outgoing{Body: make([]byte, 100_000)}
		m := topology.ManifestOf(redelivertest.Manifest(t, redelivertest.Topic{}))
		p := publisher.New(m, redeliver.PublisherConfig{}, s, time.Now)
		publish := func(timeout time.Duration, want error, isSent bool) {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			if err := p.Publish(ctx, out); !errors.Is(err, want) || errors.Is(err, redeliver.ErrUnconfirmed) != isSent {
				t.Fatalf("with %d pending: got %v, want %v", len(s.pending), err, want)
			}
		}
		const fitting = 164
		for i := range 2400 {
			publish(time.Second, context.DeadlineExceeded, i < fitting)
		}
		publish(time.Hour, redeliver.ErrUnreachable, false)
		s.pending[0](nil)
		publish(time.Second, context.DeadlineExceeded, true)
	})
}

func TestMessagesBeyondTheBoundArePublished(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, s := setup(t, redelivertest.Topic{}, redeliver.PublisherConfig{RetryTimeout: -1}, confirm)
		body := make([]byte, 17<<20)
		msgs := []redeliver.Outgoing{{Body: body[:9<<20]}, {Body: body, OrderingKey: "refused"}, {Body: body}, {}}
		if failed := failures(t, p.Publish(t.Context(), msgs...)); len(failed) != 1 || len(s.sent) != 3 {
			t.Errorf("%d were sent, and these failed: %v", len(s.sent), failed)
		}
	})
}

func TestALargeCallCopiesLittleInAnOutage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, s := setup(t, redelivertest.Topic{}, redeliver.PublisherConfig{}, func(string, int) error { return errLost })
		msgs := slices.Repeat([]redeliver.Outgoing{{Body: make([]byte, 1<<20)}}, 200)
		if failed := failures(t, p.Publish(t.Context(), msgs...)); len(failed) != len(msgs) || len(s.attempts) > 48 {
			t.Errorf("%d failed, and %d were copied", len(failed), len(s.attempts))
		}
	})
}

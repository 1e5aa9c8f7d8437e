package kafkatransfer

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/cursor"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
)

func TestSecondRunIsRefused(t *testing.T) {
	t.Parallel()
	f := newFixture(t, kafkatest.Shared(t))
	f.store(f.letters(0, 0, 3)...)
	second := sync.OnceFunc(func() { // it waits for longer than a session lasts
		f.refused(transfer.Target{}, Selection{Discard: true}, "another run")
		f.expect(replay, Selection{DryRun: true}, "3 found, 3 moved, 3 left")
	})
	f.expect(replay, Selection{Filter: func(*kgo.Record) bool { second(); return true }}, "3 found, 3 moved, 0 left")
	f.equal("copied", f.copied(), span(0, 3))
}

// cutConn fails its writes while cut is set.
type cutConn struct {
	net.Conn
	cut *atomic.Bool
}

func (c cutConn) Write(b []byte) (int, error) {
	if c.cut.Load() {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(b)
}

// To the broker, a run that is cut off looks like one that was killed.
func TestSilentRunLosesItsLock(t *testing.T) {
	t.Parallel()
	f := newFixture(t, kafkatest.Shared(t))
	f.store(f.letters(0, 0, 3)...)
	var cut atomic.Bool
	silent, _ := f.cluster.Admin(t, kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		return cutConn{conn, &cut}, err
	}))
	second := sync.OnceFunc(func() {
		cut.Store(true)
		defer cut.Store(false)
		began := time.Now()
		f.await("the lock to expire", func() bool { _, err := f.run(replay, Selection{}); return err == nil })
		t.Logf("the second run ended after %s", time.Since(began))
	})
	r, err := Open(silent, f.m, f.m.DeadLetter.ManifestQueue).Run(t.Context(), replay,
		Selection{Filter: func(*kgo.Record) bool { second(); return true }})
	if !errors.Is(err, cursor.ErrLost) || r.Moved+r.Doubtful > 0 {
		t.Errorf("got %v, error %v", r, err)
	}
	f.equal("copied", f.copied(), span(0, 3))
	f.equal("waiting", f.waiting(), nil)
}

func TestConsumerWaitsForARun(t *testing.T) {
	t.Parallel()
	protocols(t, func(f *fixture, opts ...kgo.Opt) {
		f.store(f.letters(0, 0, 3)...)
		ctx, cancel := context.WithTimeout(f.Context(), time.Minute)
		defer cancel()
		var member *kgo.Client
		start := sync.OnceFunc(func() {
			member, _ = f.cluster.Admin(f.T, append(opts, kgo.ConsumerGroup(f.dlq.Group), kgo.ConsumeTopics(f.dlq.Topic))...)
			if err := member.PollFetches(ctx).Err(); !errors.As(err, new(*kgo.ErrGroupSession)) {
				f.Errorf("the consumer was not refused: %v", err)
			}
		})
		f.expect(replay, Selection{Limit: 2, Filter: func(*kgo.Record) bool { start(); return true }},
			"3 found, 2 moved, 1 left")
		var records []*kgo.Record
		for len(records) == 0 && ctx.Err() == nil {
			records = member.PollFetches(ctx).Records()
		}
		if len(records) != 1 || number(records[0]) != 2 {
			f.Errorf("the consumer got %v", records)
		}
	})
}

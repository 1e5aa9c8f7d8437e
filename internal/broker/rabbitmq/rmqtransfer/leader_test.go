package rmqtransfer

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"maps"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tcpproxy"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// endElectionAfterFirstCount makes the first queue.declare-ok count nothing, as it does without a leader. It calls
// onGet before it passes on a basic.get-ok.
func (y *yard) endElectionAfterFirstCount(onGet func(client net.Conn)) {
	var once sync.Once
	y.watchFrames(func(client net.Conn, payload []byte) {
		if isDeclareOK(payload) {
			once.Do(func() { clear(payload[len(payload)-9 : len(payload)-1]) })
		} else if bytes.HasPrefix(payload, []byte{0, 60, 0, 71}) {
			onGet(client)
		}
	})
}

func isDeclareOK(payload []byte) bool { return bytes.HasPrefix(payload, []byte{0, 50, 0, 11}) }

// watchFrames shows each frame from the broker to see, which may change it, before the run receives it. The payload
// includes the frame's end marker.
func (y *yard) watchFrames(see func(client net.Conn, payload []byte)) {
	y.url = tcpproxy.New(y.t, y.b.Address(), func(client, server net.Conn) {
		go func() { _, _ = io.Copy(server, client); _ = server.Close() }()
		for prefix := make([]byte, 7); ; {
			if _, err := io.ReadFull(server, prefix); err != nil {
				return
			}
			rest := make([]byte, binary.BigEndian.Uint32(prefix[3:])+1)
			_, _ = io.ReadFull(server, rest)
			see(client, rest)
			_, _ = (&net.Buffers{prefix, rest}).WriteTo(client)
		}
	}).Rewrite(y.url)
}

// wear stores a message in "from" that the next requeue drops.
func (y *yard) wear() {
	y.exhaust(amqp091.Publishing{MessageId: "worn"})
	if ch := rmqtest.Channel(y.t, y.b, y.vhost); !rmqtest.HasVersion(y.b, "4.0") { // its count starts again
		for range 4 {
			d, _, err := ch.Get("from", false)
			testkit.Must(y.t, err)
			testkit.Must(y.t, d.Reject(true))
			rmqtest.WaitDepth(y.t, y.b, y.vhost, "from", 1)
		}
	}
}

func TestAScanAtTheEndOfAnElectionLosesNothing(t *testing.T) {
	t.Parallel()
	uncopyable := maps.Clone(limitOf4)
	uncopyable[rmqtopology.ArgMaxLengthBytes] = int64(1 << 20)
	unlimited := topology.Arguments{rmqtopology.ArgDeliveryLimit: int64(1 << 30)}
	failing := func(context.Context) (Management, error) { return nil, io.EOF }
	for name, c := range map[string]struct {
		live, manifest topology.Arguments
		management     func(context.Context) (Management, error)
		isInterrupted  bool
		noTestRead     bool
		isUnread       bool // its connection breaks if it is read
		wantScanned    int
		wantErr        error
	}{
		"low limit":    {live: limitOf4, manifest: limitOf4, isUnread: true, wantScanned: 1},
		"no API":       {live: limitOf4, manifest: limitOf4, management: failing, isUnread: true, wantErr: ErrUnchecked},
		"no safe read": {live: uncopyable, manifest: uncopyable, isUnread: true, wantErr: rmqtopology.ErrMayLose},
		"unseen limit": {live: limitOf4, manifest: unlimited, management: failing, wantErr: ErrUnchecked},
		"the library":  {live: limitOf4, manifest: unlimited, wantScanned: 1},
		"no test read": {
			live: limitOf4, manifest: unlimited, management: failing, noTestRead: true, isUnread: true, wantErr: ErrUnchecked,
		},
		"interrupted": {
			live: limitOf4, manifest: unlimited, management: failing, isInterrupted: true, wantErr: context.Canceled,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			y := newYard(t, rmqtest.Shared(t))
			y.declare("from", amqp091.Table(c.live))
			ctx, interrupt := context.WithCancel(t.Context())
			defer interrupt()
			scan := func() (transfer.Report, error) {
				q := y.open("from", c.manifest, nil)
				q.cfg.Management, q.cfg.NoTestRead = c.management, c.noTestRead
				return q.Run(ctx, transfer.Target{}, Selection{DryRun: true})
			}
			if r, err := scan(); err != nil || len(r.Warnings) > 0 != c.isUnread {
				t.Errorf("an empty queue: %+v, %v", r, err)
			}
			y.wear()
			y.endElectionAfterFirstCount(func(client net.Conn) {
				if c.isUnread {
					_ = client.Close()
				} else if c.isInterrupted {
					interrupt()
					time.Sleep(10 * time.Millisecond) // the message is in transit
				}
			})
			if r, err := scan(); !errors.Is(err, c.wantErr) || r.Moved != c.wantScanned {
				t.Errorf("%+v, %v", r, err)
			}
			same(t, "messages", y.ids("from", 1), []string{"worn"})
		})
	}
}

func TestATestReadLeavesANewMessageInPlace(t *testing.T) {
	t.Parallel()
	y := newYard(t, rmqtest.Shared(t))
	unlimited := maps.Clone(limitOf4)
	unlimited[rmqtopology.ArgDeliveryLimit] = int64(1 << 30)
	y.declare("from", amqp091.Table(unlimited))
	ids := y.fill("from", 3)
	y.endElectionAfterFirstCount(func(net.Conn) {})
	if r, err := y.open("from", unlimited, nil).Run(t.Context(), transfer.Target{}, Selection{DryRun: true}); err != nil {
		t.Errorf("%+v, %v", r, err)
	}
	same(t, "messages", y.ids("from", 3), ids)
}

// slowAPI is a management API that connects, but does not show a queue's settings in time.
type slowAPI struct{ laggingStatistics }

func (*slowAPI) Unacked(context.Context, string, string, bool) *int64 { return nil }

func (*slowAPI) IsMigrating(context.Context, string, string) (bool, error) { return false, nil }

func (*slowAPI) Deliveries(ctx context.Context, _ string, _ topology.ManifestQueue) (rmqtopology.Deliveries, error) {
	if _, hasDeadline := ctx.Deadline(); hasDeadline {
		<-ctx.Done()
	}
	return rmqtopology.Deliveries{}, context.DeadlineExceeded
}

func TestASlowAPIAtTheEndOfAnElectionLosesNothing(t *testing.T) {
	t.Parallel()
	testtier.Slow(t)
	y := newYard(t, rmqtest.Shared(t))
	y.declare("from", amqp091.Table(limitOf4))
	scan := func() (transfer.Report, error) {
		q := y.open("from", topology.Arguments{rmqtopology.ArgDeliveryLimit: int64(1 << 30)}, nil)
		q.cfg.Management = func(context.Context) (Management, error) { return &slowAPI{}, nil }
		return q.Run(t.Context(), transfer.Target{}, Selection{DryRun: true})
	}
	if r, err := scan(); err != nil || len(r.Warnings) > 0 {
		t.Errorf("an empty queue: %+v, %v", r, err)
	}
	y.wear()
	y.endElectionAfterFirstCount(func(client net.Conn) { _ = client.Close() })
	if r, err := scan(); !errors.Is(err, ErrUnchecked) {
		t.Errorf("%+v, %v", r, err)
	}
	same(t, "messages", y.ids("from", 1), []string{"worn"})
}

func TestAPurgeAtTheEndOfAnElectionCountsWhatItDeletes(t *testing.T) {
	t.Parallel()
	y := newYard(t, rmqtest.Shared(t))
	y.declare("from", amqp091.Table(limitOf4))
	y.fill("from", 7)
	y.endElectionAfterFirstCount(func(net.Conn) {})
	for _, want := range []int{7, 0} {
		if r, err := y.open("from", limitOf4, nil).Purge(t.Context()); err != nil || r.Found != want || r.Moved != want {
			t.Errorf("want %d found and deleted: %+v, %v", want, r, err)
		}
	}
}

// laggingStatistics is a management API that shows an empty queue from the given call on.
type laggingStatistics struct {
	Management
	emptyAt int
}

func (l *laggingStatistics) IsEmpty(context.Context, string, string) bool {
	l.emptyAt--
	return l.emptyAt <= 0
}

func TestAnUnreadableQueueIsEmptyOnlyIfTheStatisticsAgree(t *testing.T) {
	t.Parallel()
	testtier.Slow(t)
	y := newYard(t, rmqtest.Shared(t))
	y.declare("from", amqp091.Table(limitOf4))
	for emptyAt, want := range map[int]error{1: nil, 3: nil, 1000: errNoAnswer} {
		s, err := openSource(t.Context(), y.options("from", ""))
		testkit.Must(t, err)
		err = confirmThroughAPI(t.Context(), s, vhostInfo{api: &laggingStatistics{emptyAt: emptyAt}})
		if !errors.Is(err, want) {
			t.Errorf("empty at call %d: %v", emptyAt, err)
		}
		s.close(t.Context())
	}
}

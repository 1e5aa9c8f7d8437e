package rmqtransfer

import (
	"bytes"
	"encoding/binary"
	"io"
	"maps"
	"net"
	"sync"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tcpproxy"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// endElectionAfterFirstCount makes the first queue.declare-ok count nothing, as it does without a leader.
func (y *yard) endElectionAfterFirstCount() {
	var once sync.Once
	y.url = tcpproxy.New(y.t, y.b.Address(), func(client, server net.Conn) {
		go func() { _, _ = io.Copy(server, client); _ = server.Close() }()
		for prefix := make([]byte, 7); ; {
			if _, err := io.ReadFull(server, prefix); err != nil {
				return
			}
			rest := make([]byte, binary.BigEndian.Uint32(prefix[3:])+1)
			_, _ = io.ReadFull(server, rest)
			if bytes.HasPrefix(rest, []byte{0, 50, 0, 11}) {
				once.Do(func() { clear(rest[len(rest)-9 : len(rest)-1]) })
			}
			_, _ = (&net.Buffers{prefix, rest}).WriteTo(client)
		}
	}).Rewrite(y.url)
}

func TestAScanAtTheEndOfAnElectionLosesNothing(t *testing.T) {
	t.Parallel()
	uncopyable := maps.Clone(limitOf4)
	uncopyable[rmqtopology.ArgMaxLengthBytes] = int64(1 << 20)
	for wantScanned, args := range []topology.Arguments{uncopyable, limitOf4} {
		y := newYard(t, rmqtest.Shared(t))
		y.declare("from", amqp091.Table(args))
		scan := func(want int) {
			r, err := y.open("from", args, nil).Run(t.Context(), transfer.Target{}, Selection{DryRun: true})
			if err != nil || r.Moved != want || want == 0 && len(r.Warnings) > 0 {
				t.Errorf("want %d scanned: %+v, %v", want, r, err)
			}
		}
		scan(0)
		y.exhaust(amqp091.Publishing{MessageId: "worn"})
		if ch := rmqtest.Channel(t, y.b, y.vhost); !rmqtest.HasVersion(y.b, "4.0") { // its count starts again
			for range 4 {
				d, _, err := ch.Get("from", false)
				testkit.Must(t, err)
				testkit.Must(t, d.Reject(true))
				rmqtest.WaitDepth(t, y.b, y.vhost, "from", 1)
			}
		}
		y.endElectionAfterFirstCount()
		scan(wantScanned)
		same(t, "messages", y.ids("from", 1), []string{"worn"})
	}
}

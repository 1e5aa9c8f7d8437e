package web

import (
	"context"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// peeked is a topic whose peeks all have one result.
type peeked struct {
	ops.Topic
	result ops.PeekResult
}

func (t peeked) Peek(context.Context, topology.Role, ops.PeekOptions) (ops.PeekResult, error) {
	return t.result, nil
}

func TestScanWithoutAMatchMindsOtherReaders(t *testing.T) {
	withPage(t, 1, Config{}, func(t *testing.T, p *page) {
		p.overview()
		snap := p.server.poller.current().Value
		queues := snap.topics[0].status.Queues
		dlq, err := snap.target(p.manifests[0], jobRequest{Role: topology.RoleDeadLetter})
		if err != nil {
			t.Fatal(err)
		}

		for _, tt := range []struct {
			name          string
			peek          ops.PeekResult
			polledUnacked int64
			isIncomplete  bool
		}{
			{"no reader", ops.PeekResult{}, 0, false},
			{"a consumer that the statistics lack", ops.PeekResult{Consumers: 1, Unacked: new(int64)}, 0, true},
			{"a reader that is no consumer", ops.PeekResult{}, 1, true},
			{"a reader that has left", ops.PeekResult{Unacked: new(int64)}, 1, false},
		} {
			queues[len(queues)-1].Unacked = &tt.polledUnacked
			for _, scan := range []jobFunc{
				p.server.summarize(dlq, nil, nil), p.server.listMessages(dlq, nil, ops.KeyCounts{}),
			} {
				r, err := scan(t.Context(), peeked{result: tt.peek}, func(transfer.Report) {})
				if err != nil || r.IsIncomplete != tt.isIncomplete {
					t.Errorf("with %s, incomplete is %t: %v", tt.name, r.IsIncomplete, err)
				}
			}
		}
	})
}

package natsops

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natstransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer/jsonl"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func (t *topic) Importer(ctx context.Context, role topology.Role, to ops.ImportTarget) (ops.Importer, error) {
	queue, err := ops.FailedQueue(t.m, role)
	if err != nil {
		return nil, err
	}
	target := natstransfer.TargetOf(t.m, to.Target(queue.Name))
	route, err := natstransfer.OpenRoute(ctx, t.conn, target, natstransfer.Load{})
	if err != nil {
		return nil, err
	}
	largestSize := 0 // the size of the largest body with its headers
	return ops.Destination[*nats.Msg]{
		Name: route.Stream, ID: exportedID,
		Convert: func(r *jsonl.Record) (*nats.Msg, string, error) {
			m, err := importRecord(r)
			if err == nil {
				err = to.CheckOrigin(t.m, messageOf(t.m, m).OriginalQueue)
			}
			if err != nil {
				return nil, "", err
			}
			// The message gets a random id: with the exported id, the stream could confirm and drop it as a duplicate.
			msg, err := route.Copy(m, "redeliver-import:"+rand.Text())
			if err == nil {
				largestSize = max(largestSize, msg.Size())
			}
			return msg, strings.Join(route.Warnings(), " "), err
		},
		Guard: func(ctx context.Context, n int) error {
			load := natstransfer.Load{Messages: uint64(max(0, n)), Bytes: uint64(max(0, n*largestSize))}
			_, err := natstransfer.OpenRoute(ctx, t.conn, target, load)
			return err
		},
		Publish: func(_ context.Context, copies []*nats.Msg) (results []error) {
			for batch := range slices.Chunk(copies, natstransfer.Window) {
				results = append(results, route.Publish(batch)...)
				if errors.Join(results...) != nil {
					break
				}
			}
			return results
		},
		Losses: func(context.Context, int) (int, []string) { return route.Losses() },
	}, nil
}

func exportedID(r *jsonl.Record) string {
	m, _ := importRecord(r) // Convert has validated r
	m.Stream = r.Properties[propertyStream]
	m.Sequence, _ = strconv.ParseUint(r.Properties[propertySequence], 10, 64) // the sequence is optional
	return m.ID()
}

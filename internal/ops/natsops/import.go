package natsops

import (
	"cmp"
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

// importer publishes records to a stream.
type importer struct {
	*topic
	to    ops.ImportTarget
	route *natstransfer.Route
	// largestSize is the size of the largest body with its headers.
	largestSize int
}

func (t *topic) Importer(ctx context.Context, role topology.Role, to ops.ImportTarget) (ops.Importer, error) {
	queue, err := ops.FailedQueue(t.m, role)
	if err != nil {
		return nil, err
	}
	name := to.Queue
	if !to.Replay {
		name = cmp.Or(name, queue.Name)
	}
	route, err := natstransfer.OpenRoute(ctx, t.conn, natstransfer.TargetOf(t.m, to.Target(name)), natstransfer.Load{})
	if err != nil {
		return nil, err
	}
	return &importer{topic: t, to: to, route: route}, nil
}

func (i *importer) Target() string { return i.route.Stream }

func (i *importer) Close(context.Context) {}

// copyOf returns the message to publish for a record. The message gets a random id: with the exported id, the stream
// could confirm and drop it as a duplicate.
func (i *importer) copyOf(r *jsonl.Record) (*nats.Msg, error) {
	m, err := importRecord(r)
	if err == nil {
		err = i.to.CheckOrigin(i.m, messageOf(i.m, m).OriginalQueue)
	}
	if err != nil {
		return nil, err
	}
	return i.route.Copy(m, "redeliver-import:"+rand.Text())
}

func (i *importer) Check(r *jsonl.Record) (note string, err error) {
	msg, err := i.copyOf(r)
	if err != nil {
		return "", err
	}
	i.largestSize = max(i.largestSize, msg.Size())
	return strings.Join(i.route.Warnings(), " "), nil
}

func (i *importer) Losses(context.Context, int) (lost int, notes []string) { return i.route.Losses() }

func (i *importer) Guard(ctx context.Context, n int) error {
	load := natstransfer.Load{Messages: uint64(max(0, n)), Bytes: uint64(max(0, n*i.largestSize))}
	_, err := natstransfer.OpenRoute(ctx, i.conn, i.route.Target, load)
	return err
}

func (i *importer) Publish(_ context.Context, records []*jsonl.Record) (results []error) {
	for batch := range slices.Chunk(records, natstransfer.Window) {
		copies := make([]*nats.Msg, len(batch))
		for n, r := range batch {
			var err error
			if copies[n], err = i.copyOf(r); err != nil {
				return append(results, err)
			}
		}
		results = append(results, i.route.Publish(copies)...)
		if errors.Join(results...) != nil {
			break
		}
	}
	return results
}

func (i *importer) ID(r *jsonl.Record) string {
	m, _ := importRecord(r) // Check has validated r
	m.Stream = r.Properties[propertyStream]
	m.Sequence, _ = strconv.ParseUint(r.Properties[propertySequence], 10, 64) // the sequence is optional
	return m.ID()
}

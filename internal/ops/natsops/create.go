package natsops

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// Addresses implements [ops.Creator].
func (b *Broker) Addresses(context.Context, topology.Manifest) ([]string, error) {
	cfg, err := b.Config("")
	if err != nil {
		return nil, err
	}
	hosts, err := natsapi.Hosts(cfg.URL)
	return strings.Split(hosts, ", "), err
}

// CreateMissing implements [ops.Creator].
func (b *Broker) CreateMissing(
	ctx context.Context, manifests []topology.Manifest, report func(ops.CreatedObject),
) error {
	var queues []topology.JetStreamQueue
	for _, m := range manifests {
		for _, role := range []topology.Role{topology.RoleDeadLetter, topology.RoleParked} {
			if target := natstopology.QueueOf(m, role); target != nil {
				q := natstopology.FailureQueue{Name: target.Stream}.Queue()
				q.Domain = natstopology.DomainOf(m)
				queues = append(queues, q)
			}
		}
		queues = append(queues, *m.WorkQueue.JetStream)
	}
	for _, q := range ops.SortGuessedLast(queues, func(q topology.JetStreamQueue) bool { return q.Existing }) {
		// Existing marks a stream that Terraform does not manage. Its manifest has no settings for it, so guess them.
		if q.Existing {
			q.StreamSettings = natstopology.StandInStream(q.Stream, manifests)
		}
		conn, err := b.connect(ctx, natstopology.DiscoveryInbox, q.Domain, natsapi.ProbeAccount)
		if err == nil {
			err = createQueue(ctx, conn, q, report)
		}
		switch {
		case errors.Is(err, nats.ErrNoResponders) && conn.Domain != "":
			return fmt.Errorf("the NATS server lacks the JetStream domain %q, which consumers and publishers use: "+
				"put `jetstream { domain: %[1]q }` into its configuration file", conn.Domain)
		case err != nil:
			return err
		}
	}
	return nil
}

func createQueue(
	ctx context.Context, conn *natsapi.Conn, q topology.JetStreamQueue, report func(ops.CreatedObject),
) error {
	_, err := conn.Consumer(ctx, q.Stream, q.Consumer)
	if !natsapi.IsMissing(err) {
		return err
	}
	live, err := conn.Stream(ctx, q.Stream)
	stream := ops.CreatedObject{Kind: natsadmin.Stream, Name: q.Stream}
	consumer := ops.CreatedObject{Kind: natsadmin.Consumer, Name: q.Stream + "/" + q.Consumer}
	switch {
	case err == nil:
		for _, subject := range q.Subjects {
			if !natstopology.OverlapsAny(natstopology.ListOf(live.Settings(), natstopology.Subjects), subject) {
				consumer.Note = "the stream lacks subject " + subject + "; start empty, and pass all manifests at once"
			}
		}
	case !natsapi.IsMissing(err):
		return err
	case q.Existing:
		stream.Note = "guessed subjects: " + q.StreamSettings[natstopology.Subjects]
	case natsadmin.IsSingleServer(conn):
		q.StreamSettings = maps.Clone(q.StreamSettings)
		q.StreamSettings[natstopology.Replicas] = "1"
	}
	// From here on, Existing says whether the server has the stream. If it does, Write creates only the consumer.
	q.Existing = err == nil
	if _, err := natsadmin.Write(ctx, conn, natsadmin.Change{To: &q}); err != nil {
		return err
	}
	if !q.Existing {
		report(stream)
	}
	report(consumer)
	return nil
}

// IsStarting implements [ops.Creator].
func (*Broker) IsStarting(err error) bool { return natsapi.IsStarting(err) }

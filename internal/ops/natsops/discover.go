package natsops

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology/natsdiscover"
)

// maxConcurrentReads is how many streams are read at a time.
const maxConcurrentReads = 16

// Account holds the streams and consumers of a NATS account that the user may read.
type Account struct {
	natsdiscover.Account
	// Unreadable has the streams whose consumers cannot be listed.
	Unreadable []ops.UnreadableStream
	// Location describes the server for display.
	Location string
	// Domain is the JetStream domain that was read, or "".
	Domain string
}

// Read reads the streams and their durable consumers. It leaves out key-value and object stores.
func (b *Broker) Read(ctx context.Context) (Account, error) {
	conn, err := b.connect(ctx, natstopology.DiscoveryInbox, "", natsapi.ProbeAccount)
	if err != nil {
		return Account{}, err
	}
	live, err := conn.Streams(ctx)
	if err != nil {
		return Account{}, fmt.Errorf("listing the streams: %w", err)
	}
	live = slices.DeleteFunc(live, func(s natsapi.Stream) bool {
		return !strings.HasPrefix(s.Name(), b.access.Prefix) || natstopology.IsStore(s.Settings())
	})
	slices.SortFunc(live, func(a, b natsapi.Stream) int { return cmp.Compare(a.Name(), b.Name()) })
	streams, errs := make([]natsdiscover.Stream, len(live)), make([]error, len(live))
	var group errgroup.Group
	group.SetLimit(maxConcurrentReads)
	for i := range streams {
		group.Go(func() error {
			streams[i], errs[i] = readStream(ctx, conn, live[i])
			if natsapi.IsDenied(errs[i]) || natsapi.IsMissing(errs[i]) {
				return nil
			}
			return errs[i]
		})
	}
	if err := group.Wait(); err != nil {
		return Account{}, err
	}
	a := Account{Location: "the NATS account at " + conn.ConnectedAddr(), Domain: conn.Domain}
	for i, s := range streams {
		switch {
		case errs[i] == nil:
			a.Account = append(a.Account, s)
		case natsapi.IsDenied(errs[i]):
			a.Unreadable = append(a.Unreadable, ops.UnreadableStream{Stream: s.Name, Reason: errs[i].Error()})
		}
	}
	return a, nil
}

func readStream(ctx context.Context, conn *natsapi.Conn, live natsapi.Stream) (natsdiscover.Stream, error) {
	s := natsdiscover.Stream{
		Name: live.Name(), Settings: live.Settings(), AllConsumers: live.State.Consumers, IsInCluster: live.IsInCluster(),
		Config: live.Config, Messages: live.State.Msgs, Bytes: live.State.Bytes,
	}
	if s.AllConsumers == 0 {
		return s, nil
	}
	consumers, err := conn.Consumers(ctx, s.Name)
	slices.SortFunc(consumers, func(a, b natsapi.Consumer) int { return cmp.Compare(a.Name, b.Name) })
	for _, c := range consumers {
		if !natstopology.IsDurable(c.Config) {
			s.Ephemeral = append(s.Ephemeral, c.Name)
			continue
		}
		pastMaxDeliver, err := conn.CountStranded(ctx, live, c)
		if err != nil && !natsapi.IsDenied(err) && !natsapi.IsMissing(err) {
			return s, err
		}
		s.Consumers = append(s.Consumers, natsdiscover.Consumer{
			Name: c.Name, Settings: c.OwnSettings(live), Expires: c.Settings()[natstopology.InactiveTimeout],
			Stranded: pastMaxDeliver, Config: c.Config, IsPaused: c.Paused,
		})
	}
	return s, err
}

// Discover reads the topics of the account.
func (b *Broker) Discover(ctx context.Context, _ string) (ops.Discovered, error) {
	a, err := b.Read(ctx)
	return ops.Discovered{Manifests: a.Manifests(), Unreadable: a.Unreadable, Location: a.Location}, err
}

// AuditScope audits the streams that discovery covers.
func (b *Broker) AuditScope(ctx context.Context, _ string) (ops.Audit, error) {
	a, err := b.Read(ctx)
	return ops.NewAudit(len(a.Account), a.Audit(), a.Notes(), ops.UnreadableNotes(a.Unreadable)), err
}

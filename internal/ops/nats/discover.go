package nats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/redeliver/terraform-provider-redeliver/internal/nats/api"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	natstopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/nats"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/nats/discover"
)

// readers is how many streams are read at a time.
const readers = 16

// Account is what the user can see of an account.
type Account struct {
	discover.Account
	// Unread has the streams whose consumers cannot be listed.
	Unread []ops.Unread
	// Where is the server in words.
	Where string
}

// Read reads the streams and their durable consumers. It leaves out key-value and object stores.
func (b *Broker) Read(ctx context.Context) (Account, error) {
	conn, err := b.connect(ctx, natstopology.DiscoveryInbox)
	if err != nil {
		return Account{}, err
	}
	live, err := conn.Streams(ctx)
	if err != nil {
		return Account{}, fmt.Errorf("listing the streams: %w", err)
	}
	var streams []discover.Stream
	for _, s := range live {
		if name := s.Name(); strings.HasPrefix(name, b.access.Prefix) && !natstopology.IsStore(s.Settings()) {
			streams = append(streams, discover.Stream{Name: name, Settings: s.Settings(), AllConsumers: s.State.Consumers})
		}
	}
	slices.SortFunc(streams, func(a, b discover.Stream) int { return cmp.Compare(a.Name, b.Name) })
	errs := make([]error, len(streams))
	var group errgroup.Group
	group.SetLimit(readers)
	for i := range streams {
		group.Go(func() error {
			if errs[i] = readConsumers(ctx, conn, &streams[i]); denied(errs[i]) || api.IsMissing(errs[i]) {
				return nil
			}
			return errs[i]
		})
	}
	if err := group.Wait(); err != nil {
		return Account{}, err
	}
	a := Account{Where: "the NATS account at " + conn.ConnectedAddr()}
	for i, s := range streams {
		switch {
		case errs[i] == nil:
			a.Account = append(a.Account, s)
		case denied(errs[i]):
			a.Unread = append(a.Unread, ops.Unread{Stream: s.Name, Reason: errs[i].Error()})
		}
	}
	return a, nil
}

func readConsumers(ctx context.Context, conn *api.Conn, s *discover.Stream) error {
	if s.AllConsumers == 0 {
		return nil
	}
	consumers, err := conn.Consumers(ctx, s.Name)
	for _, c := range consumers {
		if natstopology.IsDurable(c.Config) {
			s.Consumers = append(s.Consumers, discover.Consumer{Name: c.Name, Settings: c.Settings()})
		}
	}
	slices.SortFunc(s.Consumers, func(a, b discover.Consumer) int { return cmp.Compare(a.Name, b.Name) })
	return err
}

func denied(err error) bool {
	_, ok := errors.AsType[*api.PermissionError](err)
	return ok
}

// Discover reads the topics of the account.
func (b *Broker) Discover(ctx context.Context, _ string) (ops.Discovered, error) {
	a, err := b.Read(ctx)
	return ops.Discovered{Manifests: a.Manifests(), Notes: ops.UnreadNotes(a.Unread), Where: a.Where}, err
}

// AuditScope audits the streams that discovery covers.
func (b *Broker) AuditScope(ctx context.Context, _ string) (ops.Audit, error) {
	a, err := b.Read(ctx)
	return ops.NewAudit(len(a.Account), a.Audit(), nil, ops.UnreadNotes(a.Unread)), err
}

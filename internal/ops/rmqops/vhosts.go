package rmqops

import (
	"context"
	"errors"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
)

// VHosts lists the vhosts that the user may see. It is an error if there is none.
func (b *Broker) VHosts(ctx context.Context) ([]string, error) {
	client, err := b.Admin(ctx)
	if err != nil {
		return nil, err
	}
	names, err := client.VHosts(ctx)
	if err == nil && len(names) == 0 {
		err = errors.New("the user has access to no vhost: grant it any permission in the vhosts to check")
	}
	return names, err
}

// DiscoverAll reads the topics of all vhosts that the user may see. Its notes name the vhosts that cannot be read.
func (b *Broker) DiscoverAll(ctx context.Context) (ops.Discovered, error) {
	names, err := b.VHosts(ctx)
	if err != nil {
		return ops.Discovered{}, err
	}
	all := ops.Discovered{Location: ops.FormatCount(len(names)) + plural.Of(len(names), " vhost", " vhosts")}
	for _, name := range names {
		switch found, err := b.Discover(ctx, name); {
		case err == nil:
			all.Manifests, all.Notes = append(all.Manifests, found.Manifests...), append(all.Notes, found.Notes...)
		case ctx.Err() != nil:
			return ops.Discovered{}, err
		default:
			all.Notes = append(all.Notes, err.Error())
		}
	}
	return all, nil
}

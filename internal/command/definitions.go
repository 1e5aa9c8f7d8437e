package command

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/definitions"
)

// readDefinitions reads one vhost of a RabbitMQ definitions file, or all vhosts if vhost is "". A file that names no
// vhost is assumed to describe the requested vhost.
func (a *app) readDefinitions(ctx context.Context, name, vhost string) ([]definitions.Snapshot, error) {
	vhosts, err := readInput(ctx, a.std.In, name, definitions.Read)
	if err != nil {
		return nil, fmt.Errorf("cannot read %s: %w", sanitize(fileName(name)), err)
	}
	vhosts[0].VHost = cmp.Or(vhosts[0].VHost, vhost)
	vhosts = slices.DeleteFunc(vhosts, func(s definitions.Snapshot) bool { return vhost != "" && s.VHost != vhost })
	if len(vhosts) == 0 {
		return nil, fmt.Errorf("%s has no vhost %q: check the name, or leave --vhost out to read all vhosts",
			sanitize(fileName(name)), vhost)
	}
	return vhosts, nil
}

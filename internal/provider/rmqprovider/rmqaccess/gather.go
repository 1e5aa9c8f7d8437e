package rmqaccess

import (
	"context"
	"errors"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
)

// gatherer reads the facts about one vhost, user, permissions or policy resource.
type gatherer struct {
	*rmqchange.Gatherer
	facts rmqplan.Access
}

// administratorView returns the view of the broker, or nil if the plan skips its checks. Apply repeats them all.
func (g *gatherer) administratorView(ctx context.Context) *rmqadmin.View {
	client, err := g.ClientForChecks()
	if err == nil {
		g.facts.Lockout.ProviderUser, err = client.Administrator(ctx)
	}

	if errors.Is(err, rmqadmin.ErrPermission) {
		g.Gaps.Denied = manageAccessAction
		return nil
	}
	if !g.OK(err) {
		return nil
	}
	return client.View()
}

// claimCreate records that the plan creates an object. The parameter err is the error of reading whether it exists.
func (g *gatherer) claimCreate(key string, exists bool, err error) {
	if g.OK(err) {
		g.facts.Exists = exists
		g.facts.IsCreatedTwice = !exists && g.Claims.Add(key, rmqchange.Creates)&rmqchange.Creates != 0
	}
}

// claimRemoval records that the plan removes a vhost or user, which object describes.
func (g *gatherer) claimRemoval(key, object string) {
	if g.Claims.Add(key, rmqchange.Destroys)&tfutil.Uses != 0 {
		g.facts.RemovedInUse = object
	}
}

// claimUse records that the resource needs a vhost or user, which object describes.
func (g *gatherer) claimUse(key, object string) {
	if g.Claims.Add(key, tfutil.Uses)&rmqchange.Destroys != 0 {
		g.facts.RemovedInUse = object
	}
}

// readConnections counts the connections that a change would cut off.
func (g *gatherer) readConnections(ctx context.Context, d rmqplan.Disconnect) {
	var err error
	d.Connections, err = g.Admin.UserConnections(ctx, d.User)
	g.OK(err)
	g.facts.Disconnect = d
}

// readReconnects counts the connections that the broker closes when a user's permissions change.
func (g *gatherer) readReconnects(ctx context.Context, view *rmqadmin.View, granted rmqadmin.UserInVHost) {
	version, err := view.Version(ctx)
	if !g.OK(err) || !rmqplan.PermissionsCloseConnections(version) {
		return
	}

	connections, err := g.Admin.UserConnections(ctx, granted.User)
	if g.OK(err) {
		g.facts.Reconnects = connections[granted.VHost]
	}
}

package rmqops

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqverify"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/standin"
)

// Addresses implements [ops.Creator]. It includes the proxy, if one is set. The caller checks that all addresses are
// local, and behind a remote proxy even localhost is another machine.
func (b *Broker) Addresses(ctx context.Context, _ topology.Manifest) (hosts []string, _ error) {
	access, err := b.cachedAccess(ctx)
	if err == nil {
		_, err = b.sharedClient(access.Config)
	}
	if err != nil {
		return nil, err
	}
	for _, endpoint := range access.Config.Endpoints {
		u, err := url.Parse(endpoint)
		if err != nil {
			return nil, errors.New("a management API URL is not valid: write http://HOST:15672")
		}
		hosts = append(hosts, u.Host)
	}
	if proxy := access.Config.Proxy; proxy != nil {
		hosts = append(hosts, proxy.Host)
	}
	return hosts, nil
}

// CreateMissing implements [ops.Creator].
func (b *Broker) CreateMissing(
	ctx context.Context, manifests []topology.Manifest, report func(ops.CreatedObject),
) error {
	client, err := b.Admin(ctx)
	if err != nil {
		return err
	}
	byVHost := map[string][]topology.Manifest{}
	for _, m := range manifests {
		if err := checkSupport(ctx, client, m); err != nil {
			return err
		}
		byVHost[m.VHost] = append(byVHost[m.VHost], m)
	}
	for _, vhost := range slices.Sorted(maps.Keys(byVHost)) {
		c := vhostCreator{client, vhost, report}
		isBeingCreated := c.lacksUsers(ctx)
		err := c.createTopics(ctx, byVHost[vhost])
		if isBeingCreated && (errors.Is(err, rmqadmin.ErrUnauthorized) || errors.Is(err, rmqadmin.ErrVHostUnreadable)) {
			return connerr.Transient(err)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// checkSupport refuses a topic that cannot work on this broker.
func checkSupport(ctx context.Context, client *rmqadmin.Client, m topology.Manifest) error {
	broker, err := client.Ping(ctx)
	isSharded := m.Sequence != nil && m.Sequence.Exchange != ""
	isBrokerDelayed := m.Retry.Strategy == topology.BrokerDelayed
	switch {
	case err != nil:
		return err
	case isSharded && !slices.Contains(broker.ExchangeTypes, rmqtopology.ExchangeConsistentHash):
		return fmt.Errorf("topic %q has shards, which need a plugin: "+
			"run `rabbitmq-plugins enable rabbitmq_consistent_hash_exchange` on the broker", m.Topic)
	case isBrokerDelayed && !rmqtopology.AtLeast(broker.Version, rmqtopology.BrokerDelayedSince):
		return fmt.Errorf("topic %q has retry strategy %q, which RabbitMQ %s lacks: use RabbitMQ %s or later",
			m.Topic, m.Retry.Strategy, broker.Version, rmqtopology.BrokerDelayedSince)
	}
	return nil
}

// vhostCreator creates the missing objects of one vhost.
type vhostCreator struct {
	client *rmqadmin.Client
	vhost  string
	report func(ops.CreatedObject)
}

// lacksUsers reports whether no user has permissions in the vhost. That is briefly the case while another process
// creates the vhost.
func (c vhostCreator) lacksUsers(ctx context.Context) bool {
	permissions, err := c.client.Permissions(ctx)
	for key := range permissions {
		if key.VHost == c.vhost {
			return false
		}
	}
	return err == nil
}

func (c vhostCreator) createTopics(ctx context.Context, manifests []topology.Manifest) error {
	if c.client.VHostGone(ctx, c.vhost) {
		if err := c.client.CreateVHost(ctx, rmqadmin.LiveVHost{Name: c.vhost}); err != nil {
			return err
		}
		c.report(ops.CreatedObject{Kind: "vhost", Name: c.vhost})
	}
	objects, err := c.requiredObjects(ctx, manifests)
	if err != nil {
		return err
	}
	for _, e := range objects.Exchanges {
		if err := c.ensureExchange(ctx, e, ""); err != nil {
			return err
		}
	}
	// A queue can be one topic's work queue and have another role in a second topic. Create it as the work queue first,
	// because that topic's manifest has the real settings.
	isAlsoWorkQueue := func(q rmqtopology.Queue) bool {
		return q.Role != topology.RoleWork &&
			slices.ContainsFunc(manifests, func(m topology.Manifest) bool { return m.WorkQueue.Name == q.Name })
	}
	for _, q := range ops.SortGuessedLast(objects.Queues, isAlsoWorkQueue) {
		if err := c.ensureQueue(ctx, q); err != nil {
			return err
		}
	}
	for _, b := range objects.Bindings {
		source := standin.Exchange(b.Source, objects.Bindings)
		if err := c.ensureExchange(ctx, source, "guessed type: "+source.Type); err != nil {
			return err
		}
		if err := c.ensureBinding(ctx, b); err != nil {
			return err
		}
	}
	return nil
}

// requiredObjects returns the objects that the manifests need. Under the custom convention, the user chooses a topic's
// routes, so they have to be guessed here. Such a topic is skipped if the broker already matches its manifest, because
// the real routes may differ from the guess.
func (c vhostCreator) requiredObjects(
	ctx context.Context, manifests []topology.Manifest,
) (objects rmqtopology.Objects, _ error) {
	view := c.client.FreshView()
	for _, m := range manifests {
		if m.Convention == topology.Custom {
			if r, err := rmqverify.Manifest(ctx, view, m); err != nil {
				return objects, err
			} else if r.AllPresent() {
				continue
			}
		}
		o := standin.Objects(m)
		objects.Exchanges = append(objects.Exchanges, o.Exchanges...)
		objects.Queues = append(objects.Queues, o.Queues...)
		objects.Bindings = append(objects.Bindings, o.Bindings...)
	}
	return objects, nil
}

func (c vhostCreator) ensureExchange(ctx context.Context, e rmqtopology.Exchange, note string) error {
	if _, err := c.client.Exchange(ctx, c.vhost, e.Name); !errors.Is(err, rmqadmin.ErrNotFound) {
		return err
	}
	err := c.client.CreateExchange(ctx, c.vhost, rmqadmin.LiveExchange{Name: e.Name, Type: e.Type, Durable: true})
	if err == nil {
		c.report(ops.CreatedObject{Kind: verify.Exchange, Name: e.Name, Note: note})
	}
	return err
}

func (c vhostCreator) ensureQueue(ctx context.Context, q rmqtopology.Queue) error {
	if _, err := c.client.Queue(ctx, c.vhost, q.Name); !errors.Is(err, rmqadmin.ErrNotFound) {
		return err
	}
	if err := c.ensurePolicy(ctx, q); err != nil {
		return err
	}
	err := c.client.CreateQueue(ctx, c.vhost, q)
	if err == nil {
		c.report(ops.CreatedObject{Kind: verify.Queue, Name: q.Name})
	}
	return err
}

// ensurePolicy creates the policy of a queue that does not exist yet.
func (c vhostCreator) ensurePolicy(ctx context.Context, q rmqtopology.Queue) error {
	if q.Policy == nil {
		return nil
	}
	policies, err := c.client.Policies(ctx, c.vhost)
	if err != nil || rmqtopology.OwnPolicy(q.Name, policies) != nil {
		return err
	}
	if err = c.client.PutPolicy(ctx, c.vhost, *q.Policy); err == nil {
		c.report(ops.CreatedObject{Kind: "policy", Name: q.Policy.Name, Note: "sets the dead-letter route"})
	}
	return err
}

func (c vhostCreator) ensureBinding(ctx context.Context, b rmqtopology.Binding) error {
	live, err := c.client.BindingsFrom(ctx, c.vhost, b.Source)
	if missing, _ := rmqtopology.DiffBindings([]rmqtopology.Binding{b}, live); err != nil || len(missing) == 0 {
		return err
	}
	if err = c.client.Bind(ctx, c.vhost, b); err == nil {
		c.report(ops.CreatedObject{
			Kind: verify.Binding, Name: fmt.Sprintf("%s -> %s (%s)", b.Source, b.Destination, b.RoutingKey),
		})
	}
	return err
}

// IsStarting implements [ops.Creator]. A quorum queue has no leader yet while another run declares it.
func (*Broker) IsStarting(err error) bool { return errors.As(err, new(*rmqadmin.NoLeaderError)) }

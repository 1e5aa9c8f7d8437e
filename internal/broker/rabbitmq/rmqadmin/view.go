package rmqadmin

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/definitions"
)

// These limit how many objects of each kind are read individually before the vhost's whole list is read. That many
// reads are enough for any one Terraform resource with three retry delays, and cost far less than listing 100,000
// queues. A refresh of any size then takes 20 requests: the single reads, three lists, the overview, both kinds of
// policies, the vhosts, the consumers and the current user. Policies that may tie take one more list.
const (
	singleQueueReads    = 6
	singleExchangeReads = 2
	singleBindingReads  = 3
	singleDepthReads    = 6
)

// View is a Terraform run's cache of the broker's objects. Refreshes and plans read through it, so that each object is
// read once and the number of requests does not grow with the number of resources. It reads the first few objects of a
// kind individually, and then the vhost's whole list without statistics.
//
// Entries do not expire, so use the [Client] for anything that must be current. After the client writes an object, the
// view reads it again individually on its next use. The view misses side effects, such as an auto-delete exchange that
// disappears with its last binding.
//
// Returned values are shared. Callers must not modify them.
type View struct {
	c      *Client
	vhosts syncMap[string, *vhostView]
	// vhostList has all vhosts that the user may see.
	vhostList cachedValue[map[string]VHost]
	// limits has the limits of all vhosts.
	limits cachedValue[vhostLimits]
	// userTags has the user's tags.
	userTags cachedValue[[]string]
	// These serve administrators. Writes do not update them.
	currentUser cachedValue[User]
	liveVHosts  cachedValue[map[string]LiveVHost]
	users       cachedValue[map[string]User]
	permissions cachedValue[map[UserInVHost]Permissions]
	// isClusterChecked is true if [Client.CheckSameCluster] has nothing more to find out.
	isClusterChecked atomic.Bool
}

// vhostView is a view of one vhost.
type vhostView struct {
	queues      *readCache[LiveQueue]
	downQueues  cachedValue[[]LiveQueue]
	exchanges   *readCache[LiveExchange]
	bindings    *readCache[[]rmqtopology.Binding]
	policies    cachedValue[[]rmqtopology.Policy]
	consumers   cachedValue[map[string][]Consumer]
	hasAMQP10   cachedValue[bool]
	counts      cachedValue[totals]
	amqpCounter *limitedAMQPCounter
	// countedQueues is how many queues [View.counts] was asked about.
	countedQueues atomic.Int64
}

// fromExchange names the source end of a binding. The destination end is toQueue or toExchange.
const fromExchange = "source"

func newView(c *Client) *View {
	return &View{
		c: c, vhostList: readOnce(c.listVHosts), limits: readOnce(c.listLimits), userTags: readOnce(c.userTags),
		currentUser: readOnce(c.whoami), liveVHosts: readOnce(c.LiveVHosts), users: readOnce(c.Users),
		permissions: readOnce(c.Permissions),
	}
}

// View returns the client's view, which the whole run shares.
func (c *Client) View() *View { return c.view }

// FreshView returns a view that has read nothing yet. The client's later writes do not update it.
func (c *Client) FreshView() *View { return newView(c) }

func (v *View) cacheOf(vhost string) *vhostView {
	return v.vhosts.getOrCreate(vhost, func() *vhostView { return v.newVHostView(vhost) })
}

func (v *View) newVHostView(vhost string) *vhostView {
	c := v.c
	cache := &vhostView{
		queues: newReadCache(singleQueueReads,
			func(ctx context.Context, name string) (LiveQueue, error) { return v.readQueue(ctx, vhost, name) },
			func(ctx context.Context) (map[string]LiveQueue, error) {
				all, err := c.Queues(ctx, vhost)
				return indexByName(all, func(q LiveQueue) string { return q.Name }), v.logListFailure(ctx, err)
			}),
		downQueues: readOnce(func(ctx context.Context) ([]LiveQueue, error) {
			all, err := c.Queues(ctx, vhost)
			return slices.DeleteFunc(all, func(q LiveQueue) bool { return q.State != stateDown }), err
		}),
		exchanges: newReadCache(singleExchangeReads,
			func(ctx context.Context, name string) (LiveExchange, error) { return c.Exchange(ctx, vhost, name) },
			func(ctx context.Context) (map[string]LiveExchange, error) {
				all, err := c.Exchanges(ctx, vhost)
				return indexByName(all, func(e LiveExchange) string { return e.Name }), v.logListFailure(ctx, err)
			}),
		bindings: newReadCache(singleBindingReads,
			func(ctx context.Context, key string) ([]rmqtopology.Binding, error) {
				end, name, _ := strings.Cut(key, "\x00")
				return c.bindingsAt(ctx, vhost, end, name)
			},
			func(ctx context.Context) (map[string][]rmqtopology.Binding, error) {
				all, err := c.bindingsByEnd(ctx, vhost)
				return all, v.logListFailure(ctx, err)
			}),
		policies: readOnce(func(ctx context.Context) ([]rmqtopology.Policy, error) {
			return c.Policies(ctx, vhost)
		}),
		consumers: readOnce(func(ctx context.Context) (map[string][]Consumer, error) {
			return c.listConsumers(ctx, vhost)
		}),
		hasAMQP10:   readOnce(func(ctx context.Context) (bool, error) { return c.hasAMQP10Clients(ctx, vhost) }),
		counts:      readOnce(func(ctx context.Context) (totals, error) { return c.readCounts(ctx, vhost) }),
		amqpCounter: &limitedAMQPCounter{remainingQueues: maxAMQPCountsPerPlan},
	}
	// Deleting a queue or an exchange deletes its bindings, which are also cached under their other end. So
	// invalidating either end of a binding also invalidates the entries that contain it.
	cache.bindings.dependsOn = func(bindings []rmqtopology.Binding) []string {
		return slices.Collect(maps.Keys(indexByEnd(bindings)))
	}
	return cache
}

// readQueue reads one queue. RabbitMQ 3 answers 404 for a classic queue whose node is down, and only lists it.
func (v *View) readQueue(ctx context.Context, vhost, name string) (LiveQueue, error) {
	q, err := v.c.Queue(ctx, vhost, name)
	if !errors.Is(err, ErrNotFound) {
		return q, err
	}
	if broker, pingErr := v.c.Ping(ctx); pingErr != nil || rmqtopology.AtLeast(broker.Version, "4") {
		return q, err
	}
	// A failed list leaves the 404 as the only answer.
	down, _ := v.cacheOf(vhost).downQueues.value(ctx)
	if i := slices.IndexFunc(down, func(q LiveQueue) bool { return q.Name == name }); i >= 0 {
		return down[i], nil
	}
	return q, err
}

// logListFailure logs why a list failed. RabbitMQ answers 500 to the list of the bindings if the vhost has a binding
// that [checkBinding] refuses; other lists may take too long, or be too large for a proxy.
func (v *View) logListFailure(ctx context.Context, err error) error {
	if err != nil && ctx.Err() == nil && !isRefusal(err) {
		v.c.cfg.Logf(ctx, "a list failed: its objects are read one by one", map[string]any{"error": err.Error()})
	}
	return err
}

func indexByName[T any](all []T, name func(T) string) map[string]T {
	out := make(map[string]T, len(all))
	for _, item := range all {
		out[name(item)] = item
	}
	return out
}

// Queue is a cached [Client.Queue]. If the queue comes from a list, its counts and consumers are unknown. An unlisted
// queue is read individually, because lists omit queues whose leader's node is down.
func (v *View) Queue(ctx context.Context, vhost, name string) (LiveQueue, error) {
	cache := v.cacheOf(vhost)
	q, found, err := cache.queues.get(ctx, name)
	if err != nil || found {
		return q, err
	}
	return cache.queues.getUnlisted(ctx, name)
}

// FindQueue is like [View.Queue], but reports an unlisted queue as not found, without reading it individually.
func (v *View) FindQueue(ctx context.Context, vhost, name string) (q LiveQueue, found bool, err error) {
	q, found, err = v.cacheOf(vhost).queues.get(ctx, name)
	return q, found && err == nil, ignoreNotFound(err)
}

// Queues is a cached [Client.Queues].
func (v *View) Queues(ctx context.Context, vhost string) ([]LiveQueue, error) {
	return v.cacheOf(vhost).queues.list(ctx)
}

// Exchange is a cached [Client.Exchange].
func (v *View) Exchange(ctx context.Context, vhost, name string) (LiveExchange, error) {
	e, found, err := v.cacheOf(vhost).exchanges.get(ctx, name)
	if err == nil && !found {
		err = &Error{
			Op: opRead, Object: describeExchange(name), VHost: vhost, Reason: "it is not in the list of exchanges",
			kinds: []error{ErrNotFound},
		}
	}
	return e, err
}

// Exchanges are the exchanges of a vhost, the built-in ones included.
func (v *View) Exchanges(ctx context.Context, vhost string) ([]LiveExchange, error) {
	return v.cacheOf(vhost).exchanges.list(ctx)
}

// QueueBindings is a cached [Client.QueueBindings].
func (v *View) QueueBindings(ctx context.Context, vhost, queue string) ([]rmqtopology.Binding, error) {
	return v.bindingsAt(ctx, vhost, toQueue, queue)
}

// ExchangeBindings is a cached [Client.ExchangeBindings].
func (v *View) ExchangeBindings(ctx context.Context, vhost, exchange string) (source, destination []rmqtopology.Binding, err error) {
	source, err = v.bindingsAt(ctx, vhost, fromExchange, exchange)
	if err == nil {
		destination, err = v.bindingsAt(ctx, vhost, toExchange, exchange)
	}
	return source, destination, err
}

func (v *View) bindingsAt(ctx context.Context, vhost, end, name string) ([]rmqtopology.Binding, error) {
	result, _, err := v.cacheOf(vhost).bindings.get(ctx, bindingEnd(end, name))
	return slices.Clone(result), err
}

// Policies are the policies and operator policies of a vhost. Any user who may use the management API in the vhost may
// see them: the tag "policymaker" is for writing them (3.10, 4.0 and 4.3).
func (v *View) Policies(ctx context.Context, vhost string) ([]rmqtopology.Policy, error) {
	return v.cacheOf(vhost).policies.value(ctx)
}

// Consumers returns the consumers of a queue. A queue that was read individually includes them. For other queues it
// lists all consumers of the vhost. The error is [ErrNoStatistics] if the broker reports no consumers at all.
func (v *View) Consumers(ctx context.Context, vhost, queue string) ([]Consumer, error) {
	q, found, err := v.FindQueue(ctx, vhost, queue)
	if err != nil || !found || q.ConsumerDetails != nil {
		return q.ConsumerDetails, err
	}
	result, err := v.cacheOf(vhost).consumers.value(ctx)
	return result[queue], err
}

// VHost returns a vhost's details, or the zero value if the user may not see it.
func (v *View) VHost(ctx context.Context, vhost string) (VHost, error) {
	result, err := v.vhostList.value(ctx)
	return result[vhost], err
}

// Depths is [Client.Depths] for the first few queues. After that it uses one cached list, in which a quorum queue
// that has not reported yet counts as empty.
func (v *View) Depths(ctx context.Context, vhost string, queues []string) ([]Depth, error) {
	return depthsOf(v.counts(ctx, vhost, queues))
}

func (v *View) counts(ctx context.Context, vhost string, queues []string) ([]count, error) {
	cache := v.cacheOf(vhost)
	if len(queues) == 0 || cache.countedQueues.Add(int64(len(queues))) <= singleDepthReads {
		return v.c.counts(ctx, vhost, queues, nil)
	}
	list, err := cache.counts.value(ctx)
	if err != nil {
		return nil, err
	}
	return list.of(queues...), nil
}

// bindingEnd returns the cache key of the bindings that share a source or a destination.
func bindingEnd(end, name string) string { return end + "\x00" + name }

func (c *Client) bindingsByEnd(ctx context.Context, vhost string) (map[string][]rmqtopology.Binding, error) {
	all, err := c.listBindings(ctx, vhost)
	return indexByEnd(all), err
}

// indexByEnd indexes bindings by source and by destination.
func indexByEnd(bindings []rmqtopology.Binding) map[string][]rmqtopology.Binding {
	out := map[string][]rmqtopology.Binding{}
	for _, b := range bindings {
		for _, end := range endsOf(b) {
			out[end] = append(out[end], b)
		}
	}
	return out
}

func endsOf(b rmqtopology.Binding) []string {
	return []string{bindingEnd(destinationType(b), b.Destination), bindingEnd(fromExchange, b.Source)}
}

// The following methods invalidate the view after each write of the client, whatever its result. Even a successful
// declaration does not show the object's state: the broker adds arguments to a queue, and does not compare all
// arguments with those of an existing queue.

func (v *View) onQueueDeclared(vhost, name string) {
	v.cacheOf(vhost).queues.invalidate(name)
	v.c.queueList.invalidate(vhost)
	v.c.recentDeletions.forget(objectKey{vhost, describeQueue(name)})
}

func (v *View) onQueueDeleted(vhost, name string) {
	cache := v.cacheOf(vhost)
	cache.queues.invalidate(name)
	cache.bindings.invalidate(bindingEnd(toQueue, name))
}

func (v *View) onExchangeDeclared(vhost, name string) {
	v.cacheOf(vhost).exchanges.invalidate(name)
	v.c.exchangeList.invalidate(vhost)
	v.c.recentDeletions.forget(objectKey{vhost, describeExchange(name)})
}

func (v *View) onExchangeDeleted(vhost, name string) {
	cache := v.cacheOf(vhost)
	cache.exchanges.invalidate(name)
	cache.bindings.invalidate(bindingEnd(toExchange, name), bindingEnd(fromExchange, name))
}

// onPolicyWritten records a written policy, or a deleted policy if p is nil. The broker stores a policy unchanged, so
// the list is read again only if the write failed.
func (v *View) onPolicyWritten(vhost, name string, p *rmqtopology.Policy, err error) {
	policies := v.cacheOf(vhost).policies
	v.c.queueList.invalidate(vhost) // the list names each queue's policy
	if err != nil {
		policies.invalidate(onlyKey)
		return
	}
	policies.patch(onlyKey, func(list []rmqtopology.Policy) []rmqtopology.Policy {
		i := slices.IndexFunc(list, func(h rmqtopology.Policy) bool { return h.Name == name && !h.Operator })
		switch {
		case p == nil && i >= 0:
			return slices.Delete(slices.Clone(list), i, i+1)
		case p != nil && i >= 0:
			list = slices.Clone(list)
			list[i] = p.Compiled(definitions.ReadPattern)
		case p != nil:
			// Appending needs no clone, because it writes beyond the length of any slice that a caller has.
			list = append(list, p.Compiled(definitions.ReadPattern))
		}
		return list
	})
}

// onBindingChanged invalidates both ends of a binding that was created or removed.
func (v *View) onBindingChanged(vhost string, b rmqtopology.Binding) {
	v.cacheOf(vhost).bindings.invalidate(endsOf(b)...)
}

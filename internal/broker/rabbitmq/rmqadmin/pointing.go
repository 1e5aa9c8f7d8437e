package rmqadmin

import (
	"context"
	"errors"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

const (
	argAlternateExchange = "alternate-exchange"
	// The policy keys that correspond to a queue's dead-letter arguments.
	policyDeadLetterExchange = "dead-letter-exchange"
	policyDeadLetterKey      = "dead-letter-routing-key"
)

// DeadLetterSources names the queues whose dead letters can reach the given queue, in alphabetical order. A queue's
// arguments take precedence over its policy. The result errs on the safe side: a message that keeps its key may have
// any key, and an alternate exchange may always be taken.
//
// Lists that are slow or often needed may be some seconds old: see [sharedRead.readRecent].
func (c *Client) DeadLetterSources(ctx context.Context, vhost, queue string) ([]string, error) {
	src := &recentReader{Client: c}
	sources, err := deadLetterSources(ctx, src, vhost, queue)
	if err != nil || !src.usedCache {
		return sources, err
	}
	// The sources came from a cached list. If any of them still exists, repeat the search with fresh lists.
	if existingQueues, err := c.filterExisting(ctx, vhost, sources); err != nil || len(existingQueues) == 0 {
		return nil, err
	}
	return deadLetterSources(ctx, freshReader{c}, vhost, queue)
}

// filterExisting returns the queues that still exist. A cached list may include queues that have since been deleted.
func (c *Client) filterExisting(ctx context.Context, vhost string, queues []string) ([]string, error) {
	var existingQueues []string
	for _, name := range queues {
		if c.wasJustDeleted(vhost, describeQueue(name)) {
			continue
		}
		switch _, err := c.Queue(ctx, vhost, name); {
		case err == nil:
			existingQueues = append(existingQueues, name)
		case ignoreNotFound(err) != nil:
			return nil, err
		}
	}
	return existingQueues, nil
}

// DeadLetterSources is [Client.DeadLetterSources] with cached reads.
func (v *View) DeadLetterSources(ctx context.Context, vhost, queue string) ([]string, error) {
	return deadLetterSources(ctx, v, vhost, queue)
}

// reader reads the objects of a vhost: from the broker, for deletions, or from a [View], the client's read cache.
type reader interface {
	Queues(ctx context.Context, vhost string) ([]LiveQueue, error)
	Exchanges(ctx context.Context, vhost string) ([]LiveExchange, error)
	bindingsAt(ctx context.Context, vhost, end, name string) ([]rmqtopology.Binding, error)
	Policies(ctx context.Context, vhost string) ([]rmqtopology.Policy, error)
	cachedPolicies(ctx context.Context, vhost string) ([]rmqtopology.Policy, error)
}

func (c *Client) cachedPolicies(ctx context.Context, vhost string) ([]rmqtopology.Policy, error) {
	return c.View().Policies(ctx, vhost)
}

func (v *View) cachedPolicies(ctx context.Context, vhost string) ([]rmqtopology.Policy, error) {
	return v.Policies(ctx, vhost)
}

// recentReader is a reader whose lists may be some seconds old. usedCache is set once it has returned such a list.
type recentReader struct {
	*Client
	usedCache bool
}

func (r *recentReader) Queues(ctx context.Context, vhost string) ([]LiveQueue, error) {
	all, usedCache, err := r.queueList.readRecent(ctx, vhost)
	r.usedCache = r.usedCache || usedCache
	return all, err
}

func (r *recentReader) Exchanges(ctx context.Context, vhost string) ([]LiveExchange, error) {
	all, usedCache, err := r.exchangeList.readRecent(ctx, vhost)
	r.usedCache = r.usedCache || usedCache
	return all, err
}

// bindingsAt returns the bindings of one queue or exchange. Once r has returned a cached list, it takes them from the
// list of all bindings in the vhost. Before that, or if that list fails (see [checkBinding]), it requests only the
// object's bindings.
func (r *recentReader) bindingsAt(ctx context.Context, vhost, end, name string) ([]rmqtopology.Binding, error) {
	if r.usedCache && !r.bindingListFails.Load() {
		all, _, err := r.bindingList.readRecent(ctx, vhost)
		if err == nil {
			return all[bindingEnd(end, name)], nil
		}
		r.bindingListFails.Store(true)
	}
	return r.Client.bindingsAt(ctx, vhost, end, name)
}

// freshReader is a reader that asks the broker each time.
type freshReader struct{ *Client }

func (f freshReader) Queues(ctx context.Context, vhost string) ([]LiveQueue, error) {
	return f.queueList.readFresh(ctx, vhost)
}

func (f freshReader) Exchanges(ctx context.Context, vhost string) ([]LiveExchange, error) {
	return f.exchangeList.readFresh(ctx, vhost)
}

// definitionsOf returns the policies' definitions by name. It omits operator policies, which cannot affect routing.
func definitionsOf(policies []rmqtopology.Policy) map[string]topology.Arguments {
	out := make(map[string]topology.Arguments, len(policies))
	for _, p := range policies {
		if !p.Operator {
			out[p.Name] = p.Definition
		}
	}
	return out
}

func deadLetterSources(ctx context.Context, src reader, vhost, queue string) ([]string, error) {
	all, err := src.Queues(ctx, vhost)
	if err != nil {
		return nil, err
	}
	routesByQueue, err := deadLetterRoutes(ctx, src, vhost, all)
	if err != nil || len(routesByQueue) == 0 {
		return nil, err
	}
	inbound, err := inboundRouting(ctx, src, vhost, queue)
	if err != nil {
		return nil, err
	}
	var out []string
	for name, route := range routesByQueue {
		var reachesQueue bool
		switch {
		case name == queue:
		case route.Exchange != "":
			reachesQueue = !inbound.Publish(route.Exchange, routes.Message{
				Key: route.Key, AnyKey: route.KeepsKey, AnyHeaders: true,
			}).IsEmpty()
		case !route.KeepsKey:
			reachesQueue = route.Key == queue
		default:
			// Dead letters keep their keys and go to the default exchange. They reach the target queue if their source
			// queue is bound with the target's name as the key.
			reachesQueue, err = isBoundWithKey(ctx, src, vhost, name, queue)
			if err != nil {
				return nil, err
			}
		}
		if reachesQueue {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return out, nil
}

func isBoundWithKey(ctx context.Context, src reader, vhost, queue, key string) (bool, error) {
	bindings, err := src.bindingsAt(ctx, vhost, toQueue, queue)
	return slices.ContainsFunc(bindings, func(b rmqtopology.Binding) bool { return b.RoutingKey == key }), err
}

// deadLetterRoutes returns the dead-letter route of each queue that has such a route, by queue name.
func deadLetterRoutes(
	ctx context.Context, src reader, vhost string, queues []LiveQueue,
) (map[string]routes.Route, error) {
	var policies map[string]topology.Arguments
	out := map[string]routes.Route{}
	for _, q := range queues {
		exchange, hasExchange := q.Arguments[rmqtopology.ArgDeadLetterExchange].(string)
		key, hasKey := q.Arguments[rmqtopology.ArgDeadLetterKey].(string)
		if q.Policy != "" && (!hasExchange || !hasKey) {
			if policies == nil {
				all, err := src.Policies(ctx, vhost)
				if err != nil {
					return nil, err
				}
				policies = definitionsOf(all)
			}
			definition := policies[q.Policy]
			if !hasExchange {
				exchange, hasExchange = definition[policyDeadLetterExchange].(string)
			}
			if !hasKey {
				key, hasKey = definition[policyDeadLetterKey].(string)
			}
		}
		if hasExchange {
			out[q.Name] = routes.Route{Exchange: exchange, Key: key, KeepsKey: !hasKey}
		}
	}
	return out, nil
}

// inboundRouting reads the part of a vhost that leads to one queue, walking back from it.
func inboundRouting(ctx context.Context, src reader, vhost, queue string) (*routes.Map, error) {
	bindings, err := src.bindingsAt(ctx, vhost, toQueue, queue)
	if err != nil || len(bindings) == 0 {
		return routes.New(routes.VHost{}), err
	}
	exchanges, err := src.Exchanges(ctx, vhost)
	if err != nil {
		return nil, err
	}
	policies, err := src.cachedPolicies(ctx, vhost)
	if err != nil && !errors.Is(err, ErrUnauthorized) {
		return nil, err
	}
	policies = slices.DeleteFunc(slices.Clone(policies), func(p rmqtopology.Policy) bool { return p.Definition[argAlternateExchange] == nil })
	subgraph := routes.VHost{Bindings: slices.Clone(bindings), Policies: policies}
	byName, alternateOf := map[string]LiveExchange{}, map[string][]string{}
	for _, e := range exchanges {
		byName[e.Name] = e
		if alternate, ok := e.Arguments[argAlternateExchange].(string); ok {
			alternateOf[alternate] = append(alternateOf[alternate], e.Name)
		}
		for _, p := range policies {
			alternate, _ := p.Definition[argAlternateExchange].(string)
			if matches, known := p.MatchesName(e.Name); matches || !known {
				alternateOf[alternate] = append(alternateOf[alternate], e.Name)
			}
		}
	}
	var exchangesToVisit []string
	for _, b := range bindings {
		exchangesToVisit = append(exchangesToVisit, b.Source)
	}
	for i := 0; i < len(exchangesToVisit); i++ {
		e, isUnvisited := byName[exchangesToVisit[i]]
		if !isUnvisited || e.Name == "" {
			continue
		}
		delete(byName, e.Name)
		incoming, err := src.bindingsAt(ctx, vhost, toExchange, e.Name)
		if err != nil {
			return nil, err
		}
		subgraph.Exchanges = append(subgraph.Exchanges, routes.Exchange{Name: e.Name, Type: e.Type, Arguments: e.Arguments})
		subgraph.Bindings = append(subgraph.Bindings, incoming...)
		exchangesToVisit = append(exchangesToVisit, alternateOf[e.Name]...)
		for _, b := range incoming {
			exchangesToVisit = append(exchangesToVisit, b.Source)
		}
	}
	return routes.New(subgraph), nil
}

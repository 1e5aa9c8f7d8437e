package rmqadmin

import (
	"context"
	"errors"
	"slices"
	"time"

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

// PointingAt names the queues whose dead letters can get to queue, in alphabetical order. A queue's own arguments count,
// else its policy. It errs on the safe side: a message that keeps its key may have any key, and an alternate exchange
// may always be taken.
//
// Lists that are slow or often needed may be some seconds old: see [sharedRead.recent].
func (c *Client) PointingAt(ctx context.Context, vhost, queue string) ([]string, error) {
	at := &recent{Client: c}
	by, err := pointingAt(ctx, at, vhost, queue)
	if err != nil || !at.cached {
		return by, err
	}
	if left, err := c.stillExisting(ctx, vhost, by); err != nil || len(left) == 0 {
		return nil, err
	}
	return pointingAt(ctx, fresh{c}, vhost, queue)
}

// stillExisting returns the queues that still exist. A cached list may include queues that have since been deleted.
func (c *Client) stillExisting(ctx context.Context, vhost string, queues []string) ([]string, error) {
	var left []string
	for _, name := range queues {
		if c.absent.has(vhost, queueObject(name)) {
			continue
		}
		switch _, err := c.Queue(ctx, vhost, name); {
		case err == nil:
			left = append(left, name)
		case ignoreNotFound(err) != nil:
			return nil, err
		}
	}
	return left, nil
}

// PointingAt is [Client.PointingAt] as the view knows it.
func (v *View) PointingAt(ctx context.Context, vhost, queue string) ([]string, error) {
	return pointingAt(ctx, v, vhost, queue)
}

// reader reads the objects of a vhost: from the broker, for deletions, or from a view.
type reader interface {
	Queues(ctx context.Context, vhost string) ([]LiveQueue, error)
	exchanges(ctx context.Context, vhost string) ([]LiveExchange, error)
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

// recent is a reader whose lists may be some seconds old. cached is set once it has returned such a list.
type recent struct {
	*Client
	cached bool
}

func (r *recent) Queues(ctx context.Context, vhost string) ([]LiveQueue, error) {
	all, cached, err := r.queues.recent(ctx, vhost)
	r.cached = r.cached || cached
	return all, err
}

func (r *recent) exchanges(ctx context.Context, vhost string) ([]LiveExchange, error) {
	all, cached, err := r.exchangeList.recent(ctx, vhost)
	r.cached = r.cached || cached
	return all, err
}

// bindingsAt uses the vhost's list only if other lists are being reused. That list can fail: see [checkBinding].
func (r *recent) bindingsAt(ctx context.Context, vhost, end, name string) ([]rmqtopology.Binding, error) {
	if r.cached && !r.bindingListFails.Load() {
		all, _, err := r.bindingList.recent(ctx, vhost)
		if err == nil {
			return all[bindingEnd(end, name)], nil
		}
		r.bindingListFails.Store(true)
	}
	return r.Client.bindingsAt(ctx, vhost, end, name)
}

// fresh is a reader that asks the broker each time.
type fresh struct{ *Client }

func (f fresh) Queues(ctx context.Context, vhost string) ([]LiveQueue, error) {
	return f.queues.notBefore(ctx, vhost, time.Now())
}

func (f fresh) exchanges(ctx context.Context, vhost string) ([]LiveExchange, error) {
	return f.exchangeList.notBefore(ctx, vhost, time.Now())
}

func (v *View) exchanges(ctx context.Context, vhost string) ([]LiveExchange, error) {
	return v.Exchanges(ctx, vhost)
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

func pointingAt(ctx context.Context, at reader, vhost, queue string) ([]string, error) {
	all, err := at.Queues(ctx, vhost)
	if err != nil {
		return nil, err
	}
	ways, err := deadLetterRoutes(ctx, at, vhost, all)
	if err != nil || len(ways) == 0 {
		return nil, err
	}
	inbound, err := inboundRouting(ctx, at, vhost, queue)
	if err != nil {
		return nil, err
	}
	var out []string
	for name, route := range ways {
		var points bool
		switch {
		case name == queue:
		case route.Exchange != "":
			points = !inbound.Publish(route.Exchange, routes.Message{Key: route.Key, AnyKey: route.KeepsKey, AnyHeaders: true}).Nowhere()
		case !route.KeepsKey:
			points = route.Key == queue
		default:
			// Dead letters keep their keys and go to the default exchange. They reach queue if their source queue is
			// bound with that name as the key.
			points, err = boundWithKey(ctx, at, vhost, name, queue)
			if err != nil {
				return nil, err
			}
		}
		if points {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return out, nil
}

func boundWithKey(ctx context.Context, at reader, vhost, queue, key string) (bool, error) {
	bindings, err := at.bindingsAt(ctx, vhost, toQueue, queue)
	return slices.ContainsFunc(bindings, func(b rmqtopology.Binding) bool { return b.RoutingKey == key }), err
}

// deadLetterRoutes returns the dead-letter route of each queue that has such a route, by queue name.
func deadLetterRoutes(ctx context.Context, at reader, vhost string, queues []LiveQueue) (map[string]routes.Route, error) {
	var policies map[string]topology.Arguments
	out := map[string]routes.Route{}
	for _, q := range queues {
		exchange, hasExchange := q.Arguments[rmqtopology.ArgDeadLetterExchange].(string)
		key, hasKey := q.Arguments[rmqtopology.ArgDeadLetterKey].(string)
		if q.Policy != "" && (!hasExchange || !hasKey) {
			if policies == nil {
				all, err := at.Policies(ctx, vhost)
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
func inboundRouting(ctx context.Context, at reader, vhost, queue string) (*routes.Map, error) {
	bindings, err := at.bindingsAt(ctx, vhost, toQueue, queue)
	if err != nil || len(bindings) == 0 {
		return routes.New(routes.VHost{}), err
	}
	exchanges, err := at.exchanges(ctx, vhost)
	if err != nil {
		return nil, err
	}
	policies, err := at.cachedPolicies(ctx, vhost)
	if err != nil && !errors.Is(err, ErrUnauthorized) {
		return nil, err
	}
	policies = slices.DeleteFunc(slices.Clone(policies), func(p rmqtopology.Policy) bool { return p.Definition[argAlternateExchange] == nil })
	part := routes.VHost{Bindings: slices.Clone(bindings), Policies: policies}
	byName, alternateOf := map[string]LiveExchange{}, map[string][]string{}
	for _, e := range exchanges {
		byName[e.Name] = e
		if to, ok := e.Arguments[argAlternateExchange].(string); ok {
			alternateOf[to] = append(alternateOf[to], e.Name)
		}
		for _, p := range policies {
			to, _ := p.Definition[argAlternateExchange].(string)
			if matches, known := p.MatchesName(e.Name); matches || !known {
				alternateOf[to] = append(alternateOf[to], e.Name)
			}
		}
	}
	var next []string
	for _, b := range bindings {
		next = append(next, b.Source)
	}
	for i := 0; i < len(next); i++ {
		e, unseen := byName[next[i]]
		if !unseen || e.Name == "" {
			continue
		}
		delete(byName, e.Name)
		incoming, err := at.bindingsAt(ctx, vhost, toExchange, e.Name)
		if err != nil {
			return nil, err
		}
		part.Exchanges = append(part.Exchanges, routes.Exchange{Name: e.Name, Type: e.Type, Arguments: e.Arguments})
		part.Bindings, next = append(part.Bindings, incoming...), append(next, alternateOf[e.Name]...)
		for _, b := range incoming {
			next = append(next, b.Source)
		}
	}
	return routes.New(part), nil
}

package rmqadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	rabbithole "github.com/michaelklishin/rabbit-hole/v3"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// The two kinds of binding, as the API calls them.
const (
	toQueue    = "queue"
	toExchange = "exchange"
)

type wireBinding struct {
	Source          string             `json:"source"`
	Destination     string             `json:"destination"`
	DestinationType string             `json:"destination_type"`
	RoutingKey      string             `json:"routing_key"`
	Arguments       topology.Arguments `json:"arguments"`
	// PropertiesKey addresses the binding among those between the same two objects. RabbitMQ percent-encodes the routing
	// key in it, so that it is encoded twice in a path.
	PropertiesKey string `json:"properties_key"`
}

func (w wireBinding) binding() rmqtopology.Binding {
	return rmqtopology.Binding{
		Source: w.Source, Destination: w.Destination, DestinationType: w.DestinationType, RoutingKey: w.RoutingKey,
		Arguments: w.Arguments.Clone(),
	}
}

func describeBinding(b rmqtopology.Binding) string {
	text := fmt.Sprintf("binding from %s to %s %q with routing key %q",
		describeExchange(b.Source), destinationType(b), b.Destination, b.RoutingKey)
	if len(b.Arguments) > 0 {
		text += " and arguments " + topology.CanonicalJSON(b.Arguments)
	}
	return text
}

func destinationType(b rmqtopology.Binding) string { return cmp.Or(b.DestinationType, toQueue) }

// sameBinding compares by value: source, destination, key and arguments.
func sameBinding(a, b rmqtopology.Binding) bool {
	return a.Source == b.Source && a.Destination == b.Destination && destinationType(a) == destinationType(b) &&
		a.RoutingKey == b.RoutingKey && topology.CanonicalJSON(a.Arguments) == topology.CanonicalJSON(b.Arguments)
}

// bindingsOf turns the API's list into bindings in a fixed order, without those of the default exchange, which every
// queue has and which cannot be removed.
func bindingsOf(wire []wireBinding) []rmqtopology.Binding {
	out := make([]rmqtopology.Binding, 0, len(wire))
	for _, w := range wire {
		if w.Source != "" {
			out = append(out, w.binding())
		}
	}
	slices.SortFunc(out, func(a, b rmqtopology.Binding) int {
		return cmp.Or(cmp.Compare(a.Source, b.Source), cmp.Compare(a.DestinationType, b.DestinationType),
			cmp.Compare(a.Destination, b.Destination), cmp.Compare(a.RoutingKey, b.RoutingKey),
			cmp.Compare(topology.CanonicalJSON(a.Arguments), topology.CanonicalJSON(b.Arguments)))
	})
	return out
}

// QueueBindings lists the bindings to a queue, without the binding to the default exchange that every queue has. A
// queue that does not exist has none: RabbitMQ does not say that it is missing.
func (c *Client) QueueBindings(ctx context.Context, vhost, queue string) ([]rmqtopology.Binding, error) {
	return c.readBindings(ctx, opRead, object{name: "the bindings of " + describeQueue(queue)}, vhost,
		"queues", vhost, queue, "bindings")
}

// ExchangeBindings lists the bindings that start at an exchange and those that lead to it. An exchange that does not
// exist has none: RabbitMQ does not say that it is missing.
func (c *Client) ExchangeBindings(ctx context.Context, vhost, exchange string) (source, destination []rmqtopology.Binding, err error) {
	source, err = c.BindingsFrom(ctx, vhost, exchange)
	if err == nil {
		destination, err = c.bindingsAt(ctx, vhost, toExchange, exchange)
	}
	return source, destination, err
}

// BindingsFrom lists the bindings that start at an exchange. A missing exchange has none.
func (c *Client) BindingsFrom(ctx context.Context, vhost, exchange string) ([]rmqtopology.Binding, error) {
	return c.bindingsAt(ctx, vhost, fromExchange, exchange)
}

// bindingsAt lists the bindings that share an end, which is toQueue, toExchange or fromExchange.
func (c *Client) bindingsAt(ctx context.Context, vhost, end, name string) ([]rmqtopology.Binding, error) {
	side := rabbithole.BindingDestination
	switch end {
	case toQueue:
		return c.QueueBindings(ctx, vhost, name)
	case fromExchange:
		side = rabbithole.BindingSource
	}
	return c.readBindings(ctx, opRead, object{name: "the bindings of " + describeExchange(name)}, vhost,
		"exchanges", vhost,
		name, "bindings", side.String())
}

// listBindings lists the bindings of a vhost, without those to the default exchange.
func (c *Client) listBindings(ctx context.Context, vhost string) ([]rmqtopology.Binding, error) {
	return c.readBindings(ctx, opList, object{name: "the bindings"}, vhost, "bindings", vhost)
}

func (c *Client) readBindings(
	ctx context.Context, op string, o object, vhost string, path ...string,
) ([]rmqtopology.Binding, error) {
	response, err := get[[]wireBinding](c.newCall(ctx, op, o, vhost), nil, path...)
	return bindingsOf(response), err
}

// Bind creates a binding. It also succeeds if a binding with the same key and arguments exists (RabbitMQ answers 201
// both times). A missing exchange or queue is [ErrNotFound]: [Error.MissingExchange] tells which.
func (c *Client) Bind(ctx context.Context, vhost string, b rmqtopology.Binding) error {
	if err := checkBinding(vhost, b); err != nil {
		return err
	}
	unlock, err := c.exchangeLocks.lockShared(ctx, vhost, bindingExchanges(b)...)
	if err != nil {
		return err
	}
	defer unlock()
	x := c.newCall(ctx, opBind, object{kindBinding, describeBinding(b)}, vhost)
	defer c.view.onBindingChanged(vhost, b)
	defer c.bindingList.invalidate(vhost)
	err = x.finish(x.api().DeclareBinding(vhost, bindingInfo(b)))
	if errors.Is(err, ErrNotFound) {
		return fmt.Errorf("%w. Check the names in the binding. If this configuration manages the queue or exchange, "+
			"refer to its name attribute. If another state has renamed it, use the new name", err)
	}
	return err
}

func bindingInfo(b rmqtopology.Binding) rabbithole.BindingInfo {
	return rabbithole.BindingInfo{
		Source: b.Source, Destination: b.Destination, DestinationType: destinationType(b), RoutingKey: b.RoutingKey,
		Arguments: b.Arguments,
	}
}

func bindingExchanges(b rmqtopology.Binding) []string {
	if destinationType(b) == toExchange {
		return []string{b.Source, b.Destination}
	}
	return []string{b.Source}
}

// checkBinding refuses bindings that RabbitMQ accepts but its management API cannot handle afterwards (measured on 3.10
// and 4.3).
func checkBinding(vhost string, b rmqtopology.Binding) error {
	var problem string
	switch kind := destinationType(b); {
	case kind != toQueue && kind != toExchange:
		problem = fmt.Sprintf("a binding's destination is a %q or an %q, not a %q", toQueue, toExchange, kind)
	case b.Source == "":
		problem = "RabbitMQ binds every queue to the default exchange and allows no other bindings to it; remove the binding"
	case strings.Contains(b.RoutingKey, "~") && len(b.Arguments) > 0:
		problem = "a binding with arguments and a \"~\" in its routing key makes RabbitMQ's management API fail with 500 when it lists bindings; " +
			"use another key, or no arguments"
	case (b.RoutingKey == "." || b.RoutingKey == "..") && len(b.Arguments) == 0:
		problem = "RabbitMQ's management API cannot address a binding with this routing key, so it could never be removed; use another key"
	default:
		return nil
	}
	return fmt.Errorf("cannot create %s in vhost %q: %s", describeBinding(b), vhost, problem)
}

// Unbind removes the binding that has the same source, destination, routing key and arguments. It succeeds if the
// binding, its exchange or its queue is already gone.
func (c *Client) Unbind(ctx context.Context, vhost string, b rmqtopology.Binding) error {
	_, err := c.unbind(ctx, vhost, b, false)
	return err
}

// UnbindExisting is [Client.Unbind] for a binding that the caller has just read. It saves a read of all bindings
// between the two objects.
func (c *Client) UnbindExisting(ctx context.Context, vhost string, b rmqtopology.Binding) error {
	_, err := c.unbind(ctx, vhost, b, true)
	return err
}

// propertiesKey returns the properties key of a binding without arguments.
func propertiesKey(routingKey string) string {
	return cmp.Or(strings.ReplaceAll(url.QueryEscape(routingKey), "~", "%7E"), "~")
}

// unbind is Unbind that also reports whether it may have removed the binding. If the binding is likely to exist, unbind
// tries to delete it without reading it first.
func (c *Client) unbind(
	ctx context.Context, vhost string, b rmqtopology.Binding, likelyExists bool,
) (mayHaveRemoved bool, err error) {
	unlock, err := c.exchangeLocks.lockShared(ctx, vhost, bindingExchanges(b)...)
	if err != nil {
		return false, err
	}
	defer unlock()
	defer c.view.onBindingChanged(vhost, b)
	x, info := c.newCall(ctx, opUnbind, object{kindBinding, describeBinding(b)}, vhost), bindingInfo(b)
	if likelyExists && len(b.Arguments) == 0 && checkBinding(vhost, b) == nil {
		info.PropertiesKey = propertiesKey(b.RoutingKey)
		if x.finish(x.api().DeleteBinding(vhost, info)) == nil {
			return true, nil
		}
	}
	live, found, err := c.findBinding(ctx, vhost, b)
	if err != nil || !found {
		return x.mayHaveReachedBroker, err
	}
	info.PropertiesKey = live.PropertiesKey
	return true, ignoreNotFound(x.finish(x.api().DeleteBinding(vhost, info)))
}

func (c *Client) findBinding(ctx context.Context, vhost string, b rmqtopology.Binding) (wireBinding, bool, error) {
	response, err := get[[]wireBinding](c.newCall(ctx, opRead, object{kindBinding, describeBinding(b)}, vhost), nil,
		"bindings", vhost, "e", b.Source, destinationType(b)[:1], b.Destination)
	for _, w := range response {
		if sameBinding(w.binding(), b) {
			return w, true, nil
		}
	}
	return wireBinding{}, false, ignoreNotFound(err)
}

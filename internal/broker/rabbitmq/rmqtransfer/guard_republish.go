package rmqtransfer

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// visibleRoutes is what the management API shows of a vhost. Both fields are nil without it.
type visibleRoutes struct {
	routing  *routes.Map
	settings routes.SettingsOf
}

// WithKeyChecks adds checks to o that refuse a message if its consumer could lose it after a move through the default
// exchange. That move changes the message's routing key to the queue's name.
func (q Queue) WithKeyChecks(ctx context.Context, o *Options) {
	q.addKeyChecks(ctx, o, func() vhostInfo { return q.vhostInfo(ctx, nil, true) })
}

// addKeyChecks reads the routes only when a message needs them.
func (q Queue) addKeyChecks(ctx context.Context, o *Options, connect func() vhostInfo) {
	load := sync.OnceValue(func() (v visibleRoutes) {
		if f := connect(); f.api != nil {
			v.routing, v.settings, _ = f.api.Follow(ctx, f.vhost) // each check knows what to do without routes
		}
		return v
	})

	q.addRepublishCheck(o, load)
	q.addSpringCheck(o, load)
}

// addRepublishCheck refuses a message whose consumer retries or dead-letters by republishing with the message's routing
// key, through an exchange that has no route for the queue's name. Without the management API it refuses nothing.
func (q Queue) addRepublishCheck(o *Options, load func() visibleRoutes) {
	if o.Exchange != "" {
		return
	}

	queue, check := o.RoutingKey, o.Check
	o.Check = func(d *amqp091.Delivery) error {
		if q.mayBeRepublishedByKey(d, queue) {
			if err := load().checkRepublished(d, queue); err != nil {
				return err
			}
		}
		if check != nil {
			return check(d)
		}
		return nil
	}
}

// mayBeRepublishedByKey reports whether another client than our consumer may have sent a dead letter to its queue, with
// the key that it had in the work queue.
func (q Queue) mayBeRepublishedByKey(d *amqp091.Delivery, queue string) bool {
	isNamedAfterQueue := d.RoutingKey == queue || d.RoutingKey == q.source.Name
	isOurs := d.Headers[topology.HeaderCause] != nil
	if q.isHold || d.Exchange == "" || isNamedAfterQueue || isOurs {
		return false
	}

	headers := amqp.PlainHeaders(d.Headers)
	isFailure := func(death rmqtopology.Death) bool {
		return death.Reason != rmqtopology.DeathExpired || death.Queue == queue
	}
	if slices.ContainsFunc(rmqtopology.Deaths(headers), isFailure) {
		return false // the broker has dead-lettered it
	}

	origin := rmqtopology.OriginOf(headers, d.Body, q.manifest.Headers)
	return !origin.KeyKnown || origin.RoutingKey == d.RoutingKey
}

// checkRepublished returns a [RepublishRouteError] if the routes confirm [Queue.mayBeRepublishedByKey], and show that
// the next such copy would reach no queue.
func (v visibleRoutes) checkRepublished(d *amqp091.Delivery, queue string) error {
	if v.routing == nil {
		return nil
	}

	// A key that does not lead to the queue is a fixed key of the consumer, which a move does not change.
	bindings := v.routing.Inbound(queue)
	leadsToQueue := func(exchange string) bool {
		reached := v.routing.Publish(exchange, routes.Message{Key: d.RoutingKey, AnyHeaders: true})
		return slices.Contains(reached.Certain, queue)
	}
	original := slices.IndexFunc(bindings, func(b rmqtopology.Binding) bool { return leadsToQueue(b.Source) })
	if original < 0 {
		return nil
	}

	for _, exchange := range v.clientExchanges(d) {
		// An exchange that leads to the work queue took the message's first publish.
		isUnroutable := v.routing.Publish(exchange, routes.Message{Key: queue, AnyHeaders: true}).IsEmpty()
		if isUnroutable && v.routing.Exists(exchange) && !leadsToQueue(exchange) {
			return RepublishRouteError{queue: queue, exchange: exchange, originalExchange: bindings[original].Source}
		}
	}
	return nil
}

// clientExchanges lists the exchanges to which a client published a message with its present key: to dead-letter it,
// and to make it wait. It is empty if the broker brought the message to its queue.
func (v visibleRoutes) clientExchanges(d *amqp091.Delivery) []string {
	exchanges := []string{d.Exchange}
	var byBroker []string
	for _, wait := range rmqtopology.Deaths(amqp.PlainHeaders(d.Headers)) {
		if exchange, ok := v.settings(wait.Queue)[rmqtopology.ArgDeadLetterExchange].(string); ok {
			byBroker = append(byBroker, exchange)
		}
		if slices.Contains(wait.RoutingKeys, d.RoutingKey) {
			exchanges = append(exchanges, wait.Exchange)
		}
	}

	if slices.Contains(byBroker, d.Exchange) {
		return nil
	}
	return slices.DeleteFunc(exchanges, func(exchange string) bool { return slices.Contains(byBroker, exchange) })
}

// RepublishRouteError says that a consumer's copy of a message would be unroutable if the message failed again.
type RepublishRouteError struct{ queue, exchange, originalExchange string }

func (e RepublishRouteError) Error() string {
	return fmt.Sprintf("the message would be lost if it failed again in queue %[1]q. A client republished it to exchange "+
		"%[2]q with its routing key. The move changes that key to %[1]q, which has no route there. Bind that key in every "+
		"exchange that retries and dead letters pass, replay through exchange %[3]q with the message's own key, or accept "+
		"the loss", e.queue, e.exchange, e.originalExchange)
}

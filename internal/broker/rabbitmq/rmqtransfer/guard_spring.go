package rmqtransfer

import (
	"context"
	"fmt"
	"strings"
	"sync"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// WithSpringCheck makes a message fail if Spring AMQP could lose it after a move to a work queue by name. Unless its
// recoverer has a fixed key, it republishes with a prefix before the message's routing key, "error." by default. The
// move changes that key, and Spring acks a message even if its copy has no route.
func (q Queue) WithSpringCheck(ctx context.Context, o *Options) {
	q.addSpringCheck(o, func() (*routes.Map, error) { return q.facts(ctx, nil, true).routes(ctx) })
}

func (q Queue) addSpringCheck(o *Options, load func() (*routes.Map, error)) {
	queue, check := o.RoutingKey, o.Check
	if _, topic := q.targetQueue(queue); o.Exchange != "" || topic.WorkQueue.Name != queue {
		return
	}
	load = sync.OnceValues(load)
	o.Check = func(d *amqp091.Delivery) error {
		key, _ := d.Headers[topology.HeaderSpringRoutingKey].(string)
		if prefix, derived := strings.CutSuffix(d.RoutingKey, key); derived && key != "" && prefix != "" && key != queue {
			next := routes.Message{Key: prefix + queue, AnyHeaders: true}
			if vhost, _ := load(); vhost == nil || len(vhost.Publish(d.Exchange, next).Certain) == 0 {
				return SpringRouteError{queue, d.Exchange, next.Key}
			}
		}
		if check != nil {
			return check(d)
		}
		return nil
	}
}

// SpringRouteError says that a message's next failure is not known to have a route.
type SpringRouteError struct{ queue, exchange, key string }

func (e SpringRouteError) Error() string {
	return fmt.Sprintf("if the message failed again in queue %q, Spring AMQP would republish it to exchange %q with the "+
		"key %q, which is not known to have a route. Add that route (the check needs the management API), replay through "+
		"the original exchange, or accept the loss", e.queue, e.exchange, e.key)
}

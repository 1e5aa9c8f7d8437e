package rmqtransfer

import (
	"fmt"
	"strings"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// addSpringCheck adds a check to o that refuses a message if Spring AMQP could lose it after a move to a work queue
// through the default exchange. Spring's RepublishMessageRecoverer republishes a failed message. If it has no fixed
// routing key, it uses the message's key with a prefix, "error." by default. The move changes the message's key to the
// queue's name, so the republished copy may have no route. Spring acks the message even then.
func (q Queue) addSpringCheck(o *Options, load func() visibleRoutes) {
	queue, check := o.RoutingKey, o.Check
	if _, topic := q.targetQueue(queue); o.Exchange != "" || topic.WorkQueue.Name != queue {
		return
	}
	o.Check = func(d *amqp091.Delivery) error {
		key, _ := d.Headers[topology.HeaderSpringRoutingKey].(string)
		if prefix, hasOriginalKey := strings.CutSuffix(d.RoutingKey, key); hasOriginalKey && key != "" && prefix != "" &&
			key != queue {
			republishedMsg := routes.Message{Key: prefix + queue, AnyHeaders: true}
			if routing := load().routing; routing == nil || len(routing.Publish(d.Exchange, republishedMsg).Certain) == 0 {
				return SpringRouteError{queue, d.Exchange, republishedMsg.Key}
			}
		}
		if check != nil {
			return check(d)
		}
		return nil
	}
}

// SpringRouteError says that Spring AMQP's copy of a message may be unroutable if the message fails again.
type SpringRouteError struct{ queue, exchange, key string }

func (e SpringRouteError) Error() string {
	return fmt.Sprintf("if the message failed again in queue %q, Spring AMQP would republish it to exchange %q with the "+
		"key %q, which is not known to have a route. Add that route (the check needs the management API), replay through "+
		"the original exchange, or accept the loss", e.queue, e.exchange, e.key)
}

package rmqadmin

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// ErrOtherCluster says that an AMQP endpoint belongs to another cluster than the management API.
var ErrOtherCluster = errors.New("AMQP and the management API reach different brokers")

// CheckSameCluster returns [ErrOtherCluster] if the configured AMQP endpoints reach another cluster than the management
// API. Any other failure proves nothing and is ignored, such as a user who may declare no queue. The check declares a
// temporary queue that is named after the given queue. After one success it does nothing.
func (c *Client) CheckSameCluster(ctx context.Context, vhost, queue string) error {
	if c.amqp == nil {
		return nil
	}
	_, err, _ := c.vhostChecks.Do("same cluster "+vhost, func() (any, error) {
		for _, endpoint := range c.nearest(c.Endpoint(ctx), c.amqp.endpoints) {
			if c.view.isClusterChecked.Load() {
				break
			}
			conn, err := c.amqp.dial(ctx, endpoint, vhost, queue, true)
			if err == nil {
				_ = conn.Close(ctx)
			}
			switch {
			case errors.Is(err, ErrOtherCluster):
				return nil, fmt.Errorf("%w: a queue that was declared through %s does not exist at %s. Set the provider's "+
					"rabbitmq.amqp_endpoints to the addresses of that broker. If it is not set, it comes from "+
					"REDELIVER_RABBITMQ_AMQP_ENDPOINTS, in every alias", err, endpoint, c.endpoints[c.Endpoint(ctx)])
			case err == nil, isRefusedDeclare(err):
				c.view.isClusterChecked.Store(true)
			}
		}
		return nil, nil
	})
	return err
}

// isRefusedDeclare reports whether the broker closed a channel, as for a missing permission or a limit.
func isRefusedDeclare(err error) bool {
	reply, isReply := errors.AsType[*amqp091.Error](err)
	_, isRefusedLogin := errors.AsType[*amqp.DialError](err) // it has the code of a missing permission
	return isReply && reply.Server && reply.Recover && !isRefusedLogin
}

// verifySameBroker proves that a connection leads to the broker of the management API. Names prove nothing: two brokers
// may have the same cluster name and queues, and the nodes of an unnamed cluster each report their own name. An
// exclusive queue that is declared over the connection has to show in the API.
func (c *Client) verifySameBroker(ctx context.Context, conn *amqp.Conn, vhost, queue string) error {
	// Try the names that a user with few permissions is likely to have: those that start like the queue's, and those of
	// a migration.
	const randomBytes = 27
	name := strings.ToValidUTF8(queue[:min(len(queue), maxNameBytes-randomBytes-len(topology.MigratingSuffix))], "") +
		"-" + strings.ToLower(rand.Text())
	err := c.findThroughBoth(ctx, conn, vhost, name)
	if isRefusedDeclare(err) {
		err = c.findThroughBoth(ctx, conn, vhost, name+topology.MigratingSuffix)
	}
	return err
}

func (c *Client) findThroughBoth(ctx context.Context, conn *amqp.Conn, vhost, name string) error {
	ch, err := conn.Channel()
	if err != nil {
		return err
	}
	defer ch.Close()
	if _, err := ch.QueueDeclare(name, false, true, true, false, amqp091.Table{"x-queue-type": "classic"}); err != nil {
		return fmt.Errorf("declaring a queue to check that AMQP and the management API reach the same broker: %w", err)
	}
	defer func() { _, _ = ch.QueueDelete(name, false, false, false) }()
	for start := time.Now(); ; {
		isLate := time.Since(start) > sameBrokerTimeout
		if _, err := c.queue(ctx, vhost, name); !errors.Is(err, ErrNotFound) {
			return err
		}
		if isLate {
			return ErrOtherCluster
		}
		if err := sleep.For(ctx, sameBrokerPoll); err != nil {
			return err
		}
	}
}

package rmqadmin

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"sync"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// amqpCounter reads current queue depths with passive declares. A passive declare counts only ready messages: it omits
// unacked messages and messages that wait to be dead-lettered. The counter opens one connection per vhost when it is
// first needed and keeps it.
type amqpCounter struct {
	client      *Client
	cfg         Config
	endpoints   []*url.URL
	dialTimeout time.Duration
	// discovery is set if the endpoints were discovered instead of configured.
	discovery *discoveredAMQP

	mu     sync.Mutex
	vhosts map[string]*amqpVHost
}

// amqpVHost is the connection to one vhost. A request can only be cancelled by closing the connection, so a caller
// holds the semaphore in the field lock while it uses the connection. Closing it then disturbs no other caller.
type amqpVHost struct {
	lock chan struct{}
	conn *amqp.Conn
	// managementEndpoint is the client's endpoint when the connection was opened. The connection follows it.
	managementEndpoint int
}

// amqpDepth is the result of a passive declare.
type amqpDepth struct {
	exists              bool
	messages, consumers int
}

// getTimeout is how long a queue without a leader may block the vhost's connection.
const getTimeout = 2 * time.Second

func (c *Client) newAMQPCounter(endpoints []*url.URL) *amqpCounter {
	return &amqpCounter{
		client: c, cfg: c.cfg, endpoints: endpoints, dialTimeout: dialTimeout, vhosts: map[string]*amqpVHost{},
	}
}

// depths asks for the depth of each queue. Any permission on a queue is enough on most versions; 4.2 and 4.3.0 require
// the configure permission.
func (a *amqpCounter) depths(ctx context.Context, vhost string, queues []string) (map[string]amqpDepth, error) {
	if len(queues) == 0 {
		return map[string]amqpDepth{}, nil
	}
	v := a.vhost(vhost)
	if err := acquire(ctx, v.lock); err != nil {
		return nil, ctx.Err()
	}
	defer release(v.lock)
	// Another call may have found the discovered listener unusable while this call waited for the lock.
	if a.discovery != nil && a.discovery.hasFailed.Load() {
		return nil, errDiscoveryFailed
	}
	if current := a.client.Endpoint(ctx); current != v.managementEndpoint {
		v.disconnect()
		v.managementEndpoint = current
	}
	ctx, cancel := context.WithTimeout(ctx, a.cfg.RequestTimeout)
	defer cancel()
	for round := 0; ; round++ {
		isReused := v.conn != nil
		out, err := a.declarePassively(ctx, v, vhost, queues)
		switch {
		case err == nil:
			return out, nil
		case ctx.Err() != nil:
			v.disconnect()
			return nil, fmt.Errorf("%w (%w)", ctx.Err(), err)
		case round >= a.cfg.MaxRetries && !isReused,
			// Give up after the last retry or a permanent error. If a reused connection logged in with a token, even a
			// permanent error is retried, because a new connection uses the current token.
			(amqp.IsRefusal(err) || connerr.IsPermanent(err)) && (!isReused || a.cfg.Token == nil):
			if a.discovery != nil {
				a.discovery.fail()
			}
			return nil, err
		}
		v.disconnect()
		if isReused {
			// The reused connection may have died while it was idle, so reconnect without a pause.
			continue
		}
		if sleep.For(ctx, backoff(round)) != nil {
			return nil, err
		}
	}
}

func (a *amqpCounter) vhost(name string) *amqpVHost {
	a.mu.Lock()
	defer a.mu.Unlock()
	v := a.vhosts[name]
	if v == nil {
		v = &amqpVHost{lock: make(chan struct{}, 1)}
		a.vhosts[name] = v
	}
	return v
}

func (a *amqpCounter) declarePassively(
	ctx context.Context, v *amqpVHost, vhost string, queues []string,
) (map[string]amqpDepth, error) {
	if v.conn == nil || v.conn.IsClosed() {
		if err := a.connect(ctx, v, vhost, queues[0]); err != nil {
			return nil, err
		}
	}
	// amqp091's requests take no context. Closing the socket ends them at once.
	defer context.AfterFunc(ctx, v.conn.Abandon)()

	out := make(map[string]amqpDepth, len(queues))
	var channel *amqp091.Channel
	defer func() {
		if channel != nil {
			_ = channel.Close()
		}
	}()
	for _, name := range queues {
		if channel == nil {
			var err error
			channel, err = v.conn.Channel()
			if err != nil {
				return nil, fmt.Errorf("reading the exact depth of queue %q in vhost %q over AMQP: %w", name, vhost, err)
			}
		}
		q, err := channel.QueueDeclarePassive(name, true, false, false, false, nil)
		var refusal *amqp091.Error
		switch {
		case err == nil:
			out[name] = amqpDepth{exists: true, messages: q.Messages, consumers: q.Consumers}
		case errors.As(err, &refusal) && refusal.Code == amqp091.NotFound:
			out[name] = amqpDepth{}
			channel = nil // the broker closed it
		default:
			channel = nil
			return nil, fmt.Errorf("reading the exact depth of queue %q in vhost %q over AMQP as %s: %w%s", name, vhost, a.cfg.amqpIdentity(), err, amqpAdvice(refusal))
		}
	}
	return out, nil
}

// basicGet sends a basic.get if the vhost's connection is open, and requeues any message that it gets. If the broker
// refuses, the result answered is false.
func (a *amqpCounter) basicGet(ctx context.Context, vhost, queue string) (answered, isEmpty bool) {
	v := a.vhost(vhost)
	if acquire(ctx, v.lock) != nil {
		return false, false
	}
	defer release(v.lock)
	if v.conn == nil {
		return false, false
	}
	ctx, cancel := context.WithTimeout(ctx, getTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, v.conn.Abandon)()
	channel, err := v.conn.Channel()
	if err != nil {
		return false, false
	}
	defer channel.Close()
	message, err := v.conn.Get(channel, queue)
	if message != nil {
		// If the nack fails, closing the channel requeues the message.
		_ = message.Nack(false, true)
	}
	return err == nil, err == nil && message == nil
}

func amqpAdvice(refusal *amqp091.Error) string {
	switch {
	case refusal == nil:
		return ""
	case refusal.Code == amqp091.AccessRefused:
		return "; give the user a permission on this queue (configure, on some versions), or remove amqp_endpoints to use statistics instead"
	case refusal.Code == amqp091.ResourceLocked:
		return "; the queue is exclusive to another connection and is deleted when that closes"
	}
	return ""
}

// connect tries the endpoints in turn.
func (a *amqpCounter) connect(ctx context.Context, v *amqpVHost, vhost, queue string) error {
	e := &UnreachableError{Op: "connect to", Object: "RabbitMQ over AMQP", VHost: vhost, Tries: 1}
	for _, endpoint := range a.client.nearest(v.managementEndpoint, a.endpoints) {
		// CheckSameCluster verifies configured endpoints.
		conn, err := a.dial(ctx, endpoint, vhost, queue, a.discovery != nil)
		if err == nil {
			v.conn = conn
			if a.discovery != nil {
				a.discovery.verifiedEndpoint.Store(endpoint)
			}
			return nil
		}
		if dialErr, ok := errors.AsType[*amqp.DialError](err); ok {
			err = amqp.FormatReply(dialErr.Err) // e names the endpoint
		}
		if advice := a.cfg.amqpLoginAdvice(err); advice != "" {
			err = fmt.Errorf("%w (%s)", err, advice)
		}
		e.Endpoints = append(e.Endpoints, endpoint.String())
		e.Causes = append(e.Causes, err)
	}
	return e
}

// disconnect closes the connection. The caller holds v.lock.
func (v *amqpVHost) disconnect() {
	if v.conn != nil {
		v.conn.Abandon()
	}
	v.conn = nil
}

func (a *amqpCounter) close() {
	a.mu.Lock()
	vhosts := a.vhosts
	a.vhosts = map[string]*amqpVHost{}
	a.mu.Unlock()
	for _, v := range vhosts {
		v.lock <- struct{}{}
		if v.conn != nil {
			_ = v.conn.Close(context.Background())
		}
		v.disconnect()
		<-v.lock
	}
}

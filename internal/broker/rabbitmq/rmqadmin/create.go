package rmqadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"time"

	rabbithole "github.com/michaelklishin/rabbit-hole/v3"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Outcome is the result of declaring a queue or an exchange.
type Outcome int

const (
	// Unknown: the object exists as declared, but the response to an earlier try of this call was lost, and that try
	// may have created it. A caller that saw in the same Terraform run that the object was missing may treat this as
	// Created. Any other caller must not delete the object on the assumption that it created it. No caller may treat
	// this as Existed.
	Unknown Outcome = iota
	// Created: this call made the object.
	Created
	// Existed: the object already existed, and RabbitMQ found it equivalent.
	Existed
)

// CreateQueue is [Client.DeclareQueue] for callers that need not know whether the queue was there before.
func (c *Client) CreateQueue(ctx context.Context, vhost string, q rmqtopology.Queue) error {
	_, err := c.DeclareQueue(ctx, vhost, q)
	return err
}

// DeclareQueue creates a durable queue with exactly q's arguments. It returns an [*InequivalentError] if RabbitMQ finds
// that an existing queue differs. Success does not prove that they are equal: RabbitMQ does not compare every argument.
//
// If this client deleted the queue, DeclareQueue waits until a second has passed since: see recreate.go.
func (c *Client) DeclareQueue(ctx context.Context, vhost string, q rmqtopology.Queue) (Outcome, error) {
	defer c.view.onQueueDeclared(vhost, q.Name)
	return c.declareQueue(ctx, vhost, q)
}

// declareQueue does not tell the view.
func (c *Client) declareQueue(ctx context.Context, vhost string, q rmqtopology.Queue) (Outcome, error) {
	x := c.newCall(ctx, opCreate, object{kindQueue, q.Name}, vhost)
	if err := checkName(x.object.String(), vhost, q.Name); err != nil {
		return Unknown, err
	}
	if exchange, ok := q.Arguments[rmqtopology.ArgDeadLetterExchange].(string); ok {
		x.deadLetterExchange = cmp.Or(exchange, rmqtopology.DefaultExchange)
	}

	if err := c.awaitConsumersGone(ctx, vhost, q.Name); err != nil {
		return Unknown, x.newError(nil, 0, err)
	}
	err := x.finish(x.api().DeclareQueue(vhost, q.Name, rabbithole.QueueSettings{
		Durable: true, Arguments: maps.Clone(q.Arguments),
	}))
	if reason, ok := inequivalenceReason(err); ok {
		return Existed, &InequivalentError{VHost: vhost, Queue: q.Name, Reason: reason}
	}
	outcome := x.outcome(err)
	// Check that an existing quorum queue has a leader. An interrupted declaration leaves a queue without one.
	if err == nil && outcome != Created && q.Type == rmqtopology.Quorum {
		err = c.RequireLeaders(ctx, vhost, q.Name)
	}
	return outcome, err
}

// outcome interprets the status of a declaration: 201 if RabbitMQ created the object, and 204 if it existed. A 204 to a
// retry proves neither if the first response was lost.
func (x *call) outcome(err error) Outcome {
	switch {
	case err == nil && x.response.status == http.StatusCreated:
		return Created
	case err == nil && !x.mayHaveReachedBroker:
		return Existed
	default:
		return Unknown
	}
}

// checkName refuses a name with line breaks. RabbitMQ strips them, so the object could not be found again. All other
// validation is left to package rmqtopology and the broker.
func checkName(object, vhost, name string) error {
	if strings.ContainsAny(name, "\r\n") {
		return fmt.Errorf("cannot create %s in vhost %q: the name has a line break in it, which RabbitMQ would drop; choose another name", object, vhost)
	}
	return nil
}

// inequivalenceReason reports whether a declaration was refused because a different object has the name. RabbitMQ has
// no code for it, only a 400 and a reason. The reason is the AMQP error text, which has not changed since 2.x.
func inequivalenceReason(err error) (reason string, ok bool) {
	var e *Error
	if errors.As(err, &e) && e.Status == http.StatusBadRequest && strings.HasPrefix(e.Reason, "inequivalent arg ") {
		return e.Reason, true
	}
	return "", false
}

// ignoreNotFound returns nil for [ErrNotFound], and any other error unchanged.
func ignoreNotFound(err error) error {
	if errors.Is(err, ErrNotFound) {
		return nil
	}
	return err
}

// DeleteQueue deletes a queue and its messages. The queue may be gone already. [Client.SafeDelete] checks for messages
// first.
func (c *Client) DeleteQueue(ctx context.Context, vhost, name string) error {
	return ignoreNotFound(c.deleteQueue(ctx, vhost, name, false))
}

func (c *Client) deleteQueue(ctx context.Context, vhost, name string, ifEmpty bool) error {
	defer func() { c.deletionTimes.set(objectKey{vhost, name}, time.Now()) }()
	defer c.view.onQueueDeleted(vhost, name)
	x := c.newCall(ctx, opDelete, object{kindQueue, name}, vhost)
	return x.finish(x.api().DeleteQueue(vhost, name, rabbithole.QueueDeleteOptions{IfEmpty: ifEmpty}))
}

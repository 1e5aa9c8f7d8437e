package rmqadmin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// A quorum queue without a leader looks healthy: RabbitMQ lists it as running, and a passive declare counts 0 messages.
// It may be recovering, with all its messages. Or its declaration was cut off, and it will never accept a message.

// leaderTimeout is how long a quorum queue may take to answer.
const leaderTimeout = 10 * time.Second

// NoLeaderError says that a quorum queue does not answer.
type NoLeaderError struct{ VHost, Queue string }

func (e *NoLeaderError) Error() string {
	return fmt.Sprintf("quorum queue %q in vhost %q has no leader and takes no messages. If nodes are down or starting, "+
		"try again when they are up. If a killed apply created the queue, it is empty: delete it, and apply again",
		e.Queue, e.VHost)
}

// RequireLeaders returns a [*NoLeaderError] for a quorum queue that neither reports statistics nor answers. A missing
// queue is not an error.
func (c *Client) RequireLeaders(ctx context.Context, vhost string, queues ...string) error {
	for _, name := range queues {
		if err := c.requireLeader(ctx, vhost, name, true); err != nil {
			return err
		}
	}
	return nil
}

func (c *Client) requireLeader(ctx context.Context, vhost, name string, trustsStatistics bool) error {
	for start := time.Now(); ; {
		q, err := c.queue(ctx, vhost, name)
		if err != nil || q.Type != rmqtopology.Quorum {
			return ignoreNotFound(err)
		}
		if trustsStatistics {
			// A queue that reports reductions (Erlang's measure of a process's work) has a leader. Message counts of 0
			// do not prove that, because they may be left from a deleted queue of the same name.
			if valueOrZero(q.Reductions) > 0 {
				return nil
			}
			if list, err := c.countList.readFresh(ctx, vhost); err != nil || list[name].Total > 0 {
				return err
			}
		}
		if answered, _, err := c.askLeader(ctx, vhost, name); answered || err != nil {
			return err
		}
		// If the leader's node has just left, the remaining majority is electing another.
		mayElect := len(q.Online) < len(q.Members) && 2*len(q.Online) > len(q.Members)
		if !mayElect || time.Since(start) >= c.restartTimeout || c.pause(ctx, restartInterval) != nil {
			return &NoLeaderError{vhost, name}
		}
	}
}

// RequireAnswer is [Client.RequireLeaders] for a queue that is about to get another queue's traffic. It trusts no
// statistics, because they can be those of a deleted queue of the same name.
func (c *Client) RequireAnswer(ctx context.Context, vhost, queue string) error {
	return c.requireLeader(ctx, vhost, queue, false)
}

// DeleteHalfDeclared deletes a queue that has no leader. The caller must know that a killed Terraform run was declaring
// it, so that it never had a message.
func (c *Client) DeleteHalfDeclared(ctx context.Context, vhost, queue string) (deleted bool, err error) {
	if err := c.RequireLeaders(ctx, vhost, queue); !errors.As(err, new(*NoLeaderError)) {
		return false, err
	}
	// RabbitMQ 3.10 counts no member of such a queue as online, although its nodes run.
	live, err := c.Queue(ctx, vhost, queue)
	if err == nil && len(live.Online) > 0 {
		err = c.AwaitMembers(ctx, vhost, queue)
	}
	if ignoreNotFound(err) != nil {
		return false, err
	}
	return true, c.DeleteQueue(ctx, vhost, queue)
}

// leaderConfirmsEmpty reports whether a quorum queue's leader confirms that no message is ready. It prefers the open
// AMQP connection, because the management API opens a connection for each basic.get.
func (c *Client) leaderConfirmsEmpty(ctx context.Context, vhost, queue string) (bool, error) {
	counter := c.amqp
	if counter == nil {
		// Ignore the error, because askLeader below works without AMQP.
		counter, _ = c.findAMQP(ctx)
	}
	if counter != nil {
		if answered, isEmpty := counter.basicGet(ctx, vhost, queue); answered {
			return isEmpty, nil
		}
	}
	_, isEmpty, err := c.askLeader(ctx, vhost, queue)
	return isEmpty, err
}

// askLeader sends a basic.get to a quorum queue that seems empty. No other request fails without a leader. A message
// that has just arrived is requeued. If the broker refuses the request, the result answered is still true. The result
// isEmpty is then true only if the refusal came from the leader, as for a queue with a single active consumer. A
// permission error proves nothing, because RabbitMQ checks permissions without the leader.
func (c *Client) askLeader(ctx context.Context, vhost, queue string) (answered, isEmpty bool, err error) {
	timeoutCtx, cancel := context.WithTimeout(ctx, c.leaderTimeout)
	defer cancel()
	x := c.newCall(timeoutCtx, opRead, object{kindQueue, queue}, vhost)
	const request = `{"count": 1, "ackmode": "ack_requeue_true", "encoding": "base64", "truncate": 1}`
	err = x.send(http.MethodPost, nil, []byte(request), "queues", vhost, queue, "get")
	var refusal *Error
	switch {
	case err == nil:
		return true, strings.TrimSpace(string(x.response.body)) == "[]", nil
	case errors.As(err, &refusal) && refusal.Status >= http.StatusBadRequest && refusal.Status < http.StatusInternalServerError:
		answered = !strings.HasPrefix(refusal.Reason, "541 ") // AMQP's code for an internal error
		return answered, answered && refusal.Status == http.StatusBadRequest, nil
	case ctx.Err() == nil &&
		(timeoutCtx.Err() != nil || refusal != nil && refusal.Status == http.StatusInternalServerError):
		return false, false, nil
	default:
		return false, false, err
	}
}

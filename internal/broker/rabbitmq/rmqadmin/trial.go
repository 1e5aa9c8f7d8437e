package rmqadmin

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

const (
	// trialTimeout bounds the removal of the temporary object of a trial, a declaration that only tests whether the
	// broker accepts it. The removal does not end with the caller's context. A queue whose removal failed expires after
	// trialExpiry.
	trialTimeout = 30 * time.Second
	trialExpiry  = int64(time.Minute / time.Millisecond)
	maxNameBytes = 255
)

// TryQueue declares a queue like q under a temporary name, and deletes it at once. The result refusal is why RabbitMQ
// rejects its arguments, in RabbitMQ's words, or "" if it accepts them. The error is [ErrUnauthorized] if this user may
// not declare the queue.
func (c *Client) TryQueue(ctx context.Context, vhost string, q rmqtopology.Queue) (refusal string, err error) {
	trial := rmqtopology.Queue{Name: trialName(q.Name), Type: q.Type, Arguments: topology.Arguments{rmqtopology.ArgExpires: trialExpiry}}
	maps.Copy(trial.Arguments, q.OnOneNode().Arguments)
	for _, key := range []string{rmqtopology.ArgDeadLetterExchange, rmqtopology.ArgDeadLetterKey} {
		// Leave out the dead-letter route, because it would need permissions on the exchange too.
		if _, ok := trial.Arguments[key].(string); ok {
			delete(trial.Arguments, key)
		}
	}
	_, err = c.DeclareQueue(ctx, vhost, trial)
	return finishTrial(ctx, err, trial.Name, q.Name, func(ctx context.Context) error {
		return c.DeleteQueue(ctx, vhost, trial.Name)
	})
}

// TryExchange is [Client.TryQueue] for an exchange: its type may not be installed.
func (c *Client) TryExchange(ctx context.Context, vhost string, e LiveExchange) (refusal string, err error) {
	trial := e
	trial.Name = trialName(e.Name)
	err = c.CreateExchange(ctx, vhost, trial)
	return finishTrial(ctx, err, trial.Name, e.Name, func(ctx context.Context) error {
		return c.DeleteExchange(ctx, vhost, trial.Name)
	})
}

// CheckPermissions returns [ErrUnauthorized] unless the user has the configure, write and read permissions on a name.
func (c *Client) CheckPermissions(ctx context.Context, vhost, name string) error {
	if c.allowsAnyName(ctx, vhost) {
		return nil
	}
	return c.tryPermissions(ctx, vhost, name)
}

// CheckBind returns [ErrUnauthorized] unless the user may read a binding's source and write to its destination. It
// creates nothing: it binds each end to a missing exchange, and RabbitMQ checks the permissions first. That exchange is
// named like the temporary objects of a migration of the given queue. If the user has no permissions on such names, a
// denial proves nothing and is ignored.
func (c *Client) CheckBind(ctx context.Context, vhost, queue string, b rmqtopology.Binding) error {
	if b.Source == "" || c.allowsAnyName(ctx, vhost) {
		return nil
	}
	missingExchange := trialName(queue) + topology.MigratingSuffix
	sourceProbe, destinationProbe := b, b
	sourceProbe.Destination, sourceProbe.DestinationType = missingExchange, rmqtopology.BindingToExchange
	destinationProbe.Source = missingExchange
	for _, trial := range []rmqtopology.Binding{sourceProbe, destinationProbe} {
		x := c.newCall(ctx, opBind, object{kindBinding, describeBinding(b)}, vhost)
		err := x.finish(x.api().DeclareBinding(vhost, bindingInfo(trial)))
		if errors.Is(err, ErrUnauthorized) && c.tryPermissions(ctx, vhost, missingExchange) == nil {
			return fmt.Errorf("the change rebinds %q to %q, which needs the read permission on the first and the write "+
				"permission on the second: %w", b.Source, b.Destination, err)
		}
	}
	return ctx.Err()
}

// DeniesDeadLetterExchange reports whether the user could declare a queue, but not with its dead-letter exchange. It
// creates nothing.
func (c *Client) DeniesDeadLetterExchange(ctx context.Context, vhost string, q rmqtopology.Queue) bool {
	if c.HasAllPermissions(ctx, vhost) {
		return false
	}

	// RabbitMQ checks the dead-letter exchange only for a queue that does not exist.
	name := q.Name
	if _, exists, _ := c.View().FindQueue(ctx, vhost, name); exists {
		name = trialName(name)
	}

	exchange, _ := q.Arguments[rmqtopology.ArgDeadLetterExchange].(string)
	isDenied := errors.Is(c.tryDeclare(ctx, vhost, name, exchange), ErrUnauthorized)
	return isDenied && c.tryPermissions(ctx, vhost, name) == nil
}

// HasAllPermissions reports whether the user may use any name. An administrator can read that, and sends no trial.
func (c *Client) HasAllPermissions(ctx context.Context, vhost string) bool {
	if user, err := c.Administrator(ctx); err == nil {
		all, _ := c.View().Permissions(ctx) // the trial below does not need them
		if all[UserInVHost{User: user, VHost: vhost}] == (Permissions{Configure: ".*", Write: ".*", Read: ".*"}) {
			return true
		}
	}
	return c.allowsAnyName(ctx, vhost)
}

// allowsAnyName reports whether the user has all permissions on a random name, as most users do. It asks once per
// vhost.
func (c *Client) allowsAnyName(ctx context.Context, vhost string) bool {
	ask := func() bool { return c.tryPermissions(ctx, vhost, strings.ToLower(rand.Text())) == nil }
	askOnce := c.anyNameChecks.getOrCreate(vhost, func() func() bool { return sync.OnceValue(ask) })
	return askOnce()
}

// tryPermissions returns [ErrUnauthorized] unless the user has all three permissions on a name.
func (c *Client) tryPermissions(ctx context.Context, vhost, name string) error {
	return c.tryDeclare(ctx, vhost, name, name)
}

// tryDeclare creates nothing: it declares a queue with an invalid TTL, and RabbitMQ checks the permissions first.
func (c *Client) tryDeclare(ctx context.Context, vhost, name, deadLetterExchange string) error {
	_, err := c.declareQueue(ctx, vhost, rmqtopology.Queue{Name: name, Arguments: topology.Arguments{
		rmqtopology.ArgQueueType: string(rmqtopology.Classic), rmqtopology.ArgDeadLetterExchange: deadLetterExchange,
		rmqtopology.ArgMessageTTL: int64(-1),
	}})
	if errors.Is(err, ErrUnauthorized) {
		return err
	}
	return ctx.Err()
}

// trialName returns a temporary name that starts with name, so that the same permissions apply as far as possible. It
// is ASCII: RabbitMQ 4.0 answers 500 instead of 400 if its refusal names a non-ASCII queue.
func trialName(name string) string {
	if i := strings.IndexFunc(name, func(r rune) bool { return r > unicode.MaxASCII }); i >= 0 {
		name = name[:i]
	}
	suffix := "-trial-" + strings.ToLower(rand.Text()[:12])
	return name[:min(len(name), maxNameBytes-len(suffix))] + suffix
}

// limitReached matches the refusals for a vhost's or the cluster's limit of queues or exchanges.
var limitReached = regexp.MustCompile(`(queue|exchange) limit .* is reached`)

// finishTrial interprets the result of a trial declaration, and removes the temporary object.
func finishTrial(
	ctx context.Context, declareErr error, trial, name string, remove func(context.Context) error,
) (refusal string, err error) {
	var e *Error
	// A 400 means that the broker refuses the settings. Reaching a limit of objects is not a refusal, because the
	// real object may replace an existing object.
	if errors.As(declareErr, &e) && e.Status == http.StatusBadRequest && !limitReached.MatchString(e.Reason) {
		return strings.ReplaceAll(e.Reason, trial, name), nil
	}
	if errors.As(declareErr, &e) && e.Status >= http.StatusBadRequest && e.Status < http.StatusInternalServerError &&
		!e.Is(ErrUnauthorized) {
		return "", nil // the vhost does not exist yet, or a limit is reached
	}
	if declareErr != nil {
		return "", declareErr
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), trialTimeout)
	defer cancel()
	return "", remove(ctx)
}

package admin

import (
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"net/http"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	rmqtopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/rabbitmq"
)

const (
	// trialTimeout bounds the removal of what a trial declared, which does not end with the caller's context. A queue whose removal
	// failed expires after trialExpiry.
	trialTimeout = 30 * time.Second
	trialExpiry  = int64(time.Minute / time.Millisecond)
	maxName      = 255
)

// TryQueue declares a queue like q under a temporary name, and deletes it at once. refusal is why RabbitMQ does not take its
// arguments, in RabbitMQ's words; "" if it does. The error is [ErrUnauthorized] if this user may not try.
func (c *Client) TryQueue(ctx context.Context, vhost string, q rmqtopology.Queue) (refusal string, err error) {
	trial := rmqtopology.Queue{Name: trialName(q.Name), Type: q.Type, Arguments: topology.Arguments{rmqtopology.ArgExpires: trialExpiry}}
	maps.Copy(trial.Arguments, q.Arguments)
	for _, key := range []string{rmqtopology.ArgDeadLetterExchange, rmqtopology.ArgDeadLetterKey} {
		if _, ok := trial.Arguments[key].(string); ok { // it is to point nowhere, which would also take permissions on the exchange
			delete(trial.Arguments, key)
		}
	}
	_, err = c.DeclareQueue(ctx, vhost, trial)
	return outcomeOfTrial(ctx, err, trial.Name, q.Name, func(ctx context.Context) error { return c.DeleteQueue(ctx, vhost, trial.Name) })
}

// TryExchange is [Client.TryQueue] for an exchange: its type may not be installed.
func (c *Client) TryExchange(ctx context.Context, vhost string, e LiveExchange) (refusal string, err error) {
	trial := e
	trial.Name = trialName(e.Name)
	err = c.CreateExchange(ctx, vhost, trial)
	return outcomeOfTrial(ctx, err, trial.Name, e.Name, func(ctx context.Context) error { return c.DeleteExchange(ctx, vhost, trial.Name) })
}

// CheckPermissions returns [ErrUnauthorized] unless the user has the configure, write and read permissions on a name
// that ends in [topology.MigratingSuffix]. Most users have them on a random such name, which is tried once in a vhost.
func (c *Client) CheckPermissions(ctx context.Context, vhost, name string) error {
	allowsAny, _ := c.anyMigrating.LoadOrStore(vhost, sync.OnceValue(func() bool {
		return c.tryPermissions(ctx, vhost, strings.ToLower(rand.Text())+topology.MigratingSuffix) == nil
	}))
	if allowed, ok := allowsAny.(func() bool); ok && allowed() {
		return nil
	}
	return c.tryPermissions(ctx, vhost, name)
}

// tryPermissions creates nothing: it declares a queue with an invalid TTL, and RabbitMQ checks the permissions first.
func (c *Client) tryPermissions(ctx context.Context, vhost, name string) error {
	_, err := c.DeclareQueue(ctx, vhost, rmqtopology.Queue{Name: name, Arguments: topology.Arguments{
		rmqtopology.ArgQueueType: string(rmqtopology.Classic), rmqtopology.ArgDeadLetterExchange: name,
		rmqtopology.ArgMessageTTL: int64(-1),
	}})
	if errors.Is(err, ErrUnauthorized) {
		return err
	}
	return ctx.Err()
}

// trialName begins like the name that it stands for, so that the same permissions apply as far as possible. It is ASCII:
// RabbitMQ 4.0 answers 500 instead of 400 if its refusal names a queue that is not.
func trialName(name string) string {
	if i := strings.IndexFunc(name, func(r rune) bool { return r > unicode.MaxASCII }); i >= 0 {
		name = name[:i]
	}
	suffix := "-trial-" + strings.ToLower(rand.Text()[:12])
	return name[:min(len(name), maxName-len(suffix))] + suffix
}

// outcomeOfTrial says what a trial declaration proved, and removes what it made.
func outcomeOfTrial(ctx context.Context, declared error, trial, name string, remove func(context.Context) error) (refusal string, err error) {
	var e *Error
	// How many objects a vhost may have says nothing of one that replaces another.
	if errors.As(declared, &e) && e.Status == http.StatusBadRequest && !strings.Contains(e.Reason, "limit in vhost") {
		return strings.ReplaceAll(e.Reason, trial, name), nil
	}
	if errors.As(declared, &e) && e.Status >= http.StatusBadRequest && e.Status < http.StatusInternalServerError && !e.Is(ErrUnauthorized) {
		return "", nil // the vhost does not exist yet, or is full
	}
	if declared != nil {
		return "", declared
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), trialTimeout)
	defer cancel()
	return "", remove(ctx)
}

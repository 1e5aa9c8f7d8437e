package rmqadmin

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// restoreTimeout bounds the restoring of bindings, which does not end with the caller's context.
const restoreTimeout = 30 * time.Second

// SafeDelete is a request to delete queues unless that loses messages.
type SafeDelete struct {
	VHost string
	// Queues are deleted, in this order, and only if all of them and all of AlsoEmpty pass.
	Queues []string
	// AlsoEmpty must be empty too, and are not deleted: the hold queues of a work queue, whose messages would have no
	// queue to return to.
	AlsoEmpty []string
	// NotPointedAt refuses while a queue that is not among Queues dead-letters to one of them.
	NotPointedAt bool
	// OwnBindings are removed before messages are counted, so that none come in any more, and restored on a refusal and
	// on every error. Those that do not exist are left out.
	OwnBindings []rmqtopology.Binding
	// DeleteNonEmpty skips all checks: the queues are deleted with what they hold.
	DeleteNonEmpty bool
	// Watch, if set, is called while new counts are awaited, and once more before the delete. Its error is a refusal.
	// With it, a quorum queue that counts unacked messages is counted again for up to a minute.
	Watch func() error
}

// SafeDeleteResult says what was deleted. After an error it has the partial result.
type SafeDeleteResult struct {
	// Deleted are the queues that are gone now, those that were gone before included, in the order of the request.
	Deleted []string
	// Bindings are all bindings that the deleted queues had, including those outside OwnBindings. RabbitMQ deletes them
	// with the queue, so a caller that recreates the queue must restore them.
	Bindings []rmqtopology.Binding
}

// SafeDelete deletes queues that hold no messages: see the package documentation for what that means and for the race
// that remains. It refuses with [*NotEmptyError] and [*PointedAtError]. After any error, only the queues in the result
// were deleted, and OwnBindings are restored. A [*RestoreError] names the bindings that could not be restored.
func (c *Client) SafeDelete(ctx context.Context, req SafeDelete) (SafeDeleteResult, error) {
	d := &deletion{c: c, req: req}
	if req.DeleteNonEmpty {
		err := d.delete(ctx, nil)
		return d.result, err
	}
	depths, err := d.check(ctx)
	if err == nil && len(req.OwnBindings) > 0 {
		depths, err = d.detach(ctx)
	}
	if err == nil && req.Watch != nil {
		err = req.Watch()
	}
	if err == nil {
		err = d.delete(ctx, depths)
	}
	if err != nil {
		err = d.restore(ctx, err)
	} else {
		c.emptied.note(req.VHost, req.AlsoEmpty)
	}
	return d.result, err
}

// deletion is the state of one SafeDelete call.
type deletion struct {
	c   *Client
	req SafeDelete
	// removed are the OwnBindings that existed and that this deletion removed.
	removed []rmqtopology.Binding
	result  SafeDeleteResult
}

// involved are all queues that have to be empty.
func (d *deletion) involved() []string {
	var names []string
	for _, name := range slices.Concat(d.req.Queues, d.req.AlsoEmpty) {
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// check runs the checks that need no change to the broker. It returns depths if they prove that all queues are empty.
func (d *deletion) check(ctx context.Context) (map[string]depth, error) {
	if d.req.NotPointedAt {
		for _, queue := range d.req.Queues {
			by, err := d.c.PointingAt(ctx, d.req.VHost, queue)
			if err != nil {
				return nil, err
			}
			by = slices.DeleteFunc(by, func(name string) bool { return slices.Contains(d.req.Queues, name) })
			if len(by) > 0 {
				return nil, &PointedAtError{VHost: d.req.VHost, Queue: queue, By: by}
			}
		}
	}
	if len(d.req.OwnBindings) == 0 {
		return d.prove(ctx)
	}
	exact, err := d.exactDepths(ctx)
	if err != nil {
		return nil, err
	}
	// These counts only avoid unbinding a queue whose deletion will be refused anyway. prove reads its own counts.
	var list map[string]counts
	if exact == nil || slices.ContainsFunc(d.involved(), func(name string) bool { return exact[name].consumers > 0 }) {
		list, err = d.c.counts.notBefore(ctx, d.req.VHost, time.Now())
	} else {
		list, _, err = d.c.counts.recent(ctx, d.req.VHost)
	}
	if err != nil {
		return nil, err
	}
	// The counts may be stale, so refuse only if prove confirms them. Unknown counts are checked after unbinding.
	if slices.ContainsFunc(d.involved(), func(name string) bool { return list[name].total > 0 }) {
		return d.prove(ctx)
	}
	return nil, nil
}

// detach removes OwnBindings, and then proves that all queues are empty.
func (d *deletion) detach(ctx context.Context) (map[string]depth, error) {
	for _, b := range d.req.OwnBindings {
		was, err := d.c.unbind(ctx, d.req.VHost, b, true)
		if was {
			// The binding may be gone even after an error.
			d.removed = append(d.removed, b)
		}
		if err != nil {
			return nil, err
		}
	}
	return d.prove(ctx)
}

// prove returns a refusal unless it can show that all queues are empty. It uses each queue's exact count. If that count
// may omit messages, it waits for the queue to report a new total.
func (d *deletion) prove(ctx context.Context) (map[string]depth, error) {
	exact, err := d.exactDepths(ctx)
	if err != nil {
		return nil, err
	}
	if names := d.involved(); len(names) == 1 && d.req.NotPointedAt { // usually a dead-letter or parked queue
		if proof, err := d.proveWithoutList(ctx, names[0], exact[names[0]]); proof != nil || err != nil {
			return proof, err
		}
	}
	depths, err := d.c.depths(ctx, d.req.VHost, d.involved(), time.Now(), 0)
	if err != nil {
		return nil, err
	}
	holds := func(depth depth) bool { return depth.exact && depth.Total > 0 }
	if err := d.notEmpty(ctx, depths, holds); err != nil {
		return nil, err
	}
	read := byName(depths)
	var needCount []string
	for _, depth := range depths {
		proven, err := d.c.provenWithoutCount(ctx, d.req.VHost, depth, exact[depth.Queue], read)
		if err == nil && proven && depth.Exists && depth.kind == rmqtopology.Quorum {
			proven, err = d.c.leaderConfirmsEmpty(ctx, d.req.VHost, depth.Queue) // without a leader, AMQP counts 0
		}
		if err != nil {
			return nil, err
		}
		if !proven {
			needCount = append(needCount, depth.Queue)
		}
	}
	if len(needCount) == 0 {
		return read, nil
	}
	counted, err := d.c.watchCounts(ctx, d.req.VHost, needCount, d.req.Watch)
	if err != nil {
		return nil, err
	}
	if err := d.notEmpty(ctx, counted, func(depth depth) bool { return !depth.empty() }); err != nil {
		return nil, err
	}
	// Messages may have arrived during the wait.
	if _, err := d.exactDepths(ctx); err != nil {
		return nil, err
	}
	return byName(slices.Concat(depths, counted)), nil
}

// proveWithoutList proves that a quorum queue is empty if no total could change that result. Otherwise it returns nil.
func (d *deletion) proveWithoutList(ctx context.Context, name string, own amqpDepth) (map[string]depth, error) {
	live, err := d.c.Queue(ctx, d.req.VHost, name)
	if err != nil || live.Type != rmqtopology.Quorum {
		return nil, ignoreNotFound(err)
	}
	worst := depth{Depth: Depth{Queue: name, Exists: true, Total: 1}, live: live}
	proven, err := d.c.provenWithoutCount(ctx, d.req.VHost, worst, own, nil)
	if err == nil && proven {
		proven, err = d.c.leaderConfirmsEmpty(ctx, d.req.VHost, name)
	}
	if err != nil || !proven {
		return nil, err
	}
	return map[string]depth{name: {kind: live.Type}}, nil
}

func byName(depths []depth) map[string]depth {
	out := make(map[string]depth, len(depths))
	for _, d := range depths {
		out[d.Queue] = d
	}
	return out
}

// exactDepths counts over AMQP, if it is available, and refuses if a queue has ready messages.
func (d *deletion) exactDepths(ctx context.Context) (map[string]amqpDepth, error) {
	exact, err := d.c.exactDepths(ctx, d.req.VHost, d.involved())
	if err != nil {
		return nil, err
	}
	var full []string
	for _, name := range d.involved() {
		if exact[name].messages > 0 {
			full = append(full, name)
		}
	}
	if len(full) == 0 {
		return exact, nil
	}
	// The deletion is refused. Read the other counts to complete the error message.
	depths, err := d.c.depths(ctx, d.req.VHost, full, time.Now(), 0)
	if err != nil {
		return nil, err
	}
	for i, name := range full {
		depths[i].setReady(exact[name].messages)
	}
	return nil, d.notEmpty(ctx, depths, func(depth) bool { return true })
}

// notEmpty returns a [*NotEmptyError] for the depths that refused selects, or nil if it selects none.
func (d *deletion) notEmpty(ctx context.Context, depths []depth, refused func(depth) bool) error {
	e := &NotEmptyError{VHost: d.req.VHost}
	for _, depth := range depths {
		if refused(depth) {
			e.Depths = append(e.Depths, depth.Depth)
			if !depth.Known {
				e.Evidence = d.c.missingEvidence(ctx)
			}
		}
	}
	if len(e.Depths) == 0 {
		return nil
	}
	return e
}

// delete deletes the queues in order. depths is nil when it does not matter what they hold.
func (d *deletion) delete(ctx context.Context, depths map[string]depth) error {
	for _, name := range d.req.Queues {
		bindings, err := d.c.QueueBindings(ctx, d.req.VHost, name)
		if err != nil {
			return err
		}
		for _, b := range d.removed {
			if destinationType(b) == toQueue && b.Destination == name {
				bindings = append(bindings, b)
			}
		}
		// With if-empty, the broker atomically checks that a classic queue has no ready message. Quorum queues reject
		// the option.
		ifEmpty := depths[name].kind == rmqtopology.Classic
		if err := ignoreNotFound(d.c.deleteQueue(ctx, d.req.VHost, name, ifEmpty)); err != nil {
			return d.deleteError(ctx, name, ifEmpty, err)
		}
		d.c.absent.note(d.req.VHost, queueObject(name))
		d.result.Deleted = append(d.result.Deleted, name)
		d.result.Bindings = append(d.result.Bindings, bindings...)
	}
	return nil
}

// deleteError returns a [*NotEmptyError] if a last-moment message failed an if-empty delete, and otherwise err.
func (d *deletion) deleteError(ctx context.Context, name string, ifEmpty bool, err error) error {
	var e *Error
	if !ifEmpty || !errors.As(err, &e) || e.Status != http.StatusBadRequest || !strings.HasSuffix(e.Reason, "not empty") {
		return err
	}
	depths, depthErr := d.c.depths(ctx, d.req.VHost, []string{name}, time.Now(), 0)
	if depthErr != nil {
		return err
	}
	return d.notEmpty(ctx, depths, func(depth) bool { return true })
}

// restore recreates the removed bindings of queues that were not deleted. It returns refusal, wrapped in a
// [*RestoreError] if a binding could not be restored.
func (d *deletion) restore(ctx context.Context, refusal error) error {
	if len(d.removed) == 0 {
		return refusal
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), restoreTimeout)
	defer cancel()
	failed := &RestoreError{VHost: d.req.VHost, Refusal: refusal}
	for _, b := range d.removed {
		if destinationType(b) == toQueue && slices.Contains(d.result.Deleted, b.Destination) {
			continue
		}
		if err := d.c.Bind(ctx, d.req.VHost, b); err != nil {
			failed.Missing = append(failed.Missing, b)
			if failed.Cause == nil {
				failed.Cause = err
			}
		}
	}
	if len(failed.Missing) > 0 {
		return failed
	}
	d.c.cfg.Logf(ctx, "restoring bindings that were removed before a deletion", map[string]any{"vhost": d.req.VHost, "bindings": len(d.removed)})
	return refusal
}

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
	// AlsoEmpty must be empty too, and are not deleted: the hold queues of a work queue, whose messages would come home to
	// nothing.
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

// SafeDeleteResult is what was done. It is filled in as far as that went when there is an error, too.
type SafeDeleteResult struct {
	// Deleted are the queues that are gone now, those that were gone before included, in the order of the request.
	Deleted []string
	// Bindings are all bindings that the deleted queues had just before, own and foreign: with a queue RabbitMQ removes
	// its bindings, so that who creates it again has to restore them.
	Bindings []rmqtopology.Binding
}

// SafeDelete deletes queues that hold no messages: see the package documentation for what that means and for the race
// that remains. It refuses with [*NotEmptyError] and [*PointedAtError]; then, and on every other error, nothing was
// deleted that is not in the result, and the own bindings are back ([*RestoreError] names those that are not).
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

// deletion is one SafeDelete on its way.
type deletion struct {
	c   *Client
	req SafeDelete
	// removed are the own bindings that existed and that this deletion took away.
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

// check refuses what can be refused before anything is changed. It returns depths if they prove that all queues are empty.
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
	// These counts only spare a queue that will be refused the loss of its bindings. The proof reads its own.
	var list map[string]counts
	if exact == nil || slices.ContainsFunc(d.involved(), func(name string) bool { return exact[name].consumers > 0 }) {
		list, err = d.c.counts.notBefore(ctx, d.req.VHost, time.Now())
	} else {
		list, _, err = d.c.counts.recent(ctx, d.req.VHost)
	}
	if err != nil {
		return nil, err
	}
	// What the counts say may be history. Only what stays is a refusal, and what is unknown is looked at later.
	if slices.ContainsFunc(d.involved(), func(name string) bool { return list[name].total > 0 }) {
		return d.prove(ctx)
	}
	return nil, nil
}

// detach removes the own bindings, and then proves that all queues are empty.
func (d *deletion) detach(ctx context.Context) (map[string]depth, error) {
	for _, b := range d.req.OwnBindings {
		was, err := d.c.unbind(ctx, d.req.VHost, b, true)
		if was {
			// With an error it may be gone all the same.
			d.removed = append(d.removed, b)
		}
		if err != nil {
			return nil, err
		}
	}
	return d.prove(ctx)
}

// prove shows that all queues are empty, and refuses where it cannot: by what a queue itself says at this moment, and for
// those of which that is not all, by counts that are taken from now on.
func (d *deletion) prove(ctx context.Context) (map[string]depth, error) {
	exact, err := d.exactDepths(ctx)
	if err != nil {
		return nil, err
	}
	if names := d.involved(); len(names) == 1 && d.req.NotPointedAt { // usually a dead-letter or parked queue
		if proven, err := d.proveWithoutList(ctx, names[0], exact[names[0]]); proven != nil || err != nil {
			return proven, err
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
	var open []string
	for _, depth := range depths {
		shown, err := d.c.provenWithoutCount(ctx, d.req.VHost, depth, exact[depth.Queue], read)
		if err == nil && shown && depth.Exists && depth.kind == rmqtopology.Quorum {
			shown, err = d.c.leaderHasNone(ctx, d.req.VHost, depth.Queue) // without a leader, AMQP counts 0
		}
		if err != nil {
			return nil, err
		}
		if !shown {
			open = append(open, depth.Queue)
		}
	}
	if len(open) == 0 {
		return read, nil
	}
	counted, err := d.c.watchCounts(ctx, d.req.VHost, open, d.req.Watch)
	if err != nil {
		return nil, err
	}
	if err := d.notEmpty(ctx, counted, func(depth depth) bool { return !depth.empty() }); err != nil {
		return nil, err
	}
	// Waiting took a while.
	if _, err := d.exactDepths(ctx); err != nil {
		return nil, err
	}
	return byName(slices.Concat(depths, counted)), nil
}

// proveWithoutList proves that a quorum queue is empty if no total could change that result. Otherwise it returns nil.
func (d *deletion) proveWithoutList(ctx context.Context, name string, own amqpDepth) (map[string]depth, error) {
	live, err := d.c.Queue(ctx, d.req.VHost, name)
	if err != nil || live.Type != rmqtopology.Quorum {
		return nil, gone(err)
	}
	worst := depth{Depth: Depth{Queue: name, Exists: true, Total: 1}, live: live}
	shown, err := d.c.provenWithoutCount(ctx, d.req.VHost, worst, own, nil)
	if err == nil && shown {
		shown, err = d.c.leaderHasNone(ctx, d.req.VHost, name)
	}
	if err != nil || !shown {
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

// exactDepths asks over AMQP, if that can be had, and refuses what is not empty.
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
	// It is refused. What is not ready makes the message complete.
	depths, err := d.c.depths(ctx, d.req.VHost, full, time.Now(), 0)
	if err != nil {
		return nil, err
	}
	for i, name := range full {
		depths[i].setReady(exact[name].messages)
	}
	return nil, d.notEmpty(ctx, depths, func(depth) bool { return true })
}

// notEmpty is the refusal for those depths that are refused; nil without any.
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
		// A classic queue can be told to go only if nothing is ready, which leaves no gap. A quorum queue refuses to be asked.
		ifEmpty := depths[name].kind == rmqtopology.Classic
		if err := gone(d.c.deleteQueue(ctx, d.req.VHost, name, ifEmpty)); err != nil {
			return d.refusedNow(ctx, name, ifEmpty, err)
		}
		d.c.absent.note(d.req.VHost, queueObject(name))
		d.result.Deleted = append(d.result.Deleted, name)
		d.result.Bindings = append(d.result.Bindings, bindings...)
	}
	return nil
}

// refusedNow tells a queue that got a message at the last moment from other failures.
func (d *deletion) refusedNow(ctx context.Context, name string, ifEmpty bool, err error) error {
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

// restore puts the removed bindings back whose queues were not deleted, and returns refusal, or that and what is missing.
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

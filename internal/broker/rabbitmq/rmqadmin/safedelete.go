package rmqadmin

import (
	"cmp"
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
	// Queues are deleted, in this order, and only if all of them and all of AlsoEmpty pass the checks.
	Queues []string
	// AlsoEmpty lists queues that must be empty too, but are not deleted. An example is a work queue's hold queues, in
	// which retries wait: their messages would have no queue to return to.
	AlsoEmpty []string
	// RefuseDeadLetterTarget refuses while a queue that is not among Queues dead-letters to one of them.
	RefuseDeadLetterTarget bool
	// IgnoredSources may dead-letter to the queues nonetheless.
	IgnoredSources []string
	// OwnBindings are the bindings that the caller manages. They are removed before messages are counted, so that none
	// come in any more, and restored on a refusal and on every error. Bindings that do not exist are ignored.
	OwnBindings []rmqtopology.Binding
	// DeleteNonEmpty deletes the queues with their messages. Only their members are checked.
	DeleteNonEmpty bool
	// Watch, if set, is called while SafeDelete waits for queues to refresh their message counts, and once more before
	// the delete. An error from Watch aborts the deletion. If Watch is set, SafeDelete also waits up to a minute for a
	// quorum queue's unacked messages to be settled.
	Watch func() error
}

// SafeDeleteResult says what was deleted. After an error it has the partial result.
type SafeDeleteResult struct {
	// Deleted are the queues that are gone now, including queues that were already gone, in the order of the request.
	Deleted []string
	// Bindings are all bindings that the deleted queues had, including those outside OwnBindings. RabbitMQ deletes them
	// with the queue, so a caller that recreates the queue must restore them.
	Bindings []rmqtopology.Binding
}

// SafeDelete deletes queues that hold no messages: see the package documentation for what that means and for the race
// that remains. It refuses with [*NotEmptyError] and [*DeadLetterTargetError], and with [*MemberAwayError] if the
// queues passed those checks. After any error, only the queues in the result were deleted, and OwnBindings are
// restored. A [*RestoreError] names the bindings that could not be restored.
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
		return d.result, d.restore(ctx, err)
	}
	for _, name := range req.AlsoEmpty {
		c.provenEmpty.set(objectKey{req.VHost, name}, true)
	}
	return d.result, nil
}

// deletion is the state of one SafeDelete call.
type deletion struct {
	c   *Client
	req SafeDelete
	// removedBindings are the OwnBindings that existed and that this deletion removed.
	removedBindings []rmqtopology.Binding
	result          SafeDeleteResult
}

// queuesToCheck returns all queues that have to be empty.
func (d *deletion) queuesToCheck() []string {
	var names []string
	for _, name := range slices.Concat(d.req.Queues, d.req.AlsoEmpty) {
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// RequireNoDeadLetterSources is the check of [SafeDelete.RefuseDeadLetterTarget].
func (c *Client) RequireNoDeadLetterSources(ctx context.Context, req SafeDelete) error {
	if !req.RefuseDeadLetterTarget {
		return nil
	}

	ignored := slices.Concat(req.Queues, req.IgnoredSources)
	for _, queue := range req.Queues {
		sources, err := c.DeadLetterSources(ctx, req.VHost, queue)
		if err != nil {
			return err
		}

		sources = slices.DeleteFunc(sources, func(name string) bool { return slices.Contains(ignored, name) })
		if len(sources) > 0 {
			return &DeadLetterTargetError{VHost: req.VHost, Queue: queue, Sources: sources}
		}
	}
	return nil
}

// check runs the checks that need no change to the broker. It returns depths if they prove that all queues are empty.
func (d *deletion) check(ctx context.Context) (map[string]count, error) {
	if err := d.c.RequireNoDeadLetterSources(ctx, d.req); err != nil {
		return nil, err
	}
	if len(d.req.OwnBindings) == 0 {
		return d.proveEmpty(ctx)
	}
	amqpCounts, err := d.requireNoReadyMessages(ctx)
	if err != nil {
		return nil, err
	}
	// These counts only avoid unbinding a queue whose deletion will be refused anyway. proveEmpty reads its own counts.
	var list totals
	if amqpCounts == nil ||
		slices.ContainsFunc(d.queuesToCheck(), func(name string) bool { return amqpCounts[name].consumers > 0 }) {
		list, err = d.c.countList.readFresh(ctx, d.req.VHost)
	} else {
		list, _, err = d.c.countList.readRecent(ctx, d.req.VHost)
	}
	if err != nil {
		return nil, err
	}
	// The counts may be stale, so refuse only if proveEmpty confirms them. Unknown counts are checked after unbinding.
	if slices.ContainsFunc(d.queuesToCheck(), func(name string) bool { return list[name].Total > 0 }) {
		return d.proveEmpty(ctx)
	}
	return nil, nil
}

// detach removes OwnBindings, and then proves that all queues are empty.
func (d *deletion) detach(ctx context.Context) (map[string]count, error) {
	for _, b := range d.req.OwnBindings {
		mayHaveRemoved, err := d.c.unbind(ctx, d.req.VHost, b, true)
		if mayHaveRemoved {
			// The binding may be gone even after an error.
			d.removedBindings = append(d.removedBindings, b)
		}
		if err != nil {
			return nil, err
		}
	}
	return d.proveEmpty(ctx)
}

// proveEmpty returns a refusal unless it can show that all queues are empty. It uses each queue's exact count. If that
// count may omit messages, it waits for the queue to report a new total.
func (d *deletion) proveEmpty(ctx context.Context) (map[string]count, error) {
	amqpCounts, err := d.requireNoReadyMessages(ctx)
	if err != nil {
		return nil, err
	}
	// For a single queue, usually a dead-letter or parked queue, first try a proof that avoids listing the vhost.
	if names := d.queuesToCheck(); len(names) == 1 && d.req.RefuseDeadLetterTarget {
		if proof, err := d.proveWithoutList(ctx, names[0], amqpCounts[names[0]]); proof != nil || err != nil {
			return proof, err
		}
	}
	counts, err := d.c.counts(ctx, d.req.VHost, d.queuesToCheck(), amqpCounts)
	if err != nil {
		return nil, err
	}
	if err := d.notEmptyError(ctx, counts, func(n count) bool { return n.isCurrent && n.Total > 0 }); err != nil {
		return nil, err
	}
	countsByName := indexByName(counts, func(n count) string { return n.Queue })
	var queuesToRecount []string
	for _, n := range counts {
		isProvenEmpty, err := d.c.isProvenEmpty(ctx, d.req.VHost, n, countsByName)
		if err != nil {
			return nil, err
		}
		if !isProvenEmpty {
			queuesToRecount = append(queuesToRecount, n.Queue)
		}
	}
	if len(queuesToRecount) == 0 {
		return countsByName, nil
	}
	newDepths, err := d.c.watchCounts(ctx, d.req.VHost, queuesToRecount, d.req.Watch)
	if err != nil {
		return nil, err
	}
	if err := d.notEmptyError(ctx, newDepths, func(depth count) bool { return !depth.isEmpty() }); err != nil {
		return nil, err
	}
	// Messages may have arrived during the wait.
	if _, err := d.requireNoReadyMessages(ctx); err != nil {
		return nil, err
	}
	for _, n := range newDepths {
		countsByName[n.Queue] = n
	}
	return countsByName, nil
}

// proveWithoutList proves that a quorum queue is empty without reading the vhost's list of queue totals. It returns nil
// if it cannot, such as if the queue's total could change the result.
func (d *deletion) proveWithoutList(
	ctx context.Context, name string, amqpCount amqpDepth,
) (map[string]count, error) {
	live, err := d.c.Queue(ctx, d.req.VHost, name)
	if err != nil || live.Type != rmqtopology.Quorum {
		return nil, ignoreNotFound(err)
	}
	// The total is not read, so assume that it is not 0. A proof that still succeeds does not depend on it.
	worstCase := count{Depth: Depth{Queue: name, Exists: true, Total: 1}, kind: live.Type, amqp: amqpCount, live: live}
	if isProvenEmpty, err := d.c.isProvenEmpty(ctx, d.req.VHost, worstCase, nil); err != nil || !isProvenEmpty {
		return nil, err
	}
	return map[string]count{name: worstCase}, nil
}

// requireNoReadyMessages counts over AMQP, if it is available, and refuses if a queue has ready messages.
func (d *deletion) requireNoReadyMessages(ctx context.Context) (map[string]amqpDepth, error) {
	amqpCounts, err := d.c.exactDepths(ctx, d.req.VHost, d.queuesToCheck())
	if err != nil {
		return nil, err
	}
	var nonEmptyQueues []string
	for _, name := range d.queuesToCheck() {
		if amqpCounts[name].messages > 0 {
			nonEmptyQueues = append(nonEmptyQueues, name)
		}
	}
	if len(nonEmptyQueues) == 0 {
		return amqpCounts, nil
	}
	// The deletion is refused. Read the other counts to complete the error message.
	depths, err := d.c.counts(ctx, d.req.VHost, nonEmptyQueues, amqpCounts)
	if err != nil {
		return nil, err
	}
	return nil, d.notEmptyError(ctx, depths, func(count) bool { return true })
}

// notEmptyError returns a [*NotEmptyError] for the depths that blocksDeletion selects, or nil if it selects none.
func (d *deletion) notEmptyError(ctx context.Context, depths []count, blocksDeletion func(count) bool) error {
	e := &NotEmptyError{VHost: d.req.VHost}
	for _, depth := range depths {
		if blocksDeletion(depth) {
			e.Depths = append(e.Depths, depth.Depth)
			if !depth.Known {
				e.Evidence = d.c.explainMissingCount(ctx)
			}
		}
	}
	if len(e.Depths) == 0 {
		return nil
	}
	return e
}

// delete deletes the queues in order. The parameter depths is nil if the queues were not checked for messages.
func (d *deletion) delete(ctx context.Context, depths map[string]count) error {
	for _, name := range d.req.Queues {
		bindings, err := d.c.QueueBindings(ctx, d.req.VHost, name)
		if err != nil {
			return err
		}
		for _, b := range d.removedBindings {
			if destinationType(b) == toQueue && b.Destination == name {
				bindings = append(bindings, b)
			}
		}
		if err := d.c.requireMembersIfReplicated(ctx, d.req.VHost, name, depths[name].live); err != nil {
			return err
		}
		// With if-empty, the broker atomically checks that a classic queue has no ready message. Quorum queues reject
		// the option.
		ifEmpty := depths[name].kind == rmqtopology.Classic
		if err := ignoreNotFound(d.c.deleteQueue(ctx, d.req.VHost, name, ifEmpty)); err != nil {
			return d.deleteError(ctx, name, ifEmpty, err)
		}
		d.c.recentDeletions.set(objectKey{d.req.VHost, describeQueue(name)}, time.Now())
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
	depths, depthErr := d.c.counts(ctx, d.req.VHost, []string{name}, nil)
	if depthErr != nil {
		return err
	}
	return d.notEmptyError(ctx, depths, func(count) bool { return true })
}

// restore recreates the removed bindings of queues that were not deleted. It returns the given error, wrapped in a
// [*RestoreError] if a binding could not be restored.
func (d *deletion) restore(ctx context.Context, refusal error) error {
	if len(d.removedBindings) == 0 {
		return refusal
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), restoreTimeout)
	defer cancel()
	restoreErr := &RestoreError{VHost: d.req.VHost, Refusal: refusal}
	for _, b := range d.removedBindings {
		if destinationType(b) == toQueue && slices.Contains(d.result.Deleted, b.Destination) {
			continue
		}
		if err := d.c.Bind(ctx, d.req.VHost, b); err != nil {
			restoreErr.Missing = append(restoreErr.Missing, b)
			restoreErr.Cause = cmp.Or(restoreErr.Cause, err)
		}
	}
	if len(restoreErr.Missing) > 0 {
		return restoreErr
	}
	d.c.cfg.Logf(ctx, "restoring bindings that were removed before a deletion", map[string]any{
		"vhost": d.req.VHost, "bindings": len(d.removedBindings),
	})
	return refusal
}

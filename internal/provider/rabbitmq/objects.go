package rabbitmq

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	rabbitmqadmin "github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/admin"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	rmqtopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/rabbitmq"
)

// rollbackTimeout bounds what a failed create does to remove what it made,
// after the run itself may have been cancelled.
const rollbackTimeout = 60 * time.Second

// createRequest asks for the objects of one resource.
type createRequest struct {
	vhost   string
	objects rmqtopology.Objects
	// adopt takes over queues that exist already and differ in nothing but ignored arguments.
	adopt bool
	// merge: the queues' own policies copy others that match them.
	merge  bool
	ignore []string
	// resourceType and importID make up the import block that the error shows.
	resourceType, importID string
	// diags takes warnings.
	diags *diag.Diagnostics
}

func (m *partModel) createRequest(ctx context.Context, resourceType string, objects rmqtopology.Objects, diags *diag.Diagnostics) createRequest {
	return createRequest{
		vhost: m.VHost.ValueString(), objects: objects, adopt: m.AdoptExisting.ValueBool(), merge: m.MergePolicy.ValueBool(),
		ignore: tfutil.StringsOf(ctx, m.IgnoreArguments), resourceType: resourceType, importID: m.ID.ValueString(), diags: diags,
	}
}

// create makes every object that is missing: exchanges, the queues' own policies,
// queues, then bindings. It looks at all queues before it makes any. Where it
// fails later it removes the objects it made whose queues are still empty, and
// returns the names of queues it had to leave.
func (rt *Runtime) create(ctx context.Context, req createRequest) (left []string, err error) {
	admin, err := rt.Admin()
	if err != nil {
		return nil, err
	}
	keys := queueKeys(req.vhost, queueNames(req.objects.Queues))
	defer rt.Locks.Lock(keys...)()

	c := creation{createRequest: req, rt: rt, admin: admin}
	for _, key := range keys {
		c.carried = append(c.carried, rt.takeCarried(key)...)
	}
	if err = c.look(ctx); err == nil {
		if err = c.make(ctx); err != nil {
			var rollbackErr error
			left, rollbackErr = c.rollback(ctx)
			err = errors.Join(err, rollbackErr)
		}
	}
	if err != nil {
		return left, err
	}
	for _, q := range req.objects.Queues {
		o := object{"queue", req.vhost, q.Name}
		rt.gone.restored(o)
		if !slices.Contains(queueNames(c.missing), q.Name) {
			rt.NoteAdopted(o.key())
		}
	}
	return nil, nil
}

// creation is one create on its way.
type creation struct {
	createRequest
	rt    *Runtime
	admin *rabbitmqadmin.Client
	// missing are the queues to make; the others are adopted.
	missing []rmqtopology.Queue
	// carried are the bindings of deleted queues that the new ones get back.
	carried []rmqtopology.Binding
	// made is what was made so far.
	made rmqtopology.Objects
	// policies are what the queues' own policies were that were written.
	policies []policyBefore
}

// look finds out which queues have to be made. A queue that is there is refused, unless it may be adopted. That there is
// none the view may say: what came into being since its list was read the declaration finds.
func (c *creation) look(ctx context.Context) error {
	live := make([]*rabbitmqadmin.LiveQueue, len(c.objects.Queues))
	if err := sideBySide(c.objects.Queues, func(i int, q rmqtopology.Queue) error {
		if _, listed, err := c.admin.View().FindQueue(ctx, c.vhost, q.Name); err != nil || !listed {
			return err
		}
		found, err := c.admin.Queue(ctx, c.vhost, q.Name)
		switch {
		case errors.Is(err, rabbitmqadmin.ErrNotFound):
			return nil
		case err != nil:
			return err
		}
		live[i] = &found
		return nil
	}); err != nil {
		return err
	}
	for i, q := range c.objects.Queues {
		switch {
		case live[i] == nil:
			c.missing = append(c.missing, q)
		case !c.adopt:
			return c.existsError(q, *live[i])
		default:
			if differences := queueDifferences(q, mirrorArguments(*live[i]), c.ignore); len(differences) > 0 {
				return fmt.Errorf("queue %q in vhost %q exists and cannot be adopted, because RabbitMQ cannot change a queue's arguments:\n%s\n"+
					"Accept a difference with ignore_arguments, or import the queue to replace it:\n%s",
					q.Name, c.vhost, describe(differences), tfutil.ImportBlock(c.resourceType, c.importID))
			}
		}
	}
	return nil
}

// make creates what is missing and notes what it created.
func (c *creation) make(ctx context.Context) error {
	if err := c.makeExchanges(ctx); err != nil {
		return err
	}
	// Their exchanges are there, and no message is in a queue before its policy is: it would have no way out of it.
	var err error
	if c.policies, err = c.rt.putPolicies(ctx, c.admin, c.vhost, c.merge, c.objects.Queues); err != nil {
		return err
	}
	made := make([]bool, len(c.missing))
	err = sideBySide(c.missing, func(i int, q rmqtopology.Queue) error {
		outcome, err := c.admin.DeclareQueue(ctx, c.vhost, q)
		if err == nil && outcome == rabbitmqadmin.Existed || inequivalent(err) {
			// Somebody else made it since [creation.look], or no list has it because its node is down: it is not this resource's to delete.
			return fmt.Errorf("queue %q in vhost %q exists but was not in the broker's list: another client created it during this apply, "+
				"or its leader's node is down. The queue was not adopted, and the objects just created were removed. Check the node, then apply again", q.Name, c.vhost)
		}
		made[i] = !refused(err) // also where the answer was lost: the queue may be there
		return err
	})
	for i, q := range c.missing {
		if made[i] {
			c.made.Queues = append(c.made.Queues, q)
			c.rt.NoteCreated(tfutil.ObjectKey("queue", c.vhost, q.Name))
		}
	}
	if err != nil {
		return err
	}
	// Now that the queues name the exchanges nobody deletes them as unused; somebody may have just before.
	if err := c.makeExchanges(ctx); err != nil {
		return err
	}
	bound := make([]bool, len(c.objects.Bindings))
	err = sideBySide(c.objects.Bindings, func(i int, b rmqtopology.Binding) (err error) {
		bound[i], err = c.makeBinding(ctx, b)
		return err
	})
	for i, b := range c.objects.Bindings {
		if bound[i] {
			c.made.Bindings = append(c.made.Bindings, b)
		}
	}
	if err != nil {
		return err
	}
	return c.giveBack(ctx)
}

func (c *creation) makeExchanges(ctx context.Context) error {
	for _, e := range c.objects.Exchanges {
		created, err := c.rt.ensureExchange(ctx, c.admin, c.vhost, e)
		if err != nil {
			return err
		}
		if created {
			c.made.Exchanges = append(c.made.Exchanges, e)
		}
	}
	return nil
}

// makeBinding makes a binding, and reports whether it may be there because of that.
func (c *creation) makeBinding(ctx context.Context, b rmqtopology.Binding) (made bool, err error) {
	toMade := b.DestinationType != rmqtopology.BindingToExchange && slices.ContainsFunc(c.missing, func(q rmqtopology.Queue) bool { return q.Name == b.Destination })
	if !toMade {
		// What leads to an adopted queue already, or to an exchange, was not made here.
		have, err := bindingsBeside(ctx, c.admin, c.vhost, b)
		if err != nil {
			return false, err
		}
		if len(present([]rmqtopology.Binding{b}, have)) > 0 {
			return false, nil
		}
	}
	return true, c.rt.bind(ctx, c.admin, c.vhost, b, c.objects.Exchanges)
}

// giveBack restores the bindings that went with the queue that this one replaces.
func (c *creation) giveBack(ctx context.Context) error {
	var lost []rmqtopology.Binding
	for len(c.carried) > 0 {
		err := c.admin.Bind(ctx, c.vhost, c.carried[0])
		switch {
		case rabbitmqadmin.IsMissingExchange(err):
			// It was deleted since, or with its last binding: there is nothing to bind to.
			lost = append(lost, c.carried[0])
		case err != nil:
			return fmt.Errorf("restoring the bindings of a replaced queue: %w", err)
		}
		c.carried = c.carried[1:]
	}
	if len(lost) > 0 {
		c.diags.AddWarning("Bindings of a replaced queue are gone",
			fmt.Sprintf("In vhost %q these bindings could not be restored, because their exchanges no longer exist:\n%s", c.vhost, listBindings(lost)))
	}
	return nil
}

// rollback removes what a failed create made. A queue that holds messages by now stays.
func (c *creation) rollback(ctx context.Context) (left []string, err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rollbackTimeout)
	defer cancel()
	for _, q := range slices.Backward(c.made.Queues) {
		request := rabbitmqadmin.SafeDelete{VHost: c.vhost, Queues: []string{q.Name}, OwnBindings: bindingsTo(c.made.Bindings, q.Name)}
		if _, failed := c.admin.SafeDelete(ctx, request); failed != nil {
			left = append(left, q.Name)
			err = errors.Join(err, fmt.Errorf("the objects that this apply created could not be removed: %w", failed))
			continue
		}
		c.rt.ForgetCreated(tfutil.ObjectKey("queue", c.vhost, q.Name))
	}
	err = errors.Join(err, restorePolicies(ctx, c.admin, c.vhost, c.policies, left))
	for _, b := range c.made.Bindings {
		if len(bindingsTo([]rmqtopology.Binding{b}, queueNames(c.made.Queues)...)) == 0 {
			err = errors.Join(err, c.admin.Unbind(ctx, c.vhost, b))
		}
	}
	for _, e := range c.made.Exchanges {
		err = errors.Join(err, c.rt.deleteExchange(ctx, c.admin, c.vhost, e))
	}
	return left, err
}

// inequivalent reports that the broker has another object of the name.
func inequivalent(err error) bool {
	var other *rabbitmqadmin.InequivalentError
	return errors.As(err, &other)
}

// refused reports that the broker answered and said no, so that nothing was made.
func refused(err error) bool {
	var answer *rabbitmqadmin.Error
	return errors.As(err, &answer) && answer.Status >= 400 && answer.Status < 500
}

// remove deletes queues through the client's safe delete and their own policies after them, keeps the bindings that went
// with them for a replacement, and deletes the exchanges that nothing uses any more.
func (rt *Runtime) remove(ctx context.Context, request rabbitmqadmin.SafeDelete, exchanges []rmqtopology.Exchange) error {
	admin, err := rt.Admin()
	if err != nil {
		return err
	}
	if admin.VHostGone(ctx, request.VHost) {
		return nil // and everything in it with it
	}
	keys := queueKeys(request.VHost, request.Queues)
	defer rt.Locks.Lock(keys...)()
	adopted := func(queue string) bool { return rt.WasAdopted(tfutil.ObjectKey("queue", request.VHost, queue)) }
	if slices.ContainsFunc(request.Queues, adopted) {
		if request.Queues = slices.DeleteFunc(slices.Clone(request.Queues), adopted); len(request.Queues) == 0 {
			return nil
		}
		request.OwnBindings = bindingsTo(request.OwnBindings, request.Queues...)
	}
	policies := ownedPolicies(ctx, admin, request.VHost, request.Queues)
	if len(policies) > 0 {
		if err := mayWritePolicies(ctx, admin); err != nil {
			return err
		}
	}
	result, err := admin.SafeDelete(ctx, request)
	// The resource's own bindings are made anew, as far as the configuration still has them.
	foreign := without(result.Bindings, request.OwnBindings)
	for _, q := range result.Deleted {
		rt.carry(object{"queue", request.VHost, q}, bindingsTo(foreign, q))
		if slices.Contains(policies, q) {
			if failed := admin.DeletePolicy(ctx, request.VHost, rmqtopology.OwnPolicyName(q)); failed != nil {
				err = errors.Join(err, fmt.Errorf("queue %q was deleted, but its policy remains and must be deleted by hand: %w", q, failed))
			}
		}
	}
	if err != nil {
		return err
	}
	for _, b := range request.OwnBindings {
		// Those to queues went with them.
		if b.DestinationType != rmqtopology.BindingToExchange {
			continue
		}
		if err := admin.Unbind(ctx, request.VHost, b); err != nil {
			return err
		}
	}
	for _, e := range exchanges {
		if err := rt.deleteExchange(ctx, admin, request.VHost, e); err != nil {
			return err
		}
	}
	return nil
}

// existsError says that a queue was there before it was created, why that may be, and how to take it over.
func (c *creation) existsError(want rmqtopology.Queue, live rabbitmqadmin.LiveQueue) error {
	cause := tfutil.ExistsCause
	if c.rt.WasCreated(tfutil.ObjectKey("queue", c.vhost, want.Name)) {
		cause = "This apply created it for another resource with the same name. Rename or remove one of them."
	}
	return fmt.Errorf("queue %q in vhost %q already exists, so it was not created.\n%s\n%s\nTo manage it, import it:\n%s\nor set adopt_existing = true", want.Name, c.vhost, compared("Its arguments", want, live, c.ignore), cause, tfutil.ImportBlock(c.resourceType, c.importID))
}

// compared says how a queue that is there differs from the one that is wanted; arguments is the subject of the sentence.
func compared(arguments string, want rmqtopology.Queue, live rabbitmqadmin.LiveQueue, ignore []string) string {
	differences := queueDifferences(want, mirrorArguments(live), ignore)
	if len(differences) == 0 {
		return arguments + " match the configuration."
	}
	return arguments + " differ from the configuration:\n" + describe(differences)
}

func queueNames(queues []rmqtopology.Queue) []string {
	names := make([]string, len(queues))
	for i, q := range queues {
		names[i] = q.Name
	}
	return names
}

func namedQueues(names []string) []rmqtopology.Queue {
	queues := make([]rmqtopology.Queue, len(names))
	for i, name := range names {
		queues[i].Name = name
	}
	return queues
}

func queueKeys(vhost string, queues []string) []string {
	keys := make([]string, len(queues))
	for i, q := range queues {
		keys[i] = tfutil.ObjectKey("queue", vhost, q)
	}
	return keys
}

// bindingsTo are those of the bindings that lead to any of queues.
func bindingsTo(bindings []rmqtopology.Binding, queues ...string) []rmqtopology.Binding {
	var out []rmqtopology.Binding
	for _, b := range bindings {
		if slices.Contains(queues, b.Destination) {
			out = append(out, b)
		}
	}
	return out
}

// listBindings writes bindings for people, one a line.
func listBindings(bindings []rmqtopology.Binding) string {
	lines := make([]string, len(bindings))
	for i, b := range bindings {
		lines[i] = fmt.Sprintf("  exchange %q to %s %q with key %q", b.Source, cmp.Or(b.DestinationType, rmqtopology.BindingToQueue), b.Destination, b.RoutingKey)
		if len(b.Arguments) > 0 {
			lines[i] += " and arguments " + topology.CanonicalJSON(b.Arguments)
		}
	}
	return strings.Join(lines, "\n")
}

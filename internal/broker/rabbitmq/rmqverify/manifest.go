package rmqverify

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/each"
)

// Manifest compares a manifest with the broker, which it reads through view, a cache of the management API. An object
// that the user may not read is reported as unknown. Other failed requests, such as to an unreachable broker, return an
// error.
func Manifest(ctx context.Context, view *rmqadmin.View, m topology.Manifest) (verify.Report, error) {
	v := verification{ctx: ctx, view: view, vhost: m.VHost, convention: m.Convention, report: verify.Report{VHost: m.VHost, Topic: m.Topic}}
	v.retries = rmqtopology.RetrySpec(m)
	objects := rmqtopology.ObjectsOf(m)
	for _, e := range objects.Exchanges {
		if err := v.checkExchange(e); err != nil {
			return verify.Report{}, err
		}
	}
	if err := v.checkQueues(objects.Queues); err != nil {
		return verify.Report{}, err
	}
	for _, b := range objects.Bindings {
		if err := v.checkBinding(b, objects.Queues); err != nil {
			return verify.Report{}, err
		}
	}
	if err := v.judgeRoutes(m, objects); err != nil {
		return verify.Report{}, err
	}
	v.checkStuckDeadLetters(objects)
	v.explainMissing(objects)
	v.judgeSources(objects)
	return v.report, nil
}

// verification is one comparison in progress.
type verification struct {
	ctx   context.Context //nolint:containedctx // it lives as long as one call of Manifest
	view  *rmqadmin.View
	vhost string
	// convention is the naming convention that the manifest uses.
	convention topology.Convention
	retries    rmqtopology.Spec
	// hasUnusualRoutes is true if a dead-letter or parked queue has a dead-letter exchange.
	hasUnusualRoutes bool
	// hasRejectingLimit and hasAtMostOnce are true if some queue has that setting. Together they can lose messages.
	hasRejectingLimit, hasAtMostOnce bool
	report                           verify.Report
}

// recordDenial records a denied read in Report.Unseen, once for each kind of object, with the first reason. It returns
// any other error.
func (v *verification) recordDenial(subject string, err error) (isDenied bool, otherErr error) {
	switch {
	case err == nil:
		return false, nil
	case errors.Is(err, rmqadmin.ErrUnauthorized), errors.Is(err, rmqadmin.ErrVHostUnreadable),
		errors.Is(err, rmqadmin.ErrNoStatistics):
		if !slices.ContainsFunc(v.report.Unseen, func(entry string) bool { return strings.HasPrefix(entry, subject+": ") }) {
			v.report.Unseen = append(v.report.Unseen, fmt.Sprintf("%s: %v", subject, err))
		}
		return true, nil
	default:
		return false, err
	}
}

func (v *verification) checkExchange(want rmqtopology.Exchange) error {
	o := verify.Object{Kind: verify.Exchange, Name: want.Name, Status: verify.Present}
	live, err := v.view.Exchange(v.ctx, v.vhost, want.Name)
	if errors.Is(err, rmqadmin.ErrNotFound) {
		o.Status, err = verify.Missing, nil
	} else if err == nil {
		// The manifest has no arguments of exchanges, and they do not change how its bindings route.
		o.Differences = rmqtopology.DiffExchange(want.Properties(), live.Properties())
		if topology.Breaking(o.Differences) {
			o.Status = verify.Drifted
		}
	}
	isDenied, err := v.recordDenial("exchanges", err)
	if isDenied {
		o.Status = verify.Unknown
	}
	v.report.Objects = append(v.report.Objects, o)
	return err
}

// checkQueues verifies all queues, whose policies, consumers and depths are read together.
func (v *verification) checkQueues(want []rmqtopology.Queue) error {
	policies, err := v.view.Policies(v.ctx, v.vhost)
	if _, err := v.recordDenial("policies and their overrides", err); err != nil {
		return err
	}
	around := rmqtopology.Surroundings{Policies: policies}
	if err == nil {
		around.Version, _ = v.view.Version(v.ctx) // checkDeliveryLimit reports an error
	}

	names := each.Map(want, func(q rmqtopology.Queue) string { return q.Name })
	depths, err := v.view.Depths(v.ctx, v.vhost, names)
	if _, err := v.recordDenial("message counts", err); err != nil {
		return err
	}
	for i, q := range want {
		o := verify.Object{Kind: verify.Queue, Name: q.Name, Role: q.Role, Status: verify.Present}
		if i < len(depths) && depths[i].Exists && depths[i].Known {
			o.Messages = (*verify.Depth)(&depths[i])
		}
		if err := v.checkQueue(&o, q, around); err != nil {
			return err
		}
		if err := v.checkMigration(&o); err != nil {
			return err
		}
		v.report.Objects = append(v.report.Objects, o)
	}
	return nil
}

func (v *verification) checkQueue(o *verify.Object, want rmqtopology.Queue, around rmqtopology.Surroundings) error {
	live, err := v.view.Queue(v.ctx, v.vhost, want.Name)
	if errors.Is(err, rmqadmin.ErrNotFound) {
		o.Status, o.Messages = verify.Missing, nil
		return nil
	}
	if isDenied, err := v.recordDenial("queues", err); isDenied || err != nil {
		o.Status = verify.Unknown
		return err
	}
	if live.LacksMajority() {
		o.Status, o.Messages = verify.Unknown, nil
		v.report.Unseen = append(v.report.Unseen, fmt.Sprintf("queue %q: only %d of its %d replicas can be reached, so it "+
			"takes no messages; check the nodes", live.Name, len(live.Online), len(live.Members)))
		return nil
	}
	consumers, err := v.view.Consumers(v.ctx, v.vhost, want.Name)
	isDenied, err := v.recordDenial("consumers", err)
	if err != nil {
		return err
	}
	if n := len(consumers); !isDenied {
		o.Consumers = &n
	}
	v.judgeQueue(o, want, rmqtopology.LiveQueue{
		Name: live.Name, Type: live.Type, Durable: live.Durable, AutoDelete: live.AutoDelete, Exclusive: live.Exclusive, Arguments: live.Arguments,
		Surroundings: around,
	}, live.Policy)
	if o.Role == topology.RoleHold && len(consumers) > 0 {
		o.Differences = append(o.Differences, topology.Difference{
			Key: verify.KeyConsumers, Want: "0", Live: strconv.Itoa(len(consumers)), Meaning: topology.ChangesBehaviour,
			Explanation: "Consumed messages skip the delay, and acknowledged ones never return to the work queue.",
			Cause:       "A client consumes the hold queue.", Loss: topology.LossPossible,
		})
	}
	if topology.Breaking(o.Differences) || len(o.OverriddenBy) > 0 {
		o.Status = verify.Drifted
	}
	liveQueue := rmqtopology.Queue{Role: want.Role, Name: live.Name, Type: live.Type, Arguments: live.Arguments}
	v.report.AddHazards(OneReplica(v.ctx, v.view, v.vhost, liveQueue, live.Members)...)
	v.checkReplicaPolicies(liveQueue, live, around.Policies)
	return v.checkDeliveryLimit(rmqtopology.Deliveries{Queue: liveQueue, Policies: around.Policies, Policy: live.Policy})
}

// checkDeliveryLimit warns about a dead-letter or parked queue that drops messages at its delivery limit.
func (v *verification) checkDeliveryLimit(d rmqtopology.Deliveries) error {
	if d.Policy != "" && len(d.Policies) == 0 {
		return nil // the user cannot read the policy, which may raise the limit
	}
	version, err := v.view.Version(v.ctx)
	if isDenied, err := v.recordDenial("the broker's version", err); isDenied || err != nil {
		return err
	}
	v.report.AddHazards(d.Hazards(version)...)
	return nil
}

func (v *verification) checkBinding(want rmqtopology.Binding, queues []rmqtopology.Queue) error {
	o := verify.Object{Kind: verify.Binding, Name: want.Describe(), Binding: &want, Status: verify.Present}
	for _, q := range queues {
		if q.Name == want.Destination && want.DestinationType != rmqtopology.BindingToExchange {
			o.Role = q.Role
		}
	}
	var liveBindings []rmqtopology.Binding
	var err error
	if want.DestinationType == rmqtopology.BindingToExchange {
		_, liveBindings, err = v.view.ExchangeBindings(v.ctx, v.vhost, want.Destination)
	} else {
		liveBindings, err = v.view.QueueBindings(v.ctx, v.vhost, want.Destination)
	}
	if errors.Is(err, rmqadmin.ErrNotFound) {
		err = nil
	}
	isDenied, err := v.recordDenial("bindings", err)
	// If a queue's status is unknown, as in an unreadable vhost, so is the status of its bindings.
	isDenied = isDenied || slices.ContainsFunc(v.report.Objects, func(other verify.Object) bool {
		return other.Kind == verify.Queue && other.Name == want.Destination && other.Status == verify.Unknown
	})
	if missing, _ := rmqtopology.DiffBindings([]rmqtopology.Binding{want}, liveBindings); isDenied {
		o.Status = verify.Unknown
	} else if len(missing) > 0 {
		o.Status = verify.Missing
	}
	v.report.Objects = append(v.report.Objects, o)
	return err
}

package rmqchange

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
)

// Gatherer reads the facts for the plan of one resource, and notes what it cannot find out. It also tells the run what
// the resource plans, because that is a fact for the others.
type Gatherer struct {
	*Runtime
	Gaps rmqplan.Gaps
	// IsLast is true in the call of [Verdict.Open] that ends a wait.
	IsLast bool
}

// Gatherer starts to gather facts.
func (rt *Runtime) Gatherer() *Gatherer { return &Gatherer{Runtime: rt} }

// OK reports whether a read has succeeded, and notes the gap if not.
func (g *Gatherer) OK(err error) bool {
	// A plan refuses a missing or wrong configuration by itself, and an apply's writes report their own errors.
	isReportedElsewhere := errors.Is(err, errNotConfigured) || g.IsRefused || g.Applying.Load()
	if err == nil || isReportedElsewhere {
		return err == nil
	}

	isTwoClusters := errors.Is(err, rmqadmin.ErrOtherCluster)
	isOtherBroker := errors.Is(err, rmqadmin.ErrLavinMQ)
	if g.Gaps.Unread == nil || isTwoClusters || isOtherBroker {
		g.Gaps.Unread = err
		g.Gaps.IsTwoClusters = isTwoClusters
		g.Gaps.IsOtherBroker = isOtherBroker
	}
	return false
}

// CheckedView is [Runtime.ViewForChecks] that notes the gap.
func (g *Gatherer) CheckedView() (*rmqadmin.View, bool) {
	view, err := g.ViewForChecks()
	return view, g.OK(err)
}

// IsReadOnly reports whether the provider's user may not change an object, and notes that gap.
func (g *Gatherer) IsReadOnly(ctx context.Context, vhost, name string) bool {
	isReadOnly := errors.Is(g.Admin.CheckPermissions(ctx, vhost, name), rmqadmin.ErrUnauthorized)
	if isReadOnly {
		g.Gaps.Denied = cmp.Or(g.Gaps.Denied, fmt.Sprintf("change %q in vhost %q", name, vhost))
	}
	return isReadOnly
}

// Try runs the trial of an object. Objects with the same key share one trial.
func (g *Gatherer) Try(ctx context.Context, o Object, key string, declare func() (string, error)) rmqplan.Tried {
	refusal, err := g.trials.Once(key, declare)
	if errors.Is(err, rmqadmin.ErrUnauthorized) {
		return rmqplan.Tried{IsForbidden: !g.IsReadOnly(ctx, o.VHost, o.Name)}
	}

	g.OK(err)
	return rmqplan.Tried{Refusal: refusal}
}

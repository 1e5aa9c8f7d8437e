package applysearch

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"slices"
	"sync"
)

// absence is a node's absence in progress.
type absence struct {
	// leave takes the node away. It does not wait for a clean stop, which takes seconds.
	leave func()
	// settle calls leave, and waits until the other nodes have taken over.
	settle func() error
	// end calls settle, and brings the node back.
	end func() error
}

// newAbsence prepares the step's outage. Each function of the result acts only once.
func (s *stepRun) newAbsence(ctx context.Context, cluster Cluster) (a absence) {
	begin, end := cluster.Node(s.Outage.Node).Actions(string(s.Outage.Fault))
	settled := make(chan error, 1)
	a.leave = sync.OnceFunc(func() {
		s.ledger.failovers.Add(1)
		beginOnce := sync.OnceValue(begin)
		go func() {
			err := beginOnce()
			if err == nil {
				err = cluster.AwaitAbsence(ctx, s.Outage.Node)
			}
			s.ledger.failovers.Add(1)
			settled <- err
		}()
		if s.Outage.Fault != Stopped {
			_ = beginOnce() // settle returns this error.
		}
	})
	a.settle = sync.OnceValue(func() error {
		a.leave()
		return <-settled
	})
	a.end = sync.OnceValue(func() error {
		if err := errors.Join(a.settle(), end()); err != nil {
			return err
		}
		return cluster.AwaitReturn(ctx, s.Outage.Node)
	})
	return a
}

// applyWithOutage applies an edit whose plan has passed on the whole cluster, and checks promise A7.
func (s *stepRun) applyWithOutage(ctx context.Context) (err error) {
	o := s.Outage
	planned, err := s.workspace.readPlan(ctx, s.edited, editPlanFile)
	if err != nil {
		return err
	}
	s.tally.count(outageTried, string(o.Fault))
	defer func() { s.tally.add(outageMessages, string(o.Fault), len(s.ledger.entries)) }()
	node := s.newAbsence(ctx, s.broker.(Cluster))
	defer func() { err = cmp.Or(err, node.end()) }() // Later scenarios may need the node.

	if err := s.handleOldMessages(ctx, node); err != nil {
		return err
	}
	isApplied, err := s.applyWhileAway(ctx, node)
	if err = errors.Join(err, node.settle()); err != nil {
		return err
	}
	current, err := s.workspace.readState(s.edited)
	if err != nil {
		return err
	}
	newRoutes := s.broker.Routes(planned)
	s.awaitConsumers(ctx, afterApply, newRoutes)
	if err := s.stopLoad(); err != nil {
		return err
	}
	if isApplied {
		s.routes = s.broker.Routes(current)
	} else {
		s.routes = slices.DeleteFunc(slices.Clone(s.routes), func(old Route) bool {
			return !slices.ContainsFunc(newRoutes, func(r Route) bool { return r.Name == old.Name })
		})
	}
	isComplete := func() bool { return s.ledger.isComplete(s.expect(planned)) }

	s.ledger.setPhase(afterApply)
	s.ledger.send(ctx, s.routes...)
	if err := s.drain(ctx, isComplete, current, planned, s.old); err != nil {
		return err
	}
	if !isComplete() {
		s.addViolation("A7", "messages do not arrive while a node is away", s.ledger.describeMissing(s.expect(planned)))
	}
	s.publish(ctx, o.NewMessages)
	if err := node.end(); err != nil {
		return err
	}
	if err := s.drain(ctx, isComplete, current, planned, s.old); err != nil {
		return err
	}
	return s.applyAgain(ctx)
}

// handleOldMessages publishes and handles [Outage.OldMessages]. Under [BeforePlan] the node leaves in between.
func (s *stepRun) handleOldMessages(ctx context.Context, node absence) error {
	hasOldMessages := s.Outage.OldMessages > 0 && !s.hasLiveLoad.Load()
	if hasOldMessages {
		s.publish(ctx, s.Outage.OldMessages)
	}
	if s.Outage.When == BeforePlan {
		if err := node.settle(); err != nil {
			return err
		}
	}
	if !hasOldMessages {
		return nil
	}
	err := s.drain(ctx, func() bool { return s.ledger.isComplete(s.expect(s.old)) }, s.old)
	s.startLoad(ctx, s.Load) // The drain has also taken the stored messages of the load.
	return err
}

// publish sends messages to the first queue that has a consumer.
func (s *stepRun) publish(ctx context.Context, count int) {
	if i := slices.IndexFunc(s.routes, func(r Route) bool { return r.Consumer != "" }); i >= 0 {
		s.ledger.send(ctx, slices.Repeat(s.routes[i:i+1], count)...)
	}
}

// applyWhileAway applies the edit without the node, and reports whether it is complete. An apply may fail if the node
// leaves after its plan. The next apply must then succeed, or refuse the edit because of that node.
func (s *stepRun) applyWhileAway(ctx context.Context, node absence) (isApplied bool, err error) {
	fault, planFile := string(s.Outage.Fault), editPlanFile
	in := &interrupter{Interruption: Interruption{After: s.Outage.After}, countsWrites: s.watchesWrites, act: node.leave}
	switch s.Outage.When {
	case BeforePlan:
		planFile = checkPlanFile
		if passes, err := s.planWhileAway(ctx); err != nil || !passes {
			return false, err
		}
	case AfterPlan:
		node.leave()
	}
	apply, err := s.apply(ctx, in, planFile)
	switch problem := apply.firstError(); {
	case err != nil:
		return false, err
	case apply.ok:
		s.tally.count(outageApplied, fault)
		return true, nil
	case s.isLateRefusal(apply):
		s.tally.count(applyRefused, s.causeOf(problem).Name)
		return false, nil
	case s.Outage.When == BeforePlan:
		s.addViolation("A1", "the apply failed although its plan knew of the absent node: "+problem.Summary,
			problem.String())
		return false, nil
	case s.isRefusedForAbsence(apply):
		s.tally.count(outageApplyRefused, fault)
		return false, nil
	}
	s.tally.count(outageFailed, fault)
	s.t.Logf("failed: %s\n%s", s.Step, apply.firstError())
	if err := node.settle(); err != nil {
		return false, err
	}
	apply, err = s.apply(ctx, nil, "-auto-approve")
	if problem := apply.firstError(); err == nil && !apply.ok && !s.isRefusedForAbsence(apply) && !s.isLateRefusal(apply) {
		s.addViolation("A7", "the next apply fails too: "+problem.Summary, problem.String())
	}
	return apply.ok, err
}

// planWhileAway plans again. Only the absence of the node can be a reason to refuse, because the plan passed before.
func (s *stepRun) planWhileAway(ctx context.Context) (passes bool, err error) {
	before, err := s.broker.Snapshot(ctx)
	if err != nil {
		return false, err
	}
	plan, err := s.plan(ctx, s.edited, checkPlanFile)
	if err != nil || plan.ok {
		return plan.ok, err
	}
	s.tally.count(outagePlanRefused, string(s.Outage.Fault))
	refusal := plan.firstError()
	s.t.Logf("refused: %s\n%s", s.Step, refusal)
	if !s.isRefusedForAbsence(plan) {
		s.addViolation("A7", "the plan fails while a node is away: "+refusal.Summary, refusal.String())
	} else if s.Outage.MustApply {
		s.addViolation("A7", "the plan refused an edit that needs only a majority", refusal.String())
	}
	return false, s.checkUnchanged(ctx, before)
}

func (s *stepRun) isRefusedForAbsence(r result) bool {
	return r.failedOnlyBy(regexp.MustCompile("(?s)" + s.driver.Cluster.Absence))
}

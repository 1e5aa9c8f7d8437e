package applysearch

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// The saved plans: the edit's, and that of the check that follows it.
const (
	editPlan  = "edit.tfplan"
	checkPlan = "check.tfplan"
)

// warnsOfDuplicates matches the summary of a warning that announces duplicates.
var warnsOfDuplicates = regexp.MustCompile(`(?i)twice|duplicat|more than once`)

// twinWait is how long a step waits for announced duplicates. One can take a slower route than its twin.
const twinWait = 2 * time.Second

// refusesTraffic matches the refusal of a step that is safe only without traffic. A1 does not cover traffic that starts
// after the plan, but the other promises do.
var refusesTraffic = regexp.MustCompile(`has consumers|holds \d+ message`)

// refusesByName matches an apply that has rolled back, because only it could see that publishers use a queue's name.
var refusesByName = regexp.MustCompile(`(?s)through the default exchange.*allow_default_exchange_loss`)

const verifyFails = "verify fails"

// refusesDelete matches the refusal to destroy a queue in which a message has arrived since the plan.
var refusesDelete = regexp.MustCompile(`^Refusing to delete .* holds \d+ message`)

// refusesTarget matches the refusal to destroy a queue whose user was not destroyed.
var refusesTarget = regexp.MustCompile(`^Refusing to delete .* dead-letters? to it`)

// failedOnlyBy reports whether a run's errors are such refusals and their consequences.
func (r result) failedOnlyBy(refusal *regexp.Regexp) bool {
	causes := slices.DeleteFunc(slices.Clone(r.errors), func(d diagnostic) bool { return refusesTarget.MatchString(d.Detail) })
	return len(causes) > 0 && !slices.ContainsFunc(causes, func(d diagnostic) bool { return !refusal.MatchString(d.Detail) })
}

// errStateLost ends a scenario without a verdict: Terraform was killed before it had saved its state.
var errStateLost = errors.New("the state was not saved")

// errHalfDeclared ends a scenario in which a kill has cut off a declaration. The user has to delete that queue.
var errHalfDeclared = errors.New("a queue has no leader")

// stepRun is one step in progress.
type stepRun struct {
	*sequence
	Step
	old    Deployment
	edited Estate
	// routes are those of the old configuration, which the load uses.
	routes []Route

	ledger *ledger
	live   atomic.Bool
	// stopLoad ends the load, and returns the consumer's error. It may be called again.
	stopLoad func() error

	// plans has every plan that passed, for its warnings and changes.
	plans  []result
	killed bool
	// unsaved is true if the kill came after a finished change, which Terraform may not have saved.
	unsaved    bool
	violations []violation
}

func byKind(a, b violation) int { return cmp.Compare(a.kind(), b.kind()) }

func (s *stepRun) violate(promise, summary, detail string) {
	s.violations = append(s.violations, violation{promise, summary, detail})
}

// run plans and applies the edit, and checks the promises. An error is a fault of the search or the broker.
func (s *stepRun) run(ctx context.Context) error {
	s.routes = s.broker.Routes(s.old)
	before, err := s.broker.Snapshot(ctx)
	if err != nil {
		return err
	}
	s.startLoad(ctx, s.Load)
	defer func() { _ = s.stopLoad() }() // Every path that gives a verdict has checked this error.

	s.tally.count(tried, "")
	plan, err := s.plan(ctx, s.edited, editPlan)
	firstTry := plan.ok
	if err == nil && !firstTry {
		s.PlanRevert = false
		plan, err = s.checkRefusal(ctx, plan, before)
	}
	if err != nil {
		return err
	}
	if !plan.ok {
		s.tally.count(dropped, "")
		return s.checkMessages(ctx, s.old, s.old)
	}
	s.plans = append(s.plans, plan)
	if len(plan.changed) == 0 {
		s.tally.count(unchanged, "")
		s.current.Estate = s.edited
		return s.checkMessages(ctx, s.old, s.old)
	}

	if s.Load == LiveAfterPlan {
		s.startLoad(ctx, Live)
	}
	in := &interrupter{Interruption: s.Interruption, countsWrites: s.watchesWrites}
	s.finishedRename()
	apply, err := s.apply(ctx, in, editPlan)
	switch {
	case err != nil:
		return err
	case apply.ok:
		s.tally.count(applied, "")
		if err := s.checkSuccess(ctx, s.edited, nil); err != nil {
			return err
		}
		return s.checkRevert(ctx)
	case in.wasSent():
		s.tally.count(interrupted, string(in.Signal))
		s.killed = in.Signal == Kill
	case s.Load == LiveAfterPlan && apply.failedOnlyBy(refusesTraffic),
		s.Load == Live && apply.failedOnlyBy(refusesDelete),
		s.live.Load() && apply.failedOnlyBy(refusesByName):
		if err := s.checkLateRefusal(ctx, apply.firstError(), firstTry); err != nil {
			return err
		}
	default:
		s.tally.count(failed, "")
		s.violate("A1", "the apply failed: "+apply.firstError().Summary, apply.firstError().String())
	}
	return s.recover(ctx)
}

// apply runs an apply. After each write, it tries the routes of a live load and tells the interrupter.
func (s *stepRun) apply(ctx context.Context, in *interrupter, arg string) (result, error) {
	s.ledger.enter(duringApply)
	s.setWriteHook(func() {
		if s.live.Load() {
			s.ledger.send(ctx, s.routes...)
		}
		in.progress()
	})
	defer s.setWriteHook(nil)
	var watcher sync.WaitGroup
	done := make(chan struct{})
	watcher.Go(func() { s.watchConsumers(ctx, done) })
	defer watcher.Wait()
	defer close(done)
	return s.workspace.run(ctx, in, "apply", arg)
}

// checkLateRefusal judges a refusal in the apply, and checks that consumers go on after it.
func (s *stepRun) checkLateRefusal(ctx context.Context, refusal diagnostic, firstTry bool) error {
	cause := s.causeOf(refusal)
	s.t.Logf("refused in the apply: %s\n%s", s.Step, refusal)
	if firstTry {
		s.tally.count(refusedLate, cause.Name)
	}
	if cause.Needless {
		s.violate("A5", "a refusal has no hazard: "+cause.Name, refusal.String())
	}
	planned, err := s.workspace.planned(ctx, s.edited, editPlan)
	if err != nil {
		return err
	}
	s.awaitConsumers(ctx, afterApply, s.broker.Routes(planned))
	return s.stopLoad()
}

// recover applies the old or the new configuration after an interruption or a failure.
func (s *stepRun) recover(ctx context.Context) error {
	s.unsaved = s.finishedRename() && s.killed
	if _, err := s.workspace.deployed(s.edited); err != nil && s.killed {
		return errStateLost
	}
	planned, err := s.workspace.planned(ctx, s.edited, editPlan)
	if err != nil {
		return err
	}
	s.ledger.send(ctx, s.routes...)
	target, which := s.edited, "new"
	if s.Interruption.Revert {
		target, which = s.old.Estate, "old"
	}
	if err := s.workspace.configure(target); err != nil {
		return err
	}
	apply, err := s.apply(ctx, nil, "-auto-approve")
	if err == nil && !apply.ok && (!apply.started || apply.failedOnlyBy(refusesByName)) {
		// A backlog that arose meanwhile is a legal reason to refuse, so the queues are drained for a second attempt.
		s.tally.count(recoveryRefused, apply.firstError().Summary)
		if err := s.stopAndDrain(ctx, s.old, planned); err != nil {
			return err
		}
		apply, err = s.apply(ctx, nil, "-auto-approve")
	}
	if err != nil {
		return err
	}
	s.plans = append(s.plans, apply)
	if !apply.ok {
		problem := apply.firstError()
		if s.unsaved && strings.Contains(problem.String(), "already exists") {
			return cmp.Or(s.checkMessages(ctx, s.old, planned), errStateLost)
		}
		if s.killed && strings.Contains(problem.String(), "has no leader") {
			return errHalfDeclared
		}
		s.violate("A4", "the "+which+" configuration does not apply afterwards: "+problem.Summary, problem.String())
		return s.checkMessages(ctx, s.old, planned)
	}
	return s.checkSuccess(ctx, target, &planned)
}

func (s *stepRun) finishedRename() bool {
	watcher, ok := s.broker.(RenameWatcher)
	return ok && watcher.Finished()
}

// checkSuccess checks the broker after an apply of the target. planned is the edit's result if the target may be
// the old configuration, and otherwise nil.
func (s *stepRun) checkSuccess(ctx context.Context, target Estate, planned *Deployment) (err error) {
	if s.current, err = s.workspace.deployed(target); err != nil {
		return err
	}
	next := s.current
	if planned != nil && s.Interruption.Revert {
		next = *planned
	}
	if !s.killed {
		s.awaitConsumers(ctx, afterApply, s.broker.Routes(next))
	}
	if err := errors.Join(s.stopLoad(), s.broker.Deployed(ctx, s.current)); err != nil {
		return err
	}
	s.ledger.enter(afterApply)
	s.ledger.send(ctx, s.broker.Routes(s.current)...)
	// Retries wait in their queues while Terraform plans.
	converged := s.checkConverged(ctx)
	if converged != nil && !errors.Is(converged, errStateLost) {
		return converged
	}
	return cmp.Or(s.checkMessages(ctx, s.current, next), converged)
}

func (s *stepRun) checkConverged(ctx context.Context) error {
	plan, err := s.workspace.run(ctx, nil, "plan", "-out="+checkPlan)
	switch {
	case err != nil:
		return err
	case !plan.ok:
		s.violate("A4", "the next plan fails: "+plan.firstError().Summary, plan.firstError().String())
	case len(plan.changed) > 0:
		s.violate("A4", "the next plan is not empty", s.workspace.show(ctx, checkPlan))
	default:
		s.checkWarnings(plan)
	}
	leftovers, err := s.broker.Leftovers(ctx, s.current)
	kept := slices.DeleteFunc(slices.Clone(plan.warnings), func(w diagnostic) bool {
		return !strings.HasSuffix(w.Summary, "is pending")
	})
	for _, warning := range kept {
		s.tally.count(pending, warning.Detail)
	}
	if len(leftovers) > 0 && s.unsaved {
		return errStateLost
	}
	if len(leftovers) > 0 && len(kept) == 0 {
		s.violate("A4", "the apply left objects behind", strings.Join(leftovers, "\n"))
	}
	if err != nil {
		return err
	}
	ok, output, err := s.workspace.verify(ctx, s.current)
	if err == nil && !ok {
		s.violate("A4", verifyFails, output)
	}
	return err
}

// checkMessages drains the broker and judges the ledger. next is the result of the edit, even if it was reverted.
func (s *stepRun) checkMessages(ctx context.Context, current, next Deployment) error {
	if err := s.stopLoad(); err != nil {
		return err
	}
	x := expectation{next: map[string]Route{}, doubled: s.doubled}
	for _, route := range s.broker.Routes(next) {
		x.next[route.Name] = route
	}
	if s.killed {
		x.duplicates = s.driver.DuplicatesAfterKill
	}
	warned := false
	for _, plan := range s.plans {
		x.changed = append(x.changed, plan.changed...)
		warned = warned || slices.ContainsFunc(plan.warnings, func(w diagnostic) bool {
			return warnsOfDuplicates.MatchString(w.Summary)
		})
	}
	begun := time.Now()
	complete := func() bool { return s.ledger.complete(x) && (!warned || time.Since(begun) > twinWait) }
	if err := s.drain(ctx, complete, current, next, s.old); err != nil {
		return err
	}
	if warned {
		x.duplicates = len(s.ledger.entries)
		for _, place := range s.ledger.doubledPlaces() {
			s.doubled[place] = true
		}
	}
	s.tally.countMessages(len(s.ledger.entries))
	s.violations = append(s.violations, s.ledger.judge(x)...)
	return nil
}

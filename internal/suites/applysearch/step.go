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

// The files of the saved plans: editPlanFile is applied, and checkPlanFile is only inspected.
const (
	editPlanFile  = "edit.tfplan"
	checkPlanFile = "check.tfplan"
)

// duplicateWarning matches the summary of a warning that announces duplicates.
var duplicateWarning = regexp.MustCompile(`(?i)twice|duplicat|more than once`)

// duplicateWait is how long a step (one Terraform edit under test) waits for duplicates that a plan has warned of. A
// duplicate can take a slower route than its original.
const duplicateWait = 2 * time.Second

// trafficRefusal matches the provider's error for an edit that is safe only without traffic. Promise A1 (a plan that
// passes applies) does not cover traffic that starts after the plan, but the other promises in doc.go do.
var trafficRefusal = regexp.MustCompile(`has consumers|holds (about )?\d+ message|still gets messages`)

// defaultExchangeRefusal matches the error of an apply that has rolled back because publishers use the default
// exchange. A plan cannot detect those publishers.
var defaultExchangeRefusal = regexp.MustCompile(`(?s)through the default exchange.*allow_default_exchange_loss`)

// flowRefusal matches the refusal to delete a topic that gets messages.
var flowRefusal = regexp.MustCompile(`still gets messages`)

// maxUnacked is how many messages the consumers and the provider can have unacked at once.
const maxUnacked = 256

const verifyFails = "verify fails"

// deleteRefusal matches the refusal to destroy a queue in which a message has arrived since the plan.
var deleteRefusal = regexp.MustCompile(`^Refusing to delete .* holds \d+ message`)

// deadLetterTargetRefusal matches the refusal to destroy a queue to which another queue still dead-letters.
var deadLetterTargetRefusal = regexp.MustCompile(`^Refusing to delete .* dead-letters? to it`)

// failedOnlyBy reports whether a run has errors that match refusal, and no others. It ignores errors that match
// deadLetterTargetRefusal, because they follow from another refusal.
func (r result) failedOnlyBy(refusal *regexp.Regexp) bool {
	causes := slices.DeleteFunc(slices.Clone(r.errors), func(d diagnostic) bool {
		return deadLetterTargetRefusal.MatchString(d.Detail)
	})
	return len(causes) > 0 && !slices.ContainsFunc(causes, func(d diagnostic) bool { return !refusal.MatchString(d.Detail) })
}

// errStateLost ends a scenario without a verdict: Terraform was killed before it had saved its state.
var errStateLost = errors.New("the state was not saved")

// errHalfDeclared ends a scenario in which the provider was killed while it declared a quorum queue, which left the
// queue without a leader. The user has to delete that queue.
var errHalfDeclared = errors.New("a queue has no leader")

// stepRun is one step in progress.
type stepRun struct {
	*scenarioRun
	Step
	old    Deployment
	edited Estate
	// routes are the old configuration's paths from a publisher to a queue. The load (the test traffic) uses them.
	routes []Route
	// silentRoutes are those with [Route.IsSilent], which routes lacks.
	silentRoutes []Route

	// ledger records each sent message and the queues in which it was found.
	ledger      *ledger
	hasLiveLoad atomic.Bool
	// stopLoad ends the load, and returns the consumer's error. It may be called again.
	stopLoad func() error

	// plans has every plan that passed, for its warnings and changes.
	plans     []result
	wasKilled bool
	// review is nil unless the edit has applied at the first try.
	review *review
	// mayBeUnsaved is true if Terraform was killed after a finished rename, which its state may not yet record.
	mayBeUnsaved bool
	violations   []violation
}

func byKind(a, b violation) int { return cmp.Compare(a.kind(), b.kind()) }

func (s *stepRun) addViolation(promise, summary, detail string) {
	s.violations = append(s.violations, violation{promise, summary, detail})
}

// run plans and applies the edit, and checks the promises. An error is a fault of the search or the broker.
func (s *stepRun) run(ctx context.Context) error {
	if s.hasOutage() {
		if err := s.broker.(Cluster).Avoid(ctx, s.Outage.Node); err != nil {
			return err
		}
	}
	for _, route := range s.broker.Routes(s.old) {
		if route.IsSilent {
			s.silentRoutes = append(s.silentRoutes, route)
		} else {
			s.routes = append(s.routes, route)
		}
	}
	snapshot, err := s.broker.Snapshot(ctx)
	if err != nil {
		return err
	}
	s.stopLoad = func() error { return nil }
	if s.Load != Trickle {
		s.startLoad(ctx, s.Load)
	}
	defer func() { _ = s.stopLoad() }() // Every path that gives a verdict has checked this error.

	s.tally.count(editTried, "")
	plan, err := s.planConfirmed(ctx)
	passedFirstPlan := plan.ok
	if err == nil && !passedFirstPlan {
		s.PlanRevert = false
		plan, err = s.checkRefusal(ctx, plan, snapshot)
	}
	if err != nil {
		return err
	}
	if !plan.ok {
		s.tally.count(editDropped, "")
		return s.checkMessages(ctx, s.old, s.old)
	}
	s.plans = append(s.plans, plan)
	if len(plan.changedAddresses) == 0 {
		s.tally.count(planEmpty, "")
		s.current.Estate = s.edited
		return s.checkMessages(ctx, s.old, s.old)
	}

	switch s.Load {
	case LiveAfterPlan:
		s.startLoad(ctx, Live)
	case Trickle:
		s.startLoad(ctx, Trickle)
	}
	if s.hasOutage() {
		return s.applyWithOutage(ctx)
	}
	in := &interrupter{Interruption: s.Interruption, countsWrites: s.watchesWrites}
	s.takeFinishedRename() // resets the watcher
	apply, err := s.apply(ctx, in, editPlanFile)
	switch {
	case err != nil:
		return err
	case apply.ok:
		s.tally.count(editApplied, "")
		if s.Load == Trickle && len(s.addressesFor(Remove)) > 0 {
			s.addViolation("A2", "a topic was deleted while messages arrived", "")
		}
		if s.review, err = s.readSummary(ctx); err != nil {
			return err
		}
		if err := s.checkSuccess(ctx, s.edited, nil); err != nil {
			return err
		}
		return s.checkRevert(ctx)
	case in.wasSent():
		s.tally.count(applyInterrupted, string(in.Signal))
		s.wasKilled = in.Signal == Kill
	case s.isLateRefusal(apply):
		if err := s.checkLateRefusal(ctx, apply.firstError(), passedFirstPlan); err != nil {
			return err
		}
	default:
		s.tally.count(applyFailed, "")
		s.addViolation("A1", "the apply failed: "+apply.firstError().Summary, apply.firstError().String())
	}
	return s.applyAgain(ctx)
}

// isLateRefusal reports whether an apply was refused because of traffic that its plan could not see.
func (s *stepRun) isLateRefusal(apply result) bool {
	return s.Load == LiveAfterPlan && apply.failedOnlyBy(trafficRefusal) ||
		s.Load == Trickle && apply.failedOnlyBy(flowRefusal) ||
		s.asksForConfirmation(apply) ||
		s.Load == Live && apply.failedOnlyBy(deleteRefusal) ||
		s.hasLiveLoad.Load() && apply.failedOnlyBy(defaultExchangeRefusal)
}

// apply runs an apply. After each of the provider's writes to the broker, it sends a message on every route if
// background traffic is running. It also reports the write to the interrupter, which may then signal Terraform.
func (s *stepRun) apply(ctx context.Context, in *interrupter, arg string) (result, error) {
	s.ledger.setPhase(duringApply)
	s.setWriteHook(func() {
		if s.hasLiveLoad.Load() && !s.ledger.isFailingOver() {
			s.ledger.send(ctx, s.routes...)
		}
		s.sendIntoGap(ctx)
		in.countEvent()
	})
	defer s.setWriteHook(nil)
	var watcher sync.WaitGroup
	done := make(chan struct{})
	watcher.Go(func() { s.watchConsumers(ctx, done) })
	defer watcher.Wait()
	defer close(done)
	return s.workspace.run(ctx, in, "apply", arg)
}

// checkLateRefusal counts a refusal during the apply, and checks that consumers continue after it.
func (s *stepRun) checkLateRefusal(ctx context.Context, refusal diagnostic, passedFirstPlan bool) error {
	cause := s.causeOf(refusal)
	s.t.Logf("refused in the apply: %s\n%s", s.Step, refusal)
	if passedFirstPlan {
		s.tally.count(applyRefused, cause.Name)
	}
	if cause.IsNeedless {
		s.addViolation("A5", "a refusal has no hazard: "+cause.Name, refusal.String())
	}
	planned, err := s.workspace.readPlan(ctx, s.edited, editPlanFile)
	if err != nil {
		return err
	}
	s.awaitConsumers(ctx, afterApply, s.broker.Routes(planned))
	return s.stopLoad()
}

// applyAgain applies the old or the new configuration after an interruption or a failure.
func (s *stepRun) applyAgain(ctx context.Context) error {
	s.mayBeUnsaved = s.takeFinishedRename() && s.wasKilled
	if _, err := s.workspace.readState(s.edited); err != nil && s.wasKilled {
		return errStateLost
	}
	planned, err := s.workspace.readPlan(ctx, s.edited, editPlanFile)
	if err != nil {
		return err
	}
	s.ledger.send(ctx, slices.Concat(s.routes, s.silentRoutes)...)
	target, targetName := s.edited, "new"
	if s.Interruption.Revert {
		target, targetName = s.old.Estate, "old"
	}
	if err := s.workspace.writeConfig(target); err != nil {
		return err
	}
	apply, err := s.applyConfirmed(ctx, &target)
	if err == nil && !apply.ok && (!apply.hasStarted || apply.failedOnlyBy(defaultExchangeRefusal)) {
		// A backlog that arose meanwhile is a legal reason to refuse, so the queues are drained for a second attempt.
		s.tally.count(recoveryRefused, apply.firstError().Summary)
		if err := s.stopAndDrain(ctx, s.old, planned); err != nil {
			return err
		}
		apply, err = s.applyConfirmed(ctx, &target)
	}
	if err != nil {
		return err
	}
	s.plans = append(s.plans, apply)
	if !apply.ok {
		problem := apply.firstError()
		if s.mayBeUnsaved && strings.Contains(problem.String(), "already exists") {
			return cmp.Or(s.checkMessages(ctx, s.old, planned), errStateLost)
		}
		if s.wasKilled && strings.Contains(problem.String(), "has no leader") {
			return errHalfDeclared
		}
		s.addViolation("A4", "the "+targetName+" configuration does not apply afterwards: "+problem.Summary, problem.String())
		return s.checkMessages(ctx, s.old, planned)
	}
	return s.checkSuccess(ctx, target, &planned)
}

// takeFinishedRename reports whether the provider has finished a rename since the last call, and resets that flag.
func (s *stepRun) takeFinishedRename() bool {
	watcher, ok := s.broker.(RenameWatcher)
	return ok && watcher.Finished()
}

// checkSuccess checks the broker after an apply of the target. If that apply followed a failed or interrupted apply,
// target may be the old configuration, and the parameter planned holds the values from the edit's saved plan. Otherwise
// planned is nil.
func (s *stepRun) checkSuccess(ctx context.Context, target Estate, planned *Deployment) (err error) {
	if s.current, err = s.workspace.readState(target); err != nil {
		return err
	}
	next := s.current
	if planned != nil && s.Interruption.Revert {
		next = *planned
	}
	if !s.wasKilled {
		s.awaitConsumers(ctx, afterApply, s.broker.Routes(next))
	}
	if err := errors.Join(s.stopLoad(), s.broker.Deployed(ctx, s.current)); err != nil {
		return err
	}
	s.ledger.setPhase(afterApply)
	s.ledger.send(ctx, s.broker.Routes(s.current)...)
	// Plan again before draining, so that the retry delays of the messages just sent pass in the meantime.
	convergeErr := s.checkConverged(ctx)
	if convergeErr != nil && !errors.Is(convergeErr, errStateLost) {
		return convergeErr
	}
	return cmp.Or(s.checkMessages(ctx, s.current, next), convergeErr)
}

func (s *stepRun) checkConverged(ctx context.Context) error {
	plan, err := s.workspace.run(ctx, nil, "plan", "-out="+checkPlanFile)
	if err == nil && len(plan.changedAddresses) > 0 && slices.ContainsFunc(plan.warnings, keepsOldName) {
		// Messages have arrived under the old name, and another apply moves them.
		if plan, err = s.workspace.run(ctx, nil, "apply", checkPlanFile); err == nil && plan.ok {
			plan, err = s.workspace.run(ctx, nil, "plan", "-out="+checkPlanFile)
		}
	}
	switch {
	case err != nil:
		return err
	case !plan.ok:
		s.addViolation("A4", "the next plan fails: "+plan.firstError().Summary, plan.firstError().String())
	case len(plan.changedAddresses) > 0:
		s.addViolation("A4", "the next plan is not empty", s.workspace.show(ctx, checkPlanFile))
	default:
		s.checkWarnings(plan)
	}

	if len(s.current.Second) > 0 {
		other, err := s.checkOtherState(ctx)
		if err != nil {
			return err
		}
		plan.warnings = append(plan.warnings, other.warnings...)
	}

	leftovers, err := s.broker.Leftovers(ctx, s.current)
	pendingWarnings := slices.DeleteFunc(slices.Clone(plan.warnings), func(w diagnostic) bool {
		return !strings.HasSuffix(w.Summary, "is pending")
	})
	for _, warning := range pendingWarnings {
		s.tally.count(oldObjectKept, warning.Detail)
	}
	if len(leftovers) > 0 && s.mayBeUnsaved {
		return errStateLost
	}
	if len(leftovers) > 0 && len(pendingWarnings) == 0 {
		s.addViolation("A4", "the apply left objects behind", strings.Join(leftovers, "\n"))
	}
	if err != nil {
		return err
	}
	ok, output, err := s.workspace.verify(ctx, s.current)
	if err == nil && !ok {
		s.addViolation("A4", verifyFails, output)
	}
	return err
}

func keepsOldName(warning diagnostic) bool {
	return strings.Contains(warning.Detail, "Each apply moves the messages that have arrived there")
}

// checkOtherState checks that the step has left the other team's plan empty.
func (s *stepRun) checkOtherState(ctx context.Context) (result, error) {
	plan, err := s.workspace.runInOther(ctx, "plan")
	switch {
	case err != nil:
	case !plan.ok:
		s.addViolation("A11", "the other state's plan fails: "+plan.firstError().Summary, plan.firstError().String())
	case len(plan.changedAddresses) > 0:
		s.addViolation("A11", "the other state's plan is not empty", strings.Join(plan.changedAddresses, "\n"))
	default:
		s.checkWarnings(plan)
	}
	return plan, err
}

// expect returns what the ledger must show, if next is the result of the edit.
func (s *stepRun) expect(next Deployment) expectation {
	want := expectation{newRoutes: map[string]Route{}, duplicatePlaces: s.duplicatePlaces, isLossAccepted: s.Loses}
	for _, route := range s.broker.Routes(next) {
		want.newRoutes[route.Name] = route
	}
	for _, plan := range s.plans {
		want.changedAddresses = append(want.changedAddresses, plan.changedAddresses...)
	}
	// A node that leaves can take along the acks of a consumer or of a move.
	if s.hasOutage() && (s.Load == Live || s.Outage.When != BeforePlan) {
		want.allowedDuplicates = maxUnacked
	} else if s.wasKilled {
		want.allowedDuplicates = s.driver.DuplicatesAfterKill
	}
	return want
}

// checkMessages drains the broker and compares the received messages with the sent messages. The parameter next holds
// the result of the edit, even if the edit was reverted.
func (s *stepRun) checkMessages(ctx context.Context, current, next Deployment) error {
	if err := s.stopLoad(); err != nil {
		return err
	}
	want, warnedOfDuplicates := s.expect(next), false
	for _, plan := range s.plans {
		warnedOfDuplicates = warnedOfDuplicates || slices.ContainsFunc(plan.warnings, func(w diagnostic) bool {
			return duplicateWarning.MatchString(w.Summary)
		})
	}
	start := time.Now()
	isComplete := func() bool {
		mustHaveAll := s.review != nil && s.review.loss == ""
		if mustHaveAll && s.ledger.describeLost() != "" {
			return false
		}
		return s.ledger.isComplete(want) && (!warnedOfDuplicates || time.Since(start) > duplicateWait)
	}
	if err := s.drain(ctx, isComplete, current, next, s.old); err != nil {
		return err
	}
	if warnedOfDuplicates {
		want.allowedDuplicates = len(s.ledger.entries)
		for _, place := range s.ledger.placesWithDuplicates() {
			s.duplicatePlaces[place] = true
		}
	}
	s.tally.countMessages(len(s.ledger.entries))
	s.violations = append(s.violations, s.ledger.findViolations(want)...)
	if s.review != nil {
		s.checkSummary()
	}
	return nil
}

package applysearch

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"
)

// Cause is a kind of refusal: an error with which the provider rejects an edit. A refusal that matches no cause is
// counted by its summary.
type Cause struct {
	Name string
	// Pattern is a regular expression for the error's summary and detail.
	Pattern string
	// OnlyUnderLiveLoad limits the cause to plans that run while the test's publishers and consumers are active.
	OnlyUnderLiveLoad bool
	// IsNeedless is true if no generated scenario has the risk that the error warns of. Such a refusal fails the test.
	IsNeedless bool
	// Fix, if set, returns the edit for advice that gives no value, such as "choose another name". The search plans
	// that edit but does not apply it.
	Fix func(Target) []Change
	// Confirm, if set, returns the edit with which a user rules out a hazard that the provider cannot. It returns nil if
	// the estate has that hazard. The search applies that edit, also after a refusal in the apply.
	Confirm func(Target) []Change
}

// maxAdviceRounds limits how often in a row the test makes the change that a refusal suggests and plans again.
const maxAdviceRounds = 4

var (
	// settingAdvicePattern matches advice such as "set x = true". Groups 2 and 3 are the attribute and its value. Group
	// 1 or 4 matches if the attribute belongs to a resource other than the refused resource.
	settingAdvicePattern = regexp.MustCompile(
		`(?:\b[Ss]et (its )?|, or |loss with |policy \()([a-z_]+) = ("[^"]*"|true|\d+)( on its| on the dead)?`)
	drainAdvicePattern = regexp.MustCompile(
		`(?i)\bdrain (it|them|the \w+)( first|[.,] (or|to)| and)|\bstop (its|the|those) `)
	acceptsLossPattern = regexp.MustCompile(`^delete_|^allow_.*_loss$`)
)

func (s *stepRun) causeOf(refusal diagnostic) Cause {
	for _, c := range s.driver.Causes {
		if (!c.OnlyUnderLiveLoad || s.hasLiveLoad.Load()) &&
			regexp.MustCompile("(?s)"+c.Pattern).MatchString(refusal.String()) {
			return c
		}
	}
	return Cause{Name: refusal.Summary}
}

// plan saves the plan of a configuration.
func (s *stepRun) plan(ctx context.Context, e Estate, file string) (result, error) {
	if err := s.workspace.writeConfig(e); err != nil {
		return result{}, err
	}
	args := []string{"-out=" + file}
	for _, address := range s.addressesFor(Replace) {
		args = append(args, "-replace="+address)
	}
	return s.workspace.run(ctx, nil, "plan", args...)
}

// confirmations returns the edits of [Cause.Confirm] for a run's errors.
func (s *stepRun) confirmations(e Estate, run result) (changes []Change) {
	for _, refusal := range run.errors {
		if confirm := s.causeOf(refusal).Confirm; confirm != nil {
			changes = append(changes, confirm(Target{Estate: e, Address: refusal.Address})...)
		}
	}
	return changes
}

func (s *stepRun) asksForConfirmation(run result) bool {
	return len(s.confirmations(s.edited, run)) > 0
}

// planConfirmed plans the edit. It adds the confirmations that the plan asks for.
func (s *stepRun) planConfirmed(ctx context.Context) (result, error) {
	plan, err := s.plan(ctx, s.edited, editPlanFile)
	for round := 0; round < maxAdviceRounds && err == nil && s.asksForConfirmation(plan); round++ {
		s.tally.count(adviceFollowed, "a confirmation")
		s.edited = s.edited.With(s.confirmations(s.edited, plan)...)
		plan, err = s.plan(ctx, s.edited, editPlanFile)
	}
	return plan, err
}

// applyConfirmed applies the configuration that was written last. It adds the confirmations that the apply asks for.
func (s *stepRun) applyConfirmed(ctx context.Context, target *Estate) (result, error) {
	apply, err := s.apply(ctx, nil, "-auto-approve")
	for round := 0; round < maxAdviceRounds && err == nil && s.asksForConfirmation(apply); round++ {
		*target = target.With(s.confirmations(*target, apply)...)
		if err = s.workspace.writeConfig(*target); err == nil {
			apply, err = s.apply(ctx, nil, "-auto-approve")
		}
	}
	return apply, err
}

// checkRefusal checks that a refused plan was justified and changed nothing, and follows the advice in its error. It
// returns the last plan, which is the plan of s.edited.
func (s *stepRun) checkRefusal(ctx context.Context, plan result, oldSnapshot string) (result, error) {
	refusal := plan.firstError()
	s.tally.count(planRefused, s.causeOf(refusal).Name)
	s.t.Logf("refused: %s\n%s", s.Step, refusal)
	if s.MustApply {
		s.addViolation("A5", "the plan refused an edit that must apply: "+refusal.Summary, refusal.String())
	}
	err := s.checkUnchanged(ctx, oldSnapshot)
	for round := 0; round < maxAdviceRounds && len(plan.errors) > 0 && err == nil; round++ {
		if cause := s.causeOf(plan.firstError()); cause.IsNeedless {
			s.addViolation("A5", "a refusal has no hazard: "+cause.Name, plan.firstError().String())
		}
		if plan, err = s.followAdvice(ctx, plan.firstError()); err == nil && s.asksForConfirmation(plan) {
			plan, err = s.planConfirmed(ctx)
		}
	}
	return plan, err
}

func (s *stepRun) checkUnchanged(ctx context.Context, oldSnapshot string) error {
	newSnapshot, err := s.broker.Snapshot(ctx)
	if err == nil && newSnapshot != oldSnapshot {
		s.addViolation("A3", "a refused plan changed the broker", "before:\n"+oldSnapshot+"\nafter:\n"+newSnapshot)
	}
	return err
}

// followAdvice plans with each setting that a refusal suggests, and keeps the first that works without accepting
// message loss. If there is none, it stops the test traffic and drains the queues, provided the refusal suggests that.
// The result is zero if no advice helps.
func (s *stepRun) followAdvice(ctx context.Context, refusal diagnostic) (next result, err error) {
	cause := s.causeOf(refusal)
	tryAdvice := func(advice string, e Estate, file string) (plan result, works bool) {
		plan, planErr := s.plan(ctx, e, file)
		err = errors.Join(err, planErr)
		s.tally.count(adviceFollowed, advice)
		if slices.ContainsFunc(plan.errors, func(d diagnostic) bool {
			isSameRefusal := d.Address == refusal.Address && d.Summary == refusal.Summary && s.causeOf(d).Name == cause.Name
			return isSameRefusal && strings.HasSuffix(d.Detail, adviceSuffix(refusal.Detail)) ||
				d.Summary == "Unsupported argument"
		}) {
			s.addViolation("A5", "the advice does not work: "+advice+", for "+cause.Name, refusal.String())
			return result{}, false
		}
		return plan, true
	}
	base, hasFollowed := s.edited, false
	if cause.Fix != nil {
		tryAdvice("the described edit",
			base.With(cause.Fix(Target{Estate: base, Address: refusal.Address})...), checkPlanFile)
	}
	for _, match := range settingAdvicePattern.FindAllStringSubmatch(refusal.Detail, -1) {
		attribute, isForOtherResource := match[2], match[1]+match[4] != ""
		edited := base
		for _, address := range base.Addresses() {
			_, hasAttribute := s.driver.Generators[TypeOf(address)+"."+attribute]
			isRefused := address == refusal.Address
			if isRefused && !isForOtherResource || !isRefused && isForOtherResource && hasAttribute {
				edited = edited.With(Change{address, attribute, match[3]})
			}
		}
		if hasFollowed || acceptsLossPattern.MatchString(attribute) {
			tryAdvice(attribute, edited, checkPlanFile)
			continue
		}
		next, hasFollowed = tryAdvice(attribute, edited, editPlanFile)
		if hasFollowed {
			s.edited = edited
		}
	}
	if !hasFollowed && err == nil && drainAdvicePattern.MatchString(refusal.Detail) {
		if err = s.stopAndDrain(ctx, s.old); err == nil {
			s.Load, cause = Empty, s.causeOf(refusal)
			next, _ = tryAdvice("stop and drain", base, editPlanFile)
		}
	}
	return next, errors.Join(err, s.workspace.writeConfig(s.edited))
}

// adviceSuffix returns the end of a refusal's detail, by which two refusals are compared. That part has the advice, but
// no message counts, which change between plans.
func adviceSuffix(detail string) string { return detail[max(0, len(detail)-60):] }

// checkRevert plans the old configuration after the edit, on drained queues.
func (s *stepRun) checkRevert(ctx context.Context) error {
	if !s.PlanRevert || len(s.edited.Resources) > len(s.old.Resources) ||
		s.driver.IsIrreversible != nil && s.driver.IsIrreversible(s.Changes) {
		return nil
	}
	plan, err := s.plan(ctx, s.old.Estate, checkPlanFile)
	s.tally.count(revertPlanned, "")
	// If the edit made a topic safer, its revert is rightly refused without allow_message_loss.
	refusal := plan.firstError()
	isRightlyRefused := strings.Contains(refusal.Detail, "allow_message_loss") || s.causeOf(refusal).Confirm != nil
	if err == nil && !plan.ok && !isRightlyRefused {
		s.addViolation("A5", "the revert is refused: "+s.causeOf(refusal).Name, refusal.String())
	}
	return err
}

// checkWarnings reports the warnings of an unchanged configuration, each once in a scenario.
func (s *stepRun) checkWarnings(plan result) {
	for _, w := range plan.warnings {
		isExpected := slices.ContainsFunc(s.driver.Warnings, func(text string) bool {
			return strings.Contains(w.String(), text)
		})
		if !isExpected && !s.reportedWarnings[w.Summary] {
			s.reportedWarnings[w.Summary] = true
			s.addViolation("A5", "an unchanged plan warns: "+w.Summary, w.String())
		}
	}
}

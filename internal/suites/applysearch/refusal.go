package applysearch

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"
)

// Cause is a kind of refusal. A refusal that matches none is counted by its summary.
type Cause struct {
	Name string
	// Pattern is a regular expression for the error's summary and detail.
	Pattern string
	// Busy limits the cause to plans during which consumers keep up.
	Busy bool
	// Needless says that the search's estates and loads never have the hazard.
	Needless bool
	// Fix, if set, is advice that names no value, such as another name. The search only plans it.
	Fix func(Target) []Change
}

// maxAdvice is how many refusals in a row a step follows.
const maxAdvice = 4

var (
	// advisesSetting matches an attribute, its value, and the words that point to another resource.
	advisesSetting = regexp.MustCompile(
		`(?:\b[Ss]et (its )?|, or |loss with |policy \()([a-z_]+) = ("[^"]*"|true|\d+)( on its| on the dead)?`)
	advisesDrain = regexp.MustCompile(`(?i)\bdrain (it|them|the \w+)( first|[.,] (or|to)| and)|\bstop (its|the|those) `)
	optsOut      = regexp.MustCompile(`^delete_|^allow_.*_loss$`)
)

func (s *stepRun) causeOf(refusal diagnostic) Cause {
	for _, c := range s.driver.Causes {
		if (!c.Busy || s.live.Load()) && regexp.MustCompile("(?s)"+c.Pattern).MatchString(refusal.String()) {
			return c
		}
	}
	return Cause{Name: refusal.Summary}
}

// plan saves the plan of a configuration.
func (s *stepRun) plan(ctx context.Context, e Estate, file string) (result, error) {
	if err := s.workspace.configure(e); err != nil {
		return result{}, err
	}
	return s.workspace.run(ctx, nil, "plan", "-out="+file)
}

// checkRefusal judges a refused plan, and follows its advice. It returns the last plan, which is that of s.edited.
func (s *stepRun) checkRefusal(ctx context.Context, plan result, before string) (result, error) {
	refusal := plan.firstError()
	s.tally.count(refused, s.causeOf(refusal).Name)
	s.t.Logf("refused: %s\n%s", s.Step, refusal)
	if s.MustApply {
		s.violate("A5", "the plan refused an edit that must apply: "+refusal.Summary, refusal.String())
	}
	after, err := s.broker.Snapshot(ctx)
	if err == nil && after != before {
		s.violate("A3", "a refused plan changed the broker", "before:\n"+before+"\nafter:\n"+after)
	}
	for round := 0; round < maxAdvice && len(plan.errors) > 0 && err == nil; round++ {
		if cause := s.causeOf(plan.firstError()); cause.Needless {
			s.violate("A5", "a refusal has no hazard: "+cause.Name, plan.firstError().String())
		}
		plan, err = s.follow(ctx, plan.firstError())
	}
	return plan, err
}

// follow plans with each setting that a refusal names, and keeps the first that accepts no loss. Without such a
// setting it stops the load and drains the queues, if the refusal says so. The result is zero if no advice helps.
func (s *stepRun) follow(ctx context.Context, refusal diagnostic) (next result, err error) {
	cause := s.causeOf(refusal)
	try := func(advice string, e Estate, file string) (plan result, works bool) {
		plan, failure := s.plan(ctx, e, file)
		err = errors.Join(err, failure)
		s.tally.count(advised, advice)
		if slices.ContainsFunc(plan.errors, func(d diagnostic) bool {
			same := d.Address == refusal.Address && d.Summary == refusal.Summary && s.causeOf(d).Name == cause.Name
			return same && strings.HasSuffix(d.Detail, lastWords(refusal.Detail)) || d.Summary == "Unsupported argument"
		}) {
			s.violate("A5", "the advice does not work: "+advice+", for "+cause.Name, refusal.String())
			return result{}, false
		}
		return plan, true
	}
	base, followed := s.edited, false
	if cause.Fix != nil {
		try("the described edit", base.With(cause.Fix(Target{Estate: base, Address: refusal.Address})...), checkPlan)
	}
	for _, match := range advisesSetting.FindAllStringSubmatch(refusal.Detail, -1) {
		attribute, elsewhere := match[2], match[1]+match[4] != ""
		edited := base
		for _, address := range base.Addresses() {
			_, has := s.driver.Generators[TypeOf(address)+"."+attribute]
			if own := address == refusal.Address; own && !elsewhere || !own && elsewhere && has {
				edited = edited.With(Change{address, attribute, match[3]})
			}
		}
		if followed || optsOut.MatchString(attribute) {
			try(attribute, edited, checkPlan)
		} else if next, followed = try(attribute, edited, editPlan); followed {
			s.edited = edited
		}
	}
	if !followed && err == nil && advisesDrain.MatchString(refusal.Detail) {
		if err = s.stopAndDrain(ctx, s.old); err == nil {
			s.Load, cause = Empty, s.causeOf(refusal)
			next, _ = try("stop and drain", base, editPlan)
		}
	}
	return next, errors.Join(err, s.workspace.configure(s.edited))
}

// lastWords returns the end of a refusal, which has its advice and no counts.
func lastWords(detail string) string { return detail[max(0, len(detail)-60):] }

// checkRevert plans the old configuration after the edit, on drained queues.
func (s *stepRun) checkRevert(ctx context.Context) error {
	if !s.PlanRevert || len(s.edited.Resources) > len(s.old.Resources) ||
		s.driver.Irreversible != nil && s.driver.Irreversible(s.Changes) {
		return nil
	}
	plan, err := s.plan(ctx, s.old.Estate, checkPlan)
	s.tally.count(reverted, "")
	// The revert of an edit that closed a way to lose messages opens that way again.
	if refusal := plan.firstError(); err == nil && !plan.ok && !strings.Contains(refusal.Detail, "allow_message_loss") {
		s.violate("A5", "the revert is refused: "+s.causeOf(refusal).Name, refusal.String())
	}
	return err
}

// checkWarnings reports the warnings of an unchanged configuration, each once in a scenario.
func (s *stepRun) checkWarnings(plan result) {
	for _, w := range plan.warnings {
		earned := slices.ContainsFunc(s.driver.Warnings, func(text string) bool { return strings.Contains(w.String(), text) })
		if !earned && !s.warned[w.Summary] {
			s.warned[w.Summary] = true
			s.violate("A5", "an unchanged plan warns: "+w.Summary, w.String())
		}
	}
}

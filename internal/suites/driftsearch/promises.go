package driftsearch

import (
	"cmp"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/drift"
)

// checkPlan compares what the plans showed with the kind and the effect of the change.
func (r *round[B]) checkPlan(c *trial[B]) {
	plan := c.plan
	isSilent := plan == shown{}

	switch {
	case !c.mustBeShown():
		if !isSilent {
			r.violate(c, "D1", "the plan should be silent, but has a diff or says:\n%s", plan)
		}
	case isSilent:
		r.counts[silentInPlan]++
		r.violate(c, "D1", "the plan is silent")
	case c.Kind == drift.KindManaged && !plan.hasDiff && plan.errors == "":
		r.violate(c, "D1", "the plan has no diff:\n%s", plan)
	case c.Kind == drift.KindHazard && plan.hasDiff && !c.wasRefused:
		r.violate(c, "D1", "the plan has a diff for a hazard:\n%s", plan)
	case !says(plan.String(), c.Effect):
		r.violate(c, "D2", "the plan does not say %q:\n%s", c.Effect, plan)
	case c.Refusal != "" && plan.errors == "":
		r.violate(c, "D3", "the plan does not refuse with %q:\n%s", c.Refusal, plan)
	}

	if plan.hasFalsePromise {
		r.violate(c, "D2", "the plan promises a repair that it does not make:\n%s", plan)
	}
}

// checkReport holds verify to the same kind and effect as the plan.
func (r *round[B]) checkReport(c *trial[B], got report) {
	if c.mustBeShown() && got.verdict == Passes {
		r.counts[silentInVerify]++
	}

	effect := cmp.Or(c.VerifyEffect, c.Effect)
	switch {
	case got.verdict != c.verdict():
		r.violate(c, "D4", "verify %s, want that it %s:\n%s", got.verdict, c.verdict(), got)
	case !says(got.text, effect):
		r.violate(c, "D4", "verify does not say %q:\n%s", effect, got)
	}
}

// says reports whether the text has the phrase, whatever its case and line breaks.
func says(text, phrase string) bool {
	text = strings.Join(strings.Fields(text), " ")
	return strings.Contains(strings.ToLower(text), strings.ToLower(phrase))
}

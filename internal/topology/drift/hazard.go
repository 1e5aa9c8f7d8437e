package drift

import "slices"

// Hazard is a setting or an object that deletes, duplicates or stops a topic's messages, and that no apply repairs.
type Hazard struct {
	// Rule is the stable name of this kind of hazard, such as "policy".
	Rule string
	// Cause tells several hazards of one rule apart, such as by a policy's name. It may be "".
	Cause string
	// Title names the cause in a few words. Terraform folds warnings that share a title, so each cause needs its own,
	// and a cause that acts on many queues must not name the queue here.
	Title string
	// Effect names the queue and says what happens to its messages. Fix says what to do. Both are full sentences.
	Effect, Fix string
}

// ID is the name that acknowledges this hazard and no other cause: "RULE:CAUSE", or "RULE" without a cause.
func (h Hazard) ID() string {
	if h.Cause == "" {
		return h.Rule
	}
	return h.Rule + ":" + h.Cause
}

// IsAcknowledged reports whether names has the hazard's id or its whole rule.
func (h Hazard) IsAcknowledged(names []string) bool {
	return slices.Contains(names, h.Rule) || slices.Contains(names, h.ID())
}

// String returns the effect and the fix.
func (h Hazard) String() string {
	if h.Fix == "" {
		return h.Effect
	}
	return h.Effect + " " + h.Fix
}

package drift

import "slices"

// Hazard is a setting or an object that deletes, duplicates or stops a topic's messages, and that no apply repairs.
type Hazard struct {
	// Rule is the stable name of this kind of hazard, such as "policy".
	Rule string
	// Cause tells several hazards of one rule apart, such as by a policy's name. It may be "".
	Cause string
	// Setting tells several hazards of one cause apart, such as "max-length=10". It may be "".
	Setting string
	// Title names the cause in a few words. Terraform folds warnings that share a title, so each cause needs its own,
	// and a cause that acts on many queues must not name the queue here.
	Title string
	// Effect names the queue and says what happens to its messages. Fix says what to do. Both are full sentences.
	Effect, Fix string
}

// ID is the name that acknowledges this hazard and no other: "RULE:CAUSE:SETTING", without the parts that it lacks.
func (h Hazard) ID() string {
	names := h.names()
	return names[len(names)-1]
}

// IsAcknowledged reports whether acknowledged has the hazard's id, its whole cause or its whole rule.
func (h Hazard) IsAcknowledged(acknowledged []string) bool {
	return slices.ContainsFunc(h.names(), func(name string) bool { return slices.Contains(acknowledged, name) })
}

// names returns the names that acknowledge the hazard, from the widest to the narrowest.
func (h Hazard) names() []string {
	names := []string{h.Rule}
	for _, part := range []string{h.Cause, h.Setting} {
		if part != "" {
			names = append(names, names[len(names)-1]+":"+part)
		}
	}
	return names
}

// String returns the effect and the fix.
func (h Hazard) String() string {
	if h.Fix == "" {
		return h.Effect
	}
	return h.Effect + " " + h.Fix
}

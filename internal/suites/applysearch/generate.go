package applysearch

import (
	"cmp"
	"maps"
	"math/bits"
	"slices"
	"strings"
	"time"

	"pgregory.net/rapid"
)

// Generator draws an edit of one attribute.
type Generator struct {
	// Weight is how often it is chosen, compared with the others. Defaults to 1.
	Weight int
	// Draw returns the change, and the changes of other attributes that keep the configuration valid. It returns nil
	// if the attribute does not apply to the resource.
	Draw func(t *rapid.T, at Target) []Change
}

// Target is the attribute that a generator edits.
type Target struct {
	Estate             Estate
	Address, Attribute string
}

// Get returns the expression of an attribute of the same resource, or "".
func (at Target) Get(attribute string) string { return at.Estate.Resources[at.Address][attribute] }

// Set returns the change that gives the attribute a value.
func (at Target) Set(value string) []Change { return []Change{{at.Address, at.Attribute, value}} }

// SetOther draws one of the values that the attribute does not have now, and returns the change.
func (at Target) SetOther(t *rapid.T, values ...string) []Change {
	others := slices.DeleteFunc(slices.Clone(values), func(v string) bool { return v == at.Get(at.Attribute) })
	if len(others) == 0 {
		return nil
	}
	return at.Set(Pick(t, others...))
}

// OneOf sets an attribute to one of these HCL expressions. "" removes the attribute.
func OneOf(values ...string) Generator {
	return Generator{Draw: func(t *rapid.T, at Target) []Change { return at.SetOther(t, values...) }}
}

// WithWeight returns the generator with a weight.
func (g Generator) WithWeight(weight int) Generator {
	g.Weight = weight
	return g
}

// If returns a generator that applies only if the condition holds.
func (g Generator) If(condition func(Target) bool) Generator {
	return Generator{Weight: g.Weight, Draw: func(t *rapid.T, at Target) []Change {
		if !condition(at) {
			return nil
		}
		return g.Draw(t, at)
	}}
}

// Pick draws one of the values with equal probability. rapid.SampledFrom prefers the first values, which a search of a
// few hundred edits cannot afford.
func Pick[T any](t *rapid.T, values ...T) T { return values[drawBelow(t, len(values))] }

// Chance is true in this percentage of draws.
func Chance(t *rapid.T, percent int) bool { return drawBelow(t, 100) < percent }

// drawBelow draws a nearly uniform integer in [0, limit). It draws single bits, because rapid prefers small integers.
func drawBelow(t *rapid.T, limit int) int {
	n := 0
	// Six extra bits keep the bias of the final modulo small.
	for range bits.Len(uint(limit)) + 6 {
		n *= 2
		if rapid.Bool().Draw(t, "bit") {
			n++
		}
	}
	return n % limit
}

// drawFromSeed returns the value that a function draws from a seed.
func drawFromSeed[T any](seed int, draw func(*rapid.T) T) T {
	return rapid.Custom(func(t *rapid.T) T {
		rapid.Bool().Draw(t, "unused") // rapid rejects a function that draws nothing.
		return draw(t)
	}).Example(seed)
}

func (d Driver) drawEstate(seed int) Estate { return drawFromSeed(seed, d.Estate) }

// drawStep draws a step: an edit, the message traffic during its apply, and perhaps an interruption. The estate e is
// the current Terraform configuration, which lacks the earlier edits that were refused or reverted.
func (d Driver) drawStep(e Estate, seed, index int) Step {
	loads := d.Loads
	if len(loads) == 0 {
		loads = []Load{Empty, Full, Live, Live}
	}
	return rapid.Custom(func(t *rapid.T) Step {
		step := Step{Changes: d.drawEdit(t, e), Load: Pick(t, loads...)}
		for d.isExcluded(e, step.Changes) {
			step.Changes = d.drawEdit(t, e)
		}
		if len(e.Second) > 0 {
			if changes := d.Turn(t, e, index); changes != nil {
				step.Changes = changes
			}
		}
		if d.isOnCluster {
			step.Outage = d.drawOutage(t)
			return step
		}
		if Chance(t, 40) {
			edited := e.With(step.Changes...)
			addsResource := len(edited.Resources)+len(edited.Second) > len(e.Resources)+len(e.Second)
			step.Interruption = d.drawInterruption(t, addsResource)
			if slices.ContainsFunc(step.Changes, func(c Change) bool { return c.Attribute == "vhost" }) {
				// Do not use SIGKILL: a change of vhost creates resources, and Terraform does not record a killed
				// create.
				step.Interruption.Signal = Interrupt
			}
			if d.IsIrreversible != nil && d.IsIrreversible(step.Changes) {
				step.Interruption.Revert = false
			}
		}
		step.PlanRevert = Chance(t, 50)
		if slices.ContainsFunc(step.Changes, Change.deletes) {
			return asDeletion(t, step)
		}
		return step
	}).Example(seed*1000 + index + 1)
}

// asDeletion limits a step to its removal or replacement, for which fewer promises hold than for an edit.
func asDeletion(t *rapid.T, step Step) Step {
	step.Changes = slices.DeleteFunc(step.Changes, func(c Change) bool { return !c.deletes() })
	step.PlanRevert = false

	if len(step.addressesFor(Remove)) > 0 {
		step.Changes = slices.DeleteFunc(step.Changes, func(c Change) bool { return c.Attribute != Remove })
		return Step{Changes: step.Changes, Load: Pick(t, Empty, Full, Trickle)}
	}

	// Terraform does not record a create that is killed.
	step.Load = Pick(t, Empty, Empty, Full)
	if step.Interruption.Signal != "" {
		step.Interruption.Signal = Interrupt
	}
	return step
}

func (d Driver) isExcluded(e Estate, changes []Change) bool {
	unreplicates := func(c Change) bool {
		return e.Resources[c.Address] != nil && slices.Contains(d.Cluster.Unreplicates, c.Attribute)
	}
	return d.IsException != nil && d.IsException(e, e.With(changes...)) ||
		d.isOnCluster && (slices.ContainsFunc(changes, unreplicates) || slices.ContainsFunc(changes, Change.deletes))
}

// targetsOf returns the attributes of an estate that have a generator's key.
func targetsOf(key string, e Estate) (targets []Target) {
	resourceType, attribute, _ := strings.Cut(key, ".")
	for _, address := range e.Addresses(resourceType) {
		targets = append(targets, Target{e, address, attribute})
	}
	return targets
}

// drawChanges draws an edit, without the changes that set an attribute to its current value.
func (g Generator) drawChanges(t *rapid.T, at Target) []Change {
	return slices.DeleteFunc(g.Draw(t, at), func(c Change) bool {
		return at.Estate.Resources[c.Address][c.Attribute] == c.Value
	})
}

func (d Driver) drawEdit(t *rapid.T, e Estate) (changes []Change) {
	var targets []Target
	for _, key := range slices.Sorted(maps.Keys(d.Generators)) {
		for _, at := range targetsOf(key, e) {
			targets = append(targets, slices.Repeat([]Target{at}, max(d.Generators[key].Weight, 1))...)
		}
	}
	editsLeft := Pick(t, 1, 1, 2, 2, 3)
	for attempt := 0; editsLeft > 0 && attempt < 200; attempt++ {
		at := Pick(t, targets...)
		at.Estate = e.With(changes...)
		isSameAttribute := func(c Change) bool { return c.Address == at.Address && c.Attribute == at.Attribute }
		if slices.ContainsFunc(changes, isSameAttribute) || at.Estate.Resources[at.Address] == nil {
			continue
		}
		if newChanges := d.Generators[TypeOf(at.Address)+"."+at.Attribute].drawChanges(t, at); len(newChanges) > 0 {
			changes = append(changes, newChanges...)
			editsLeft--
		}
	}
	return changes
}

// drawEvent draws a number of broker writes or Terraform events. Most applies are short, so it favours early events: it
// halves the limit up to three times before it draws.
func (d Driver) drawEvent(t *rapid.T) int {
	return 1 + drawBelow(t, max(cmp.Or(d.MaxProgress, 3)>>drawBelow(t, 4), 1))
}

func (d Driver) drawInterruption(t *rapid.T, addsResource bool) Interruption {
	i := Interruption{
		Signal: Pick(t, Interrupt, Kill),
		After:  d.drawEvent(t),
		Delay:  Pick(t, 0, 0, 0, 2*time.Millisecond, 10*time.Millisecond, 50*time.Millisecond),
		Revert: Chance(t, 50),
	}
	if addsResource {
		// Use SIGINT, because Terraform does not record a resource whose create is killed. Do not revert, because that
		// would delete the new resource.
		i.Signal, i.Revert = Interrupt, false
	}
	return i
}

package driftsearch

import (
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/drift"
)

// parallelSteps limits the steps that run at once.
const parallelSteps = 12

// trial is a change on its topic. The trial of an untouched topic has no kind.
type trial[B Broker] struct {
	Change[B]
	topic *Topic
	// plan has all that the plans showed between the change and the repair.
	plan shown
	// messages is the latest count.
	messages   int
	wasRefused bool
	// isDropped takes the topic out of the workspace, so that the other trials can go on.
	isDropped bool
}

// round is the search in one workspace.
type round[B Broker] struct {
	t         *testing.T
	broker    B
	workspace *workspace
	trials    []*trial[B]
	counts    tally
}

// create applies the configuration, which must be sound.
func (r *round[B]) create() {
	r.each("prepare", func(c *trial[B]) Step[B] { return c.Prepare })

	apply := r.terraform("apply", "-auto-approve")
	if !apply.ok {
		r.t.Fatalf("the first apply failed:\n%s", apply.about(""))
	}
	for _, c := range r.active() {
		if s := apply.about(c.topic.Name); s.warnings != "" {
			r.violate(c, "D1", "the first apply warns:\n%s", s)
		}
	}

	r.workspace.readManifests(r.topics())
	r.each("fill", func(*trial[B]) Step[B] {
		return func(t *testing.T, b B, topic *Topic) { b.Fill(t, topic) }
	})
}

func (r *round[B]) change() {
	r.counts[changesMade] += r.each("make", func(c *trial[B]) Step[B] { return c.Make })
	r.counts[effectsProved] += r.each("prove", func(c *trial[B]) Step[B] { return c.Prove })
}

// judge runs verify, and plans until the plan passes.
func (r *round[B]) judge() {
	trials := r.active()
	reports := r.workspace.verify(r.topics())
	for hasPassed := false; !hasPassed; {
		hasPassed = r.planRepair()
	}

	for i, c := range trials {
		r.counts[outcome(c.Kind)]++
		r.checkPlan(c)
		r.checkReport(c, reports[i])
	}
}

// planRepair saves a plan and reports whether it passed. If not, each refused trial follows its advice or is dropped.
func (r *round[B]) planRepair() bool {
	plan := r.terraform("plan", "-out=repair.plan")

	var refused []*trial[B]
	for _, c := range r.active() {
		s := plan.about(c.topic.Name)
		c.plan.add(s)
		c.topic.Said = c.plan.String()
		if s.errors == "" {
			continue
		}

		refused = append(refused, c)
		if c.wasRefused || c.Refusal == "" || !says(s.errors, c.Refusal) {
			r.failRepair(c, "the plan fails", s)
			continue
		}
		c.wasRefused = true
		r.counts[repairsRefused]++
	}
	if !plan.ok && len(refused) == 0 {
		r.t.Fatalf("the plan failed:\n%s", plan.about(""))
	}

	r.each("follow", func(c *trial[B]) Step[B] {
		if !slices.Contains(refused, c) {
			return nil
		}
		return c.Follow
	})
	return plan.ok
}

// repair applies the saved plan, and counts the messages before and after it.
func (r *round[B]) repair() {
	r.countMessages()
	before := map[*trial[B]]int{}
	for _, c := range r.active() {
		before[c] = c.messages
		r.counts[messagesCounted] += c.messages
	}

	apply := r.workspace.terraform("apply", "repair.plan")
	r.countMessages()
	for _, c := range r.active() {
		if lost := before[c] - c.messages; lost > 0 {
			r.counts[messagesLost] += lost
			r.violate(c, "D3", "the repair lost %d of %d messages", lost, before[c])
		}
		if s := apply.about(c.topic.Name); s.errors != "" {
			r.failRepair(c, "the plan passed, but the apply fails", s)
		}
	}
	if !apply.ok && !r.t.Failed() {
		r.t.Fatalf("the apply failed:\n%s", apply.about(""))
	}

	r.each("check", func(c *trial[B]) Step[B] { return c.Check })
}

// judgeAgain follows the advice for hazards. It then checks that only the remaining hazards are shown.
func (r *round[B]) judgeAgain() {
	r.each("fix", func(c *trial[B]) Step[B] {
		if c.Refusal != "" {
			return nil
		}
		return c.Follow
	})

	plan := r.terraform("plan")
	r.workspace.readManifests(r.topics())
	reports := r.workspace.verify(r.topics())
	for i, c := range r.active() {
		s := plan.about(c.topic.Name)
		remains := c.Kind == drift.KindHazard && c.Follow == nil

		switch {
		case s.hasDiff || s.errors != "":
			r.failRepair(c, "the plan is not empty after the apply", s)
		case remains && says(c.plan.warnings, c.Effect) && !says(s.warnings, c.Effect):
			r.violate(c, "D3", "the apply removed or hid the hazard:\n%s", s)
		case remains:
		case c.Remains && s.warnings == "":
			r.violate(c, "D1", "the plan is silent about the remaining hazard")
		case c.Remains:
			r.counts[changesRepaired]++
		case s.warnings != "":
			r.failRepair(c, "the plan still warns", s)
		case reports[i].verdict != Passes:
			r.failRepair(c, "verify still objects", reports[i])
		case c.plan.hasDiff:
			r.counts[changesRepaired]++
		}
	}
	if !plan.ok && !r.t.Failed() {
		r.t.Fatalf("the last plan failed:\n%s", plan.about(""))
	}
}

func (r *round[B]) countMessages() {
	r.each("count", func(c *trial[B]) Step[B] {
		return func(t *testing.T, b B, topic *Topic) { c.messages = b.Count(t, topic) }
	})
}

// each runs a step of each trial that has one, and returns how many passed. It drops a trial whose step fails.
func (r *round[B]) each(phase string, stepOf func(*trial[B]) Step[B]) (passed int) {
	trials := slices.DeleteFunc(r.active(), func(c *trial[B]) bool { return stepOf(c) == nil })

	var group sync.WaitGroup
	slots := make(chan struct{}, parallelSteps)
	for _, c := range trials {
		slots <- struct{}{}
		group.Go(func() {
			defer func() { <-slots }()
			c.isDropped = !r.t.Run(phase+" "+c.Name, func(t *testing.T) { stepOf(c)(t, r.broker, c.topic) })
		})
	}
	group.Wait()

	for _, c := range trials {
		if !c.isDropped {
			passed++
		}
	}
	r.counts[stepsFailed] += len(trials) - passed
	return passed
}

func (r *round[B]) active() []*trial[B] {
	return slices.DeleteFunc(slices.Clone(r.trials), func(c *trial[B]) bool { return c.isDropped })
}

func (r *round[B]) topics() (topics []*Topic) {
	for _, c := range r.active() {
		topics = append(topics, c.topic)
	}
	return topics
}

// terraform runs a command on the topics that were not dropped.
func (r *round[B]) terraform(command string, args ...string) output {
	var dropped []string
	for _, c := range r.trials {
		if c.isDropped {
			dropped = append(dropped, c.topic.Name)
		}
	}

	r.workspace.forget(dropped)
	r.workspace.configure(r.topics())
	return r.workspace.terraform(command, args...)
}

func (r *round[B]) failRepair(c *trial[B], problem string, evidence fmt.Stringer) {
	c.isDropped = true
	r.counts[repairsFailed]++
	r.violate(c, "D3", "%s:\n%s", problem, evidence)
}

func (r *round[B]) violate(c *trial[B], promise, format string, args ...any) {
	r.counts[violationsOf(promise)]++
	r.t.Errorf("%s: %s (%s): %s", promise, c.Name, c.topic.Name, fmt.Sprintf(format, args...))
}

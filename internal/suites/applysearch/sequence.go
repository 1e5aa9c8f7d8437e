package applysearch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"
)

// scenarioRun is one scenario in progress: an initial Terraform configuration (an [Estate]), followed by steps that
// each apply one edit.
type scenarioRun struct {
	t             *testing.T
	maxPause      time.Duration
	driver        Driver
	broker        Broker
	watchesWrites bool
	workspace     *workspace
	tally         *tally

	// current is the result of the last successful apply.
	current Deployment
	// duplicatePlaces has the queues that may get duplicates, because an earlier plan warned of it.
	duplicatePlaces map[string]bool
	// reportedWarnings has the summaries of the warnings that were reported.
	reportedWarnings map[string]bool

	hookMu    sync.RWMutex
	writeHook func()
}

// nextStep returns the step with this index for the estate as it is now, or false after the last one.
type nextStep func(index int, e Estate) (Step, bool)

// replay runs a scenario, and returns its failures.
func (d Driver) replay(t *testing.T, scenario Scenario, counts *tally) []*failure {
	return d.runScenario(t, scenario, counts, func(index int, _ Estate) (Step, bool) {
		if index >= len(scenario.Steps) {
			return Step{}, false
		}
		return scenario.Steps[index], true
	})
}

// runScenario applies the scenario's first configuration and then the steps from next. It stops early if a step leaves
// the broker in an unknown state.
func (d Driver) runScenario(t *testing.T, scenario Scenario, counts *tally, next nextStep) (failures []*failure) {
	ctx := t.Context()
	run := &scenarioRun{driver: d, broker: d.Open(t, scenario.Estate), tally: counts, duplicatePlaces: map[string]bool{}}
	run.t, run.reportedWarnings, run.maxPause = t, map[string]bool{}, maxPauseFixed
	if readOptions(t).isExploring() {
		run.maxPause = maxPauseExploring
	}
	run.workspace = newWorkspace(t, run.broker)
	if watcher, ok := run.broker.(WriteWatcher); ok {
		run.watchesWrites = true
		watcher.WatchWrites(run.onWrite)
	}
	scenario.Steps = nil
	s := &stepRun{scenarioRun: run, edited: scenario.Estate, ledger: newLedger(0), stopLoad: func() error { return nil }}
	created, err := s.create(ctx, scenario.MayRefuseEstate)
	for index := 0; ; index++ {
		if errors.Is(err, errStateLost) || errors.Is(err, errHalfDeclared) {
			counts.count(scenarioAbandoned, err.Error())
		} else if err != nil {
			s.addViolation("test", "the search could not continue", err.Error())
		}
		if len(s.violations) > 0 {
			failures = append(failures, &failure{scenario, s.violations, s.old.Estate, s.transcript(ctx)})
		}
		if !created || err != nil || slices.ContainsFunc(s.violations, violation.leavesUnknownState) {
			return failures
		}
		step, ok := next(index, run.current.Estate)
		if !ok {
			return failures
		}
		scenario.Steps = append(scenario.Steps, step)
		run.workspace.transcript.Reset()
		run.workspace.turnTo(step.Changes)
		s = &stepRun{scenarioRun: run, Step: step, old: run.current, ledger: newLedger(index + 1)}
		s.edited = run.current.With(step.Changes...)
		err = s.run(ctx)
	}
}

// create applies the first configuration, and checks that test messages reach its queues.
func (s *stepRun) create(ctx context.Context, mayRefuse bool) (created bool, err error) {
	if err := s.workspace.writeConfig(s.edited); err != nil {
		return false, err
	}
	apply, err := s.workspace.run(ctx, nil, "apply", "-auto-approve")
	if err == nil && apply.ok && len(s.edited.Second) > 0 {
		s.plans = append(s.plans, apply)
		apply, err = s.workspace.runInOther(ctx, "apply", "-auto-approve")
	}

	switch problem := apply.firstError(); {
	case err != nil:
		return false, err
	case apply.ok:
		s.plans = append(s.plans, apply)
		return true, s.checkSuccess(ctx, s.edited, nil)
	case apply.hasStarted:
		s.addViolation("A1", "the first apply failed: "+problem.Summary, problem.String())
	case mayRefuse:
		s.tally.count(estateRefused, problem.Summary)
	default:
		s.addViolation("test", "the first plan was refused: "+problem.Summary, problem.String())
	}
	return false, nil
}

func (s *stepRun) transcript(ctx context.Context) string {
	text := fmt.Sprintf("--- old configuration\n%s--- new configuration\n%s", s.old.HCL(), s.edited.HCL())
	if len(s.edited.Second) > 0 {
		text += "--- second state\n" + s.edited.SecondState().HCL()
	}
	if len(s.plans) > 0 && len(s.old.Resources) > 0 {
		text += "--- saved plan\n" + s.workspace.show(ctx, editPlanFile)
	}
	return text + s.workspace.transcript.String()
}

// setWriteHook sets the function that runs after each write to the broker. It waits for running calls to end.
func (run *scenarioRun) setWriteHook(hook func()) {
	run.hookMu.Lock()
	defer run.hookMu.Unlock()
	run.writeHook = hook
}

func (run *scenarioRun) onWrite() {
	run.hookMu.RLock()
	defer run.hookMu.RUnlock()
	if run.writeHook != nil {
		run.writeHook()
	}
}

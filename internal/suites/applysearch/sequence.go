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

// sequence is one scenario in progress.
type sequence struct {
	t             *testing.T
	maxPause      time.Duration
	driver        Driver
	broker        Broker
	watchesWrites bool
	workspace     *workspace
	tally         *tally

	// current is the result of the last successful apply.
	current Deployment
	// doubled has the places that get duplicates since a plan warned of it.
	doubled map[string]bool
	// warned has the summaries of the warnings that were reported.
	warned map[string]bool

	hookMu    sync.RWMutex
	writeHook func()
}

// nextStep returns the step with this index for the estate as it is now, or false after the last one.
type nextStep func(index int, e Estate) (Step, bool)

// replay runs a scenario, and returns its failures.
func (d Driver) replay(t *testing.T, scenario Scenario, counts *tally) []*failure {
	return d.play(t, scenario, counts, func(index int, _ Estate) (Step, bool) {
		if index >= len(scenario.Steps) {
			return Step{}, false
		}
		return scenario.Steps[index], true
	})
}

// play applies the scenario's estate and then the steps from next, until one of them derails.
func (d Driver) play(t *testing.T, scenario Scenario, counts *tally, next nextStep) (failures []*failure) {
	ctx := t.Context()
	q := &sequence{driver: d, broker: d.Open(t, scenario.Estate), tally: counts, doubled: map[string]bool{}}
	q.t, q.warned, q.maxPause = t, map[string]bool{}, fixedPause
	if readOptions(t).exploring() {
		q.maxPause = exploredPause
	}
	q.workspace = newWorkspace(t, q.broker)
	if watcher, ok := q.broker.(WriteWatcher); ok {
		q.watchesWrites = true
		watcher.WatchWrites(q.written)
	}
	scenario.Steps = nil
	s := &stepRun{sequence: q, edited: scenario.Estate, ledger: newLedger(0), stopLoad: func() error { return nil }}
	created, err := s.create(ctx, scenario.MayRefuseEstate)
	for index := 0; ; index++ {
		if errors.Is(err, errStateLost) || errors.Is(err, errHalfDeclared) {
			counts.count(abandoned, err.Error())
		} else if err != nil {
			s.violate("test", "the search could not continue", err.Error())
		}
		if len(s.violations) > 0 {
			failures = append(failures, &failure{scenario, s.violations, s.old.Estate, s.transcript(ctx)})
		}
		if !created || err != nil || slices.ContainsFunc(s.violations, violation.derails) {
			return failures
		}
		step, ok := next(index, q.current.Estate)
		if !ok {
			return failures
		}
		scenario.Steps = append(scenario.Steps, step)
		q.workspace.transcript.Reset()
		s = &stepRun{sequence: q, Step: step, old: q.current, ledger: newLedger(index + 1)}
		s.edited = q.current.With(step.Changes...)
		err = s.run(ctx)
	}
}

// create applies the first configuration, and checks that its routes deliver.
func (s *stepRun) create(ctx context.Context, mayRefuse bool) (created bool, err error) {
	if err := s.workspace.configure(s.edited); err != nil {
		return false, err
	}
	apply, err := s.workspace.run(ctx, nil, "apply", "-auto-approve")
	switch problem := apply.firstError(); {
	case err != nil:
		return false, err
	case apply.ok:
		s.plans = append(s.plans, apply)
		return true, s.checkSuccess(ctx, s.edited, nil)
	case apply.started:
		s.violate("A1", "the first apply failed: "+problem.Summary, problem.String())
	case mayRefuse:
		s.tally.count(estateRefused, problem.Summary)
	default:
		s.violate("test", "the first plan was refused: "+problem.Summary, problem.String())
	}
	return false, nil
}

func (s *stepRun) transcript(ctx context.Context) string {
	text := fmt.Sprintf("--- old configuration\n%s--- new configuration\n%s", s.old.HCL(), s.edited.HCL())
	if len(s.plans) > 0 && len(s.old.Resources) > 0 {
		text += "--- saved plan\n" + s.workspace.show(ctx, editPlan)
	}
	return text + s.workspace.transcript.String()
}

// setWriteHook waits for the calls of the previous hook to end.
func (q *sequence) setWriteHook(hook func()) {
	q.hookMu.Lock()
	defer q.hookMu.Unlock()
	q.writeHook = hook
}

func (q *sequence) written() {
	q.hookMu.RLock()
	defer q.hookMu.RUnlock()
	if q.writeHook != nil {
		q.writeHook()
	}
}

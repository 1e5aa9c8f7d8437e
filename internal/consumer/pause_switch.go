package consumer

import (
	"context"
	"crypto/rand"
	"log/slog"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"
	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// PauseSwitch is an operator's pause of one topic in one process. It records what the operator wants, and a [Follower]
// brings that about. It can outlast its follower, as the sidecar opens a new one after an outage of its application.
type PauseSwitch struct {
	id  string
	log *slog.Logger
	// changed wakes the follower.
	changed chan struct{}

	mu sync.Mutex
	// current is nil unless the switch is on.
	current *operatorPause
	// follower is nil while no follower is open.
	follower *Follower
	// resumeErr is why the follower cannot subscribe after the pause.
	resumeErr error
}

// operatorPause lasts from a pause to its resume.
type operatorPause struct {
	retrying.Pause
	// released is closed by release, once the consumer may requeue its messages.
	released <-chan struct{}
	release  context.CancelFunc
	// ended is closed when the pause ends.
	ended chan struct{}
	// releaseTimer takes the second step if the operator does not. endTimer is nil unless the pause ends by itself.
	releaseTimer, endTimer *time.Timer
}

func (p *operatorPause) lastsUntil(at time.Time) bool { return p.Until.IsZero() || p.Until.After(at) }

// NewPauseSwitch returns a switch that is off.
func NewPauseSwitch(log *slog.Logger) *PauseSwitch {
	return &PauseSwitch{id: rand.Text(), log: log, changed: make(chan struct{}, 1)}
}

type pauseSwitchKey struct{}

// WithPauseSwitch makes [Follow] use the switch, instead of a switch of its own.
func WithPauseSwitch(ctx context.Context, s *PauseSwitch) context.Context {
	return context.WithValue(ctx, pauseSwitchKey{}, s)
}

// TakeStep begins a step. The parameter client is for the log.
func (s *PauseSwitch) TakeStep(request retrying.PauseRequest, client string) {
	s.mu.Lock()
	defer s.mu.Unlock()

	switch {
	case request.Step == retrying.StopCalls:
		s.turnOn(request.For, client)
	case s.current == nil:
		// The pause has ended already.
	case request.Step == retrying.Unsubscribe:
		s.current.release()
	default:
		s.log.Info("an operator resumes the consumer", "client", client)
		s.turnOff()
	}
}

// turnOn begins a pause, or extends the current pause. It never shortens one, which another operator may rely on. s.mu
// is held.
func (s *PauseSwitch) turnOn(length time.Duration, client string) {
	now := time.Now()
	if s.current != nil && length > 0 && s.current.lastsUntil(now.Add(length)) {
		return
	}

	if s.current == nil {
		released, release := context.WithCancel(context.Background())
		s.current = &operatorPause{
			Pause:        retrying.Pause{By: retrying.ByOperator, Since: now},
			released:     released.Done(),
			release:      release,
			ended:        make(chan struct{}),
			releaseTimer: time.AfterFunc(retrying.UnsubscribeAfter, release),
		}
		s.resumeErr = nil
		s.log.Info("an operator pauses the consumer", "client", client)
		s.signalChange()
	}

	pause := s.current
	if pause.endTimer != nil {
		pause.endTimer.Stop()
	}
	pause.Until = time.Time{}
	if length > 0 {
		pause.Until = now.Add(length)
		pause.endTimer = time.AfterFunc(length, s.endIfDue)
	}
}

// endIfDue checks the time, because the operator may have changed the pause while its timer fired.
func (s *PauseSwitch) endIfDue() {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.current == nil || s.current.Until.IsZero() || time.Now().Before(s.current.Until) {
		return
	}
	s.log.Info("the operator's pause has reached its end")
	s.turnOff()
}

// turnOff ends the current pause. s.mu is held.
func (s *PauseSwitch) turnOff() {
	s.current.release()
	close(s.current.ended)
	s.current.releaseTimer.Stop()
	if s.current.endTimer != nil {
		s.current.endTimer.Stop()
	}
	s.current = nil
	s.signalChange()
}

func (s *PauseSwitch) signalChange() {
	select {
	case s.changed <- struct{}{}:
	default:
	}
}

// snapshot returns a copy of the pause, and whether the switch is on. A nil switch is off.
func (s *PauseSwitch) snapshot() (_ operatorPause, isOn bool) {
	if s == nil {
		return operatorPause{}, false
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current == nil {
		return operatorPause{}, false
	}
	return *s.current, true
}

// newDrain returns the drain for the current pause. If the switch is off, that drain waits for no step.
func (s *PauseSwitch) newDrain(shutdown <-chan struct{}) *pauseDrain {
	if pause, isOn := s.snapshot(); isOn {
		return &pauseDrain{released: pause.released, resumed: pause.ended, shutdown: shutdown}
	}

	past := make(chan struct{})
	close(past)
	return &pauseDrain{released: past, resumed: past, shutdown: shutdown}
}

// IsOn reports whether an operator has paused the topic.
func (s *PauseSwitch) IsOn() bool {
	_, isOn := s.snapshot()
	return isOn
}

// Pauses returns the operator's pause, or nothing.
func (s *PauseSwitch) Pauses() []retrying.Pause {
	if pause, isOn := s.snapshot(); isOn {
		return []retrying.Pause{pause.Pause}
	}
	return nil
}

// Degrade adds the pause to h, and lowers an OK status to degraded. It does nothing if the switch is off.
func (s *PauseSwitch) Degrade(h *redeliver.Health) {
	pause, isOn := s.snapshot()
	if !isOn {
		return
	}

	reason := "an operator has paused the consumer"
	if !pause.Until.IsZero() {
		reason += " until " + pause.Until.UTC().Format(time.RFC3339)
	}
	h.Reasons = append(h.Reasons, reason+"; to resume, run redeliver resume")
	h.Paused = true
	if h.Status == redeliver.HealthOK {
		h.Status = redeliver.HealthDegraded
	}
}

// State describes the consumer of one work queue, which has the given pauses.
func (s *PauseSwitch) State(
	m topology.Manifest, q topology.ManifestQueue, pauses []retrying.Pause,
) retrying.PauseState {
	state := retrying.PauseState{
		Consumer: s.id, Broker: m.Broker, VHost: m.VHost, Queue: q.Name, Group: q.Reader(), Pauses: pauses,
	}

	s.mu.Lock()
	follower := s.follower
	s.mu.Unlock()
	if follower != nil {
		state.Running, state.IsChanging = follower.pauseProgress()
	}

	if err := s.resumeError(); err != nil && state.IsChanging {
		state.Error = connerr.Redact(err.Error())
	}
	return state
}

// setFollower takes nil when the follower has ended.
func (s *PauseSwitch) setFollower(f *Follower) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.follower = f
	s.resumeErr = nil
}

func (s *PauseSwitch) resumeError() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.resumeErr
}

// setResumeError reports whether there was no error before.
func (s *PauseSwitch) setResumeError(err error) (isFirst bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	isFirst = s.resumeErr == nil
	if s.current == nil {
		s.resumeErr = err
	}
	return isFirst
}

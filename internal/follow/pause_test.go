package follow_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

func (s *service) pausable() retrying.Pausable {
	return retrying.SourcesOf(s.Follower)[0].(retrying.Pausable)
}

// step takes an operator's step, and waits until it has taken effect.
func (s *service) step(step retrying.PauseStep, length time.Duration) {
	s.t.Helper()
	s.pausable().TakePauseStep(retrying.PauseRequest{Step: step, For: length}, "test")
	for deadline := time.Now().Add(30 * time.Second); ; time.Sleep(100 * time.Millisecond) {
		synctest.Wait()
		state, _ := s.pausable().PauseState()
		if !state.IsChanging || state.Error != "" {
			return
		}
		if time.Now().After(deadline) {
			s.t.Fatalf("step %q has not taken effect: %+v", step, state)
		}
	}
}

func (s *service) pause() {
	s.t.Helper()
	s.step(retrying.StopCalls, 0)
	s.step(retrying.Unsubscribe, 0)
}

func (s *service) wantPauses(want ...retrying.Pauser) {
	s.t.Helper()
	queue, _ := s.pausable().Failing()
	var got []retrying.Pauser
	for _, pause := range queue.Pauses {
		got = append(got, pause.By)
	}
	if !slices.Equal(got, want) {
		s.t.Errorf("paused by %q, want %q", got, want)
	}
}

func (s *service) wantOperatorsPause() {
	s.t.Helper()
	h := s.Health()
	if h.Status != redeliver.HealthDegraded || !h.Paused || !strings.Contains(fmt.Sprint(h.Reasons), "redeliver resume") {
		s.t.Errorf("health is %+v", h)
	}
}

func TestOperatorsPauseLetsALongCallFinish(t *testing.T) {
	t.Parallel()
	onEveryBroker(t, func(t *testing.T, s *service) {
		s.publish("long")
		s.pause()
		s.publish("new")
		if state, _ := s.pausable().PauseState(); state.Running != 1 {
			t.Errorf("%+v", state)
		}

		time.Sleep(13 * time.Hour)
		s.wantOperatorsPause()
		s.wantPauses(retrying.ByOperator)
		s.wantCalls("new", 0)
		if stats := s.Stats(); stats.Acked != 1 || stats.Delivered != 1 {
			t.Errorf("%+v", stats)
		}

		s.step(retrying.Resume, 0)
		time.Sleep(time.Hour)
		s.wantHealth(redeliver.HealthOK, s.doc(), "")
		s.wantPauses()
		s.wantCalls("long", 1)
		s.wantCalls("new", 1)
	})
}

func TestStoppedConsumerKeepsItsMessagesOnlyForAWhile(t *testing.T) {
	t.Parallel()
	onEveryBroker(t, func(t *testing.T, s *service) {
		s.publish("quick") // so that the consumer prefetches
		for i := range 20 {
			s.publish(fmt.Sprint("slow", i))
		}
		s.step(retrying.StopCalls, 0)
		stopped := s.Stats()

		time.Sleep(retrying.UnsubscribeAfter / 2)
		if stats := s.Stats(); stats.Handled != stopped.Handled || stats.HandedBack != stopped.HandedBack {
			t.Errorf("%+v, after %+v", stats, stopped)
		}

		time.Sleep(retrying.UnsubscribeAfter)
		stats := s.Stats()
		if stats.Handled != stopped.Handled || stats.Acked+stats.HandedBack != stats.Delivered || stats.Prefetched != 0 {
			t.Errorf("%+v, after %+v", stats, stopped)
		}

		s.step(retrying.Resume, 0)
		time.Sleep(time.Hour)
		for i := range 20 {
			s.wantCalls(fmt.Sprint("slow", i), 1)
		}
	})
}

func TestResumeDuringRunningCallsStaysWithinTheWorkers(t *testing.T) {
	t.Parallel()
	onEveryBroker(t, func(t *testing.T, s *service) {
		for i := range 6 {
			s.publish(fmt.Sprint("long", i))
		}
		for range 2 {
			s.pause()
			time.Sleep(time.Minute) // beyond DrainTimeout
			s.step(retrying.Resume, 0)
			time.Sleep(time.Minute)
		}

		for i := range 10 {
			s.publish(fmt.Sprint("slow", i))
		}
		s.wantHealth(redeliver.HealthOK, s.doc(), "")
		time.Sleep(time.Hour)

		wantCalls := uint64(16)
		if s.topic.Broker == "kafka" {
			wantCalls += 2 * 6 // each resume frees the partitions of the long calls
		}
		if stats := s.Stats(); stats.Handled != wantCalls || stats.Acked != 16 || s.most != redeliver.DefaultWorkers {
			t.Errorf("%d handlers at once, %+v", s.most, stats)
		}
	})
}

func TestResumeDuringRunningCallsStaysWithinAKeysLimit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		oneCustomer := func(*redeliver.Message) string { return "acme" }
		s := start(t, "rabbitmq 4.3", redeliver.KeyLimit{Key: oneCustomer, Workers: 2})
		for i := range 6 {
			s.publish(fmt.Sprint("long", i))
		}
		for range 2 {
			s.pause()
			s.step(retrying.Resume, 0)
			time.Sleep(time.Minute)
		}

		time.Sleep(2 * time.Minute)
		s.wantHealth(redeliver.HealthDegraded, s.doc(), "check whether they hang")

		time.Sleep(27 * time.Minute) // three rounds of two calls
		if stats := s.Stats(); stats.Handled != 6 || stats.Acked != 6 || s.most != 2 {
			t.Errorf("%d handlers at once, %+v", s.most, stats)
		}
	})
}

func TestShutdownDuringAPauseEndsInTime(t *testing.T) {
	t.Parallel()
	onEveryBroker(t, func(t *testing.T, s *service) {
		s.publish("long")
		s.step(retrying.StopCalls, 0)

		start := time.Now()
		check(t, s.Close())
		took := time.Since(start)
		if took < redeliver.DefaultDrainTimeout/2 || took > redeliver.DefaultDrainTimeout || s.Stats().HandedBack != 1 {
			t.Errorf("the shutdown took %s: %+v", took, s.Stats())
		}
	})
}

func TestPauseEndsByItself(t *testing.T) {
	t.Parallel()
	onEveryBroker(t, func(_ *testing.T, s *service) {
		s.step(retrying.StopCalls, 10*time.Minute)
		s.step(retrying.StopCalls, 30*time.Minute) // the longest pause counts
		s.step(retrying.StopCalls, 5*time.Minute)
		s.publish("new")
		time.Sleep(29 * time.Minute)
		s.wantCalls("new", 0)
		time.Sleep(2 * time.Minute)
		s.wantCalls("new", 1)

		s.step(retrying.StopCalls, 10*time.Minute)
		s.pause()
		s.step(retrying.StopCalls, 5*time.Minute)
		time.Sleep(time.Hour)
		s.wantOperatorsPause()
	})
}

func TestEachPauserEndsOnlyItsOwnPause(t *testing.T) {
	t.Parallel()
	onEveryBroker(t, func(t *testing.T, s *service) {
		s.pause()
		s.renamed = "renamed"
		check(t, s.broker.Provision(s.doc()))
		s.write(s.doc().Encode())
		s.publish("new")
		s.Resume()
		s.wantOperatorsPause()

		paused := s.doc()
		paused.Paused = true
		s.write(paused.Encode())
		s.Pause()
		s.wantPauses(retrying.ByOperator, retrying.ByManifest, retrying.ByApplication)

		s.step(retrying.Resume, 0)
		s.wantPauses(retrying.ByManifest, retrying.ByApplication)
		s.pause()
		s.write(s.doc().Encode())
		s.wantPauses(retrying.ByOperator, retrying.ByApplication)
		s.step(retrying.Resume, 0)
		s.wantPauses(retrying.ByApplication)
		time.Sleep(time.Minute)
		s.wantCalls("new", 0)

		s.Resume()
		time.Sleep(time.Minute)
		s.wantCalls("new", 1)
	})
}

func TestOperatorsResumeThatCannotSubscribeTriesAgain(t *testing.T) {
	t.Parallel()
	onEveryBroker(t, func(t *testing.T, s *service) {
		s.pause()
		s.renamed = "absent"
		s.write(s.doc().Encode())
		s.step(retrying.Resume, 0)
		s.wantHealth(redeliver.HealthDown, s.doc(), "absent")
		if state, _ := s.pausable().PauseState(); !strings.Contains(state.Error, "absent") {
			t.Errorf("%+v", state)
		}

		check(t, s.broker.Provision(s.doc()))
		time.Sleep(takesEffect)
		s.wantHealth(redeliver.HealthOK, s.doc(), "")
	})
}

func TestPauseBeforeRunStartsNoCall(t *testing.T) {
	t.Parallel()
	onEveryBroker(t, func(t *testing.T, s *service) {
		s.pause() // it leaves the messages to the second consumer
		s.publish("new")
		manifest, err := redeliver.ParseManifest(s.doc().Encode()) // it is not followed
		check(t, err)
		cfg := redeliver.Config{Logger: slog.New(slog.DiscardHandler)}
		o := s.broker.Client().Attach(consumer.Options{Config: cfg, Handler: s})
		second := &service{t: t}
		second.Follower, err = consumer.Follow(t.Context(), manifest, o)
		check(t, err)
		second.pausable().TakePauseStep(retrying.PauseRequest{Step: retrying.StopCalls}, "test")

		ctx, stop := context.WithCancel(t.Context())
		result := make(chan error)
		go func() { result <- second.Run(ctx) }()
		time.Sleep(time.Hour)
		s.wantCalls("new", 0)

		second.step(retrying.Resume, 0)
		time.Sleep(time.Minute)
		s.wantCalls("new", 1)
		stop()
		check(t, errors.Join(<-result, second.Close()))
	})
}

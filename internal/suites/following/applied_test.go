package following

import (
	"crypto/rand"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

func TestServicesFollowAnApply(t *testing.T) {
	t.Parallel()
	for broker, on := range map[string]func(*service) library{
		"rabbitmq": onRabbitMQ, "sqs": onSQS, "nats": onNATS, "redis": onRedis, "kafka": onKafka,
	} {
		t.Run(broker, func(t *testing.T) {
			t.Parallel()
			testtier.Slow(t)
			s := &service{Workspace: tftest.New(t), t: t, broker: broker, name: rand.Text(), ledger: map[string]entry{}}
			s.library = on(s)
			s.apply(retry("4s", 2))
			s.deliver()
			s.start()
			stop := s.traffic(100 * time.Millisecond)
			defer stop()
			s.changePolicy()
			s.pauseAndResume()
			if broker == "rabbitmq" {
				s.changeQueues()
			}
			stop()
			s.audit()
		})
	}
}

func retry(delay string, retries int) string {
	return fmt.Sprintf("retry = { delays = [%q], max_retries = %d, jitter = 0 }\n", delay, retries)
}

// wantAttempts expects a message to have all the attempts of four retries.
func (s *service) wantAttempts(id string) entry {
	s.t.Helper()
	e := s.ended(id)
	if !slices.Equal(e.attempts, []int{1, 2, 3, 4, 5}) {
		s.t.Fatalf("%s had the attempts %v", id, e.attempts)
	}
	return e
}

// changePolicy shortens the delay and raises max_retries while a message waits.
func (s *service) changePolicy() {
	s.apply(retry("1s", 4)).Says("Consumers that follow their manifest need only the new manifest")
	s.fail("doomed-waiting")
	s.deliver()
	e := s.wantAttempts("doomed-waiting")
	if waited := e.times[1].Sub(e.times[0]); waited < 3900*time.Millisecond || e.delays[3] != time.Second {
		s.t.Errorf("the first retry came after %s, and the delays were %v", waited, e.delays)
	}
	if n := s.subscriptions.Load(); n != int64(len(s.replicas)) {
		s.t.Errorf("the replicas subscribed %d times", n)
	}
}

func (s *service) pauseAndResume() {
	running := s.deliver()
	out := s.apply(retry("1s", 4) + "paused = true")
	out.Says("will be paused", "publishers continue", "0 added, 1 changed").Omits("known after apply", "redeployed")
	if limit, ok := map[string]string{"sqs": "at the age of", "kafka": "retention.ms"}[s.broker]; ok {
		out.Says(limit)
	} else {
		out.Omits("A long pause", "at the age of")
	}
	s.fail("doomed-paused")
	s.deliver()
	s.PlanIsEmpty().Omits("will be paused")
	s.until("the replicas have drained", func() bool { return s.drains.Load() == int64(len(s.replicas)) })
	calls := s.calls.Load()
	time.Sleep(time.Duration(testtier.Size(2, 75)) * time.Second) // the full tier outlasts every lease
	s.send("doomed-new")

	// The value is unknown in the plan.
	s.apply(retry("1s", 4)+"paused = terraform_data.it.output", `resource "terraform_data" "it" { input = false }`)
	if n := s.calls.Load() - calls; n > 0 || !s.replicas[0].Health().Paused {
		s.t.Errorf("%d handler calls during the pause: %+v", n, s.replicas[0].Health())
	}
	if s.deliver() != running {
		s.t.Error("paused = false changes the manifest")
	}
	// A pause ends a wait inside the consumer. If that requeue is free, the attempt is repeated, as after a restart.
	s.ended("doomed-paused")
	e := s.update("doomed-paused", func(e *entry) { e.attempts = slices.Compact(e.attempts) })
	if s.broker == "rabbitmq" && !rmqtest.HasVersion(rmqtest.Shared(s.t), "4.3") {
		// These versions count every requeue. The other replica may receive the message as it pauses, and requeue it.
		if skipped := 5 - len(e.attempts); skipped < 0 || skipped > 1 || !slices.IsSorted(e.attempts) {
			s.t.Fatalf("doomed-paused had the attempts %v", e.attempts)
		}
	} else {
		s.wantAttempts("doomed-paused")
	}
	s.wantAttempts("doomed-new")
}

// changeQueues switches the strategy, and then renames the dead-letter queue.
func (s *service) changeQueues() {
	const republish = `retry = { strategy = "republish", max_retries = 4 }
  hold_queues = redeliver_rabbitmq_hold_ladder.it.queues`
	ladder := fmt.Sprintf(`resource "redeliver_rabbitmq_hold_ladder" "it" {
  topic  = %q
  delays = ["500ms"]
}`, s.name)
	s.apply(republish, ladder)
	s.deliver()
	s.fail("doomed-republished")
	s.wantAttempts("doomed-republished")

	s.deadLetters += "\n" + `name = "failed"`
	s.apply(republish, ladder)
	s.deliver()
	s.send("rejected-renamed")
}

package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness/topics"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// scenarioTimeout ends a scenario in which a message never finishes.
const scenarioTimeout = 5 * time.Minute

var errScripted = errors.New("the scene fails this call")

// step is one handler call: it works for a time, and returns an outcome.
type step struct {
	work    time.Duration
	outcome redeliver.Outcome
}

func ackAfter(work time.Duration) step { return step{work, redeliver.Ack()} }

// retryAfter returns a step that retries with an explicit delay, so that no jitter hides when the retry is due.
func retryAfter(work, delay time.Duration) step {
	return step{work, redeliver.RetryAfter(delay, errScripted)}
}

// job is a message with the script of its handler calls.
type job struct {
	steps []step
	// dueAt is when the job was published, or when its latest delay ends.
	dueAt time.Time
	// waits has an entry for each completed step: how long after it was due the step began.
	waits []time.Duration
	// replica is the index of the replica that completed the latest step.
	replica int32
}

func newJob(steps ...step) *job { return &job{steps: steps} }

func newJobs(n int, steps ...step) []*job {
	jobs := make([]*job, n)
	for i := range jobs {
		jobs[i] = newJob(steps...)
	}
	return jobs
}

// service is the replicas and the publisher of one topic. Its first error cancels the scenario's context.
type service struct {
	brokerName   string
	topic        topics.Topic
	scenario     scenario
	second       time.Duration
	publisher    redeliver.Publisher
	fail         context.CancelCauseFunc
	replicas     atomic.Int32
	replicaGroup sync.WaitGroup

	mu sync.Mutex
	// jobs are the published messages. A message's body is its index.
	jobs []*job
	// finishedJobs counts the jobs that completed their last step, and duplicateAcks counts the acks after that.
	finishedJobs, duplicateAcks int
}

func newService(ctx context.Context, name string, b broker, scenario scenario, second time.Duration) (*service, error) {
	t, err := b.create(ctx, scenario.topic)
	if err != nil {
		return nil, err
	}
	s := &service{brokerName: name, topic: t, scenario: scenario, second: second}
	s.publisher, err = t.OpenPublisher(ctx)
	return s, err
}

// run runs the scenario until every published message has finished, and stops the replicas.
func (s *service) run(ctx context.Context) (measurement, error) {
	ctx, cancel := context.WithTimeout(ctx, scenarioTimeout)
	ctx, s.fail = context.WithCancelCause(ctx)
	measure := s.scenario.run(ctx, s)
	s.await(ctx, 0, s.jobs...)
	err := context.Cause(ctx)
	cancel()
	s.replicaGroup.Wait()
	if err != nil {
		return measurement{}, fmt.Errorf("%d of %d messages finished: %w", s.finishedJobs, len(s.jobs), err)
	}
	return measure(), nil
}

// start starts a replica. stop begins its shutdown, as SIGTERM would.
func (s *service) start(ctx context.Context) (stop func()) {
	ctx, stop = context.WithCancel(ctx)
	c, err := s.topic.Open(ctx, topics.Quiet(), s.handler(s.replicas.Add(1)-1))
	if err != nil {
		s.fail(err)
		return stop
	}
	s.replicaGroup.Go(func() {
		err := c.Run(ctx)
		if _, isDrainErr := errors.AsType[*redeliver.DrainError](err); err != nil && !isDrainErr {
			s.fail(err)
		}
	})
	return stop
}

func (s *service) handler(replica int32) redeliver.HandlerFunc {
	return func(ctx context.Context, m *redeliver.Message) redeliver.Outcome {
		start := time.Now()
		index, err := strconv.Atoi(string(m.Body))
		if err != nil {
			s.fail(err)
			return redeliver.Reject(err)
		}
		s.mu.Lock()
		j := s.jobs[index]
		n := min(len(j.waits), len(j.steps)-1)
		s.mu.Unlock()
		if err := sleep.For(ctx, j.steps[n].work); err != nil {
			return redeliver.Retry(err)
		}
		outcome := j.steps[n].outcome
		s.mu.Lock()
		defer s.mu.Unlock()
		if len(j.waits) > n {
			if outcome.Kind() == redeliver.OutcomeAck {
				s.duplicateAcks++
			}
			return outcome
		}
		j.waits = append(j.waits, start.Sub(j.dueAt))
		j.dueAt, j.replica = time.Now().Add(outcome.Delay()), replica
		if len(j.waits) == len(j.steps) {
			s.finishedJobs++
		}
		return outcome
	}
}

func (s *service) publish(ctx context.Context, jobs ...*job) {
	messages := make([]redeliver.Outgoing, len(jobs))
	s.mu.Lock()
	for i, j := range jobs {
		messages[i].Body, j.dueAt = []byte(strconv.Itoa(len(s.jobs))), time.Now()
		s.jobs = append(s.jobs, j)
	}
	s.mu.Unlock()
	if err := s.publisher.Publish(ctx, messages...); err != nil {
		s.fail(err)
	}
}

// stream publishes jobs at a steady rate, however long a confirm takes. stop ends it, and returns the jobs.
func (s *service) stream(ctx context.Context, interval time.Duration, next func(i int) *job) (stop func() []*job) {
	var (
		jobs       []*job
		publishers sync.WaitGroup
	)
	streamCtx, cancel := context.WithCancel(ctx)
	publishers.Go(func() {
		for tick := time.Tick(interval); streamCtx.Err() == nil; <-tick {
			j := next(len(jobs))
			jobs = append(jobs, j)
			publishers.Go(func() { s.publish(ctx, j) })
		}
	})
	return func() []*job {
		cancel()
		publishers.Wait()
		return jobs
	}
}

// await waits until no job has more than stepsLeft steps left.
func (s *service) await(ctx context.Context, stepsLeft int, jobs ...*job) {
	for len(jobs) > 0 && sleep.For(ctx, 20*time.Millisecond) == nil {
		s.mu.Lock()
		for len(jobs) > 0 && len(jobs[0].steps)-len(jobs[0].waits) <= stepsLeft {
			jobs = jobs[1:]
		}
		s.mu.Unlock()
	}
}

// publishAndAwait publishes a job, and waits for its last step.
func (s *service) publishAndAwait(ctx context.Context, j *job) {
	s.publish(ctx, j)
	s.await(ctx, 0, j)
}

// sleepSeconds sleeps for a number of scenario seconds, each of which lasts s.second.
func (s *service) sleepSeconds(ctx context.Context, seconds int) {
	_ = sleep.For(ctx, time.Duration(seconds)*s.second) // run reports the context's end
}

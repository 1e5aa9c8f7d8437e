package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// sceneTimeout ends a scene in which a message never finishes.
const sceneTimeout = 5 * time.Minute

var errScripted = errors.New("the scene fails this call")

// step is one handler call: it works for a time, and returns an outcome.
type step struct {
	work    time.Duration
	outcome redeliver.Outcome
}

func ackAfter(work time.Duration) step { return step{work, redeliver.Ack()} }

// retryAfter asks for its delay, so that no jitter hides when the retry is due.
func retryAfter(work, delay time.Duration) step {
	return step{work, redeliver.RetryAfter(delay, errScripted)}
}

// job is a message with the script of its handler calls.
type job struct {
	steps []step
	// due is when the job was published, or when its latest delay ends.
	due time.Time
	// waits has an entry for each completed step: how long after it was due the step began.
	waits []time.Duration
	// replica completed the latest step.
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

// service is the replicas and the publisher of one topic. Its first error cancels the scene's context.
type service struct {
	brokerName string
	broker     broker
	scene      scene
	second     time.Duration
	manifest   redeliver.Manifest
	publisher  redeliver.Publisher
	fail       context.CancelCauseFunc
	replicas   atomic.Int32
	running    sync.WaitGroup

	mu sync.Mutex
	// jobs are the published messages. A message's body is its index.
	jobs []*job
	// finished counts the jobs that completed their last step, and repeated the acks after that.
	finished, repeated int
}

func newService(ctx context.Context, name string, b broker, scene scene, second time.Duration) (*service, error) {
	doc, err := b.create(ctx, scene.topic)
	if err != nil {
		return nil, err
	}
	s := &service{brokerName: name, broker: b, scene: scene, second: second}
	if s.manifest, err = redeliver.ParseManifest(doc.Encode()); err != nil {
		return nil, err
	}
	s.publisher, err = b.openPublisher(ctx, s.manifest)
	return s, err
}

// play plays the scene until every published message has finished, and stops the replicas.
func (s *service) play(ctx context.Context) (measurement, error) {
	ctx, cancel := context.WithTimeout(ctx, sceneTimeout)
	ctx, s.fail = context.WithCancelCause(ctx)
	measure := s.scene.play(ctx, s)
	s.await(ctx, 0, s.jobs...)
	err := context.Cause(ctx)
	cancel()
	s.running.Wait()
	if err != nil {
		return measurement{}, fmt.Errorf("%d of %d messages finished: %w", s.finished, len(s.jobs), err)
	}
	return measure(), nil
}

// start starts a replica. stop begins its shutdown, as SIGTERM would.
func (s *service) start(ctx context.Context) (stop func()) {
	ctx, stop = context.WithCancel(ctx)
	c, err := s.broker.open(ctx, s.manifest, quiet, s.handler(s.replicas.Add(1)-1))
	if err != nil {
		s.fail(err)
		return stop
	}
	s.running.Go(func() {
		err := c.Run(ctx)
		if _, slowJob := errors.AsType[*redeliver.DrainError](err); err != nil && !slowJob {
			s.fail(err)
		}
	})
	return stop
}

func (s *service) handler(replica int32) redeliver.HandlerFunc {
	return func(ctx context.Context, m *redeliver.Message) redeliver.Outcome {
		began := time.Now()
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
				s.repeated++
			}
			return outcome
		}
		j.waits = append(j.waits, began.Sub(j.due))
		j.due, j.replica = time.Now().Add(outcome.Delay()), replica
		if len(j.waits) == len(j.steps) {
			s.finished++
		}
		return outcome
	}
}

func (s *service) publish(ctx context.Context, jobs ...*job) {
	messages := make([]redeliver.Outgoing, len(jobs))
	s.mu.Lock()
	for i, j := range jobs {
		messages[i].Body, j.due = []byte(strconv.Itoa(len(s.jobs))), time.Now()
		s.jobs = append(s.jobs, j)
	}
	s.mu.Unlock()
	if err := s.publisher.Publish(ctx, messages...); err != nil {
		s.fail(err)
	}
}

// stream publishes jobs at a steady rate, however long a confirm takes. stop ends it, and returns the jobs.
func (s *service) stream(ctx context.Context, every time.Duration, next func(i int) *job) (stop func() []*job) {
	var (
		jobs       []*job
		publishing sync.WaitGroup
	)
	streaming, cancel := context.WithCancel(ctx)
	publishing.Go(func() {
		for tick := time.Tick(every); streaming.Err() == nil; <-tick {
			j := next(len(jobs))
			jobs = append(jobs, j)
			publishing.Go(func() { s.publish(ctx, j) })
		}
	})
	return func() []*job {
		cancel()
		publishing.Wait()
		return jobs
	}
}

// await waits until no job has more than this many steps left.
func (s *service) await(ctx context.Context, left int, jobs ...*job) {
	for len(jobs) > 0 && sleep.For(ctx, 20*time.Millisecond) == nil {
		s.mu.Lock()
		for len(jobs) > 0 && len(jobs[0].steps)-len(jobs[0].waits) <= left {
			jobs = jobs[1:]
		}
		s.mu.Unlock()
	}
}

// finish publishes a job, and waits for its last step.
func (s *service) finish(ctx context.Context, j *job) {
	s.publish(ctx, j)
	s.await(ctx, 0, j)
}

// pass lets seconds of the scene pass.
func (s *service) pass(ctx context.Context, seconds int) {
	_ = sleep.For(ctx, time.Duration(seconds)*s.second) // play reports the context's end
}

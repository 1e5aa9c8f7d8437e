package sqstransport

import (
	"context"
	"crypto/rand"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

const (
	// maxPollers bounds the concurrent polls.
	maxPollers = 24
	// linger is how long a poller waits for capacity for a full batch before it requests a smaller one.
	linger = 250 * time.Millisecond
)

// pollWait is how long a poll waits. The service may go on serving a cancelled poll, which hides a message and raises
// its receive count. So a shutdown lets polls end, and a poll must be short enough to leave time to handle its
// messages.
func (b *Broker) pollWait() time.Duration {
	return min(max(time.Second, b.cfg.DrainTimeout/4), sqstopology.MaxReceiveWait).Truncate(time.Second)
}

// stopNewPolls starts no more polls.
func (s *session) stopNewPolls() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopped = true
	s.stopBackoff()
	s.stateChanged.Broadcast()
}

// poll is the loop of one poller. Full responses start more pollers, and an idle session keeps only one.
func (s *session) poll() {
	var errorBackoff, emptyBackoff sqsapi.Backoff
	attempt := "" // reused after a failed receive, so that a FIFO queue returns the same messages
	for {
		n, ok := s.reserve()
		if !ok {
			break
		}
		startedAt, wait := time.Now(), s.b.pollWait()
		isRepeated := attempt != ""
		if !isRepeated {
			attempt = rand.Text()
		}
		out, err := s.b.receive(s.pollCtx, n, wait, attempt)
		if err == nil {
			errorBackoff.Reset()
			attempt = ""
			s.b.recordSuccess(&s.b.pollFailures)
			// A long poll of an empty queue waits. An immediate empty response means an SQS limit, or a server that is
			// not SQS. Pause in that case, to avoid a busy loop.
			returnedEarly := len(out.Messages) == 0 && time.Since(startedAt) < wait/2
			if !s.finishPoll(n, out.Messages) {
				return
			}
			if !returnedEarly {
				emptyBackoff.Reset()
			} else if sleep.For(s.backoffCtx, emptyBackoff.Next()) != nil {
				break
			}
			continue
		}
		s.cancelReservation(n)
		if s.pollCtx.Err() != nil {
			break
		}
		if isRepeated && s.b.fifo && sqsapi.IsInvalidParameter(err) {
			// SQS refuses a repeated id if one of its messages has changed, as when another consumer has handled it.
			attempt = ""
			continue
		}
		s.b.recordFailure(&s.b.pollFailures, err)
		if lost := lostError(err); lost != nil {
			s.end(lost)
			break
		}
		pause := errorBackoff.Next()
		s.b.cfg.Log.Warn("a receive failed; will try again", "next_pause", pause, "error", sqsapi.ServiceError(err))
		if sleep.For(s.backoffCtx, pause) != nil {
			break
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.removePoller()
}

// removePoller ends a poller. The last poller closes the inbox. s.mu is held.
func (s *session) removePoller() {
	s.pollers--
	if s.pollers == 0 {
		s.stopPolling()
		close(s.inbox)
		s.stateChanged.Broadcast()
	}
}

// reserve waits for capacity for a full batch, and reserves it. After waiting for the linger duration, it accepts less,
// so that a slow message does not block receiving. It returns false if the session has stopped.
func (s *session) reserve() (n int, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var since time.Time
	for !s.stopped && s.freeCapacity() < s.batchSize {
		switch {
		case s.freeCapacity() <= 0:
			since = time.Time{}
		case since.IsZero():
			since = time.Now()
			defer time.AfterFunc(linger, s.wake).Stop()
		case time.Since(since) >= linger:
			n = s.freeCapacity()
			s.reserved += n
			return n, true
		}
		s.stateChanged.Wait()
	}
	if s.stopped {
		return 0, false
	}
	s.reserved += s.batchSize
	return s.batchSize, true
}

// freeCapacity returns how many more messages the session can take. It returns 0 if too many settlements are still
// unsent. s.mu is held.
func (s *session) freeCapacity() int {
	if s.paused || s.deletes.len()+s.changes.len() > s.prefetch+maxSenders*sqsapi.BatchMax {
		return 0
	}
	return s.prefetch - max(len(s.leases), len(s.inbox)) - s.reserved
}

// cancelReservation frees the capacity that a failed poll reserved.
func (s *session) cancelReservation(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reserved -= n
	s.stateChanged.Broadcast()
}

// finishPoll admits the result of a poll for n messages. It returns false if the poller should exit.
func (s *session) finishPoll(n int, messages []types.Message) (keepPolling bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reserved -= n
	newLeases := s.admit(messages)
	for _, l := range newLeases {
		s.inbox <- l // never blocks: the capacity is at least prefetch
	}
	s.stateChanged.Broadcast()
	s.hasBacklog.Store(len(messages) == s.batchSize)

	// The pollers of a boost end with the backlog. They would spread light traffic over more requests.
	isExtra := (s.pollers-1)*s.batchSize >= s.prefetch-s.boost
	switch {
	case s.stopped, s.pollers > 1 && (len(messages) == 0 || len(messages) < n && isExtra):
		s.removePoller()
		return false
	case len(messages) == s.batchSize && s.pollers < maxPollers && s.pollers*s.batchSize < s.prefetch:
		s.pollers++
		go s.poll()
	}
	return true
}

// HasBacklog implements consumer.BacklogReporter.
func (s *session) HasBacklog() bool { return s.hasBacklog.Load() }

// admit creates a lease, which tracks the visibility timeout, for each received message. It releases the messages that
// have already failed permanently and wait for the redrive policy to move them, and returns the others. s.mu is held.
func (s *session) admit(messages []types.Message) (newLeases []*lease) {
	var redriveLeases []*lease
	now := time.Now()
	for i := range messages {
		m := &messages[i]
		s.lastTag++
		l := &lease{
			tag: s.lastTag, message: m,
			group:        m.Attributes[string(types.MessageSystemAttributeNameMessageGroupId)],
			receiveCount: receiveCount(m), receivedAt: now,
		}
		s.extend(l, now, s.b.visibility)
		s.leases[l.tag] = l
		s.b.leaseCount.Add(1)
		l.awaitsRedrive = s.b.redrives.refresh(l.id(), l.receiveCount, now)
		if l.awaitsRedrive {
			redriveLeases = append(redriveLeases, l)
		} else {
			newLeases = append(newLeases, l)
		}
	}
	for _, l := range redriveLeases {
		s.releaseFailed(l.group, l)
	}
	return newLeases
}

// receive asks for n messages, and waits for them. The parameter attempt identifies the request: a FIFO queue returns
// the same messages for a repeated attempt.
func (b *Broker) receive(
	ctx context.Context, n int, wait time.Duration, attempt string,
) (*sqs.ReceiveMessageOutput, error) {
	ctx, cancel := context.WithTimeout(ctx, wait+sqsapi.Timeout)
	defer cancel()
	in := &sqs.ReceiveMessageInput{
		QueueUrl: &b.cfg.Queue.URL, MaxNumberOfMessages: int32(n), //nolint:gosec // at most 10
		WaitTimeSeconds: sqsapi.Seconds(wait), VisibilityTimeout: sqsapi.Seconds(b.visibility),
		MessageAttributeNames: []string{"All"}, MessageSystemAttributeNames: SystemAttributes(),
	}
	if b.fifo {
		in.ReceiveRequestAttemptId = &attempt
	}
	return b.cfg.Client.ReceiveMessage(ctx, in, sqsapi.WithoutRetries)
}

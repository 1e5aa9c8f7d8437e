package sqstransport

import (
	"context"
	"crypto/rand"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

const (
	// mostPollers bounds the polls at a time.
	mostPollers = 16
	// linger is how long a poller waits for capacity for a full batch before it requests a smaller one.
	linger = 250 * time.Millisecond
)

// pollWait is how long a poll waits. The service may go on serving a cancelled poll, which hides a message and spends
// one of its receives. So a shutdown lets polls end, and they must leave time to handle their messages.
func (b *Broker) pollWait() time.Duration {
	return min(max(time.Second, b.cfg.DrainTimeout/4), sqstopology.MaxReceiveWait).Truncate(time.Second)
}

// cease starts no more polls.
func (s *session) cease() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopped = true
	s.stopPausing()
	s.room.Broadcast()
}

// poll is the loop of one poller. Full responses start more pollers, and an idle session keeps only one.
func (s *session) poll() {
	var pauses, idle sqsapi.Backoff
	attempt := "" // reused after a failed receive, so that a FIFO queue returns the same messages
	for {
		n, ok := s.reserve()
		if !ok {
			break
		}
		begun, wait := time.Now(), s.b.pollWait()
		if attempt == "" {
			attempt = rand.Text()
		}
		out, err := s.b.receive(s.polling, n, wait, attempt)
		if err == nil {
			pauses.Reset()
			attempt = ""
			s.b.fine(&s.b.polling)
			// A long poll of an empty queue waits. An immediate empty response means an SQS limit, or a server that is
			// not SQS. Pause in that case, to avoid a busy loop.
			hasty := len(out.Messages) == 0 && time.Since(begun) < wait/2
			if !s.arrived(n, out.Messages) {
				return
			}
			if !hasty {
				idle.Reset()
			} else if sleep.For(s.pausing, idle.Next()) != nil {
				break
			}
			continue
		}
		s.giveUp(n)
		if s.polling.Err() != nil {
			break
		}
		s.b.note(&s.b.polling, err)
		if lost := lostError(err); lost != nil {
			s.end(lost)
			break
		}
		pause := pauses.Next()
		s.b.cfg.Log.Warn("a receive failed; will try again", "next_pause", pause, "error", sqsapi.Said(err))
		if sleep.For(s.pausing, pause) != nil {
			break
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leave()
}

// leave ends a poller. The last poller closes the inbox. s.mu is held.
func (s *session) leave() {
	if s.pollers--; s.pollers == 0 {
		s.stopPolling()
		close(s.inbox)
		s.room.Broadcast()
	}
}

// reserve waits for capacity for a full batch, and reserves it. After linger it accepts less, so that a slow message
// does not block receiving. It returns false if the session has stopped.
func (s *session) reserve() (n int, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var since time.Time
	for !s.stopped && s.free() < s.batch {
		switch {
		case s.free() <= 0:
			since = time.Time{}
		case since.IsZero():
			since = time.Now()
			defer time.AfterFunc(linger, s.wake).Stop()
		case time.Since(since) >= linger:
			return s.ask(s.free())
		}
		s.room.Wait()
	}
	if s.stopped {
		return 0, false
	}
	return s.ask(s.batch)
}

// ask reserves capacity for n messages. s.mu is held.
func (s *session) ask(n int) (int, bool) {
	s.reserved += n
	return n, true
}

// free returns how many more messages the session can take. It returns 0 if too many settlements are still unsent. s.mu
// is held.
func (s *session) free() int {
	if s.paused || s.deletes.len()+s.changes.len() > s.prefetch+senders*sqsapi.BatchMax {
		return 0
	}
	return s.prefetch - max(len(s.leases), len(s.inbox)) - s.reserved
}

// giveUp frees the capacity that a failed poll reserved.
func (s *session) giveUp(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reserved -= n
	s.room.Broadcast()
}

// arrived admits the result of a poll for n messages. It returns false if the poller should exit.
func (s *session) arrived(n int, messages []types.Message) (more bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reserved -= n
	fresh := s.admit(messages)
	for _, l := range fresh {
		s.inbox <- l // never blocks: the capacity is at least prefetch
	}
	s.room.Broadcast()
	switch {
	case s.stopped, len(messages) == 0 && s.pollers > 1:
		s.leave()
		return false
	case len(messages) == s.batch && s.pollers < mostPollers && s.pollers*s.batch < s.prefetch:
		s.pollers++
		go s.poll()
	}
	return true
}

// admit creates leases for received messages. It releases the messages that wait for the redrive policy, and returns
// the others. s.mu is held.
func (s *session) admit(messages []types.Message) (fresh []*lease) {
	var again []*lease
	now := time.Now()
	for i := range messages {
		m := &messages[i]
		s.tags++
		l := &lease{tag: s.tags, message: m, group: m.Attributes[string(types.MessageSystemAttributeNameMessageGroupId)], receives: receives(m), received: now}
		s.extend(l, now, s.b.visibility)
		s.leases[l.tag] = l
		s.b.inHand.Add(1)
		if l.redriving = s.b.redrives.has(l.id(), l.receives, now); l.redriving {
			again = append(again, l)
		} else {
			fresh = append(fresh, l)
		}
	}
	for _, l := range again {
		s.dig(l.group, l)
	}
	return fresh
}

// receive asks for n messages, and waits for them. attempt identifies the request: a FIFO queue returns the same
// messages for a repeated attempt.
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
	return b.cfg.Client.ReceiveMessage(ctx, in, sqsapi.Once)
}

package sqstransport

import (
	"context"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
)

// maxBatchWindow is how long AWS Lambda may collect a batch. That time counts toward the 12 hours for which a received
// message can stay invisible.
const maxBatchWindow = 5 * time.Minute

// Adopt returns a session of messages that AWS Lambda has received. The session delivers them and then ends with
// io.EOF. It extends their visibility timeouts and settles them like messages that it received itself. If lambdaDeletes
// is true, it leaves the deletion of acked messages to Lambda. Flush still deletes them.
func (b *Broker) Adopt(messages []types.Message, lambdaDeletes bool) consumer.BatchSession {
	s := newSession(b, len(messages))
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.admit(messages) {
		l.receivedAt = l.receivedAt.Add(-maxBatchWindow)
		s.inbox <- l
	}
	close(s.inbox)
	go s.extendLeases()
	if lambdaDeletes {
		return &lambdaSession{session: s}
	}
	return s
}

// lambdaSession keeps extending the visibility timeouts (leases) of acked messages until the invocation ends. Lambda
// then deletes the messages.
type lambdaSession struct {
	*session
	// ackedTags has the tags of the acked messages. session.mu guards it.
	ackedTags []uint64
}

// Settle implements consumer.Session.
func (s *lambdaSession) Settle(d *consumer.Delivery, verb consumer.Verb, after time.Duration) error {
	if verb != consumer.VerbAck {
		return s.session.Settle(d, verb, after)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ackedTags = append(s.ackedTags, d.Tag)
	return nil
}

// Flush implements consumer.BatchSession.
func (s *lambdaSession) Flush(ctx context.Context) {
	s.takeAcked(func(l *lease) { s.deletes.add(&settlement{lease: l}, false) })
	s.session.Flush(ctx)
}

// Close implements consumer.Session.
func (s *lambdaSession) Close(ctx context.Context) error {
	s.takeAcked(func(*lease) {})
	return s.session.Close(ctx)
}

func (s *lambdaSession) takeAcked(visit func(*lease)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, tag := range s.ackedTags {
		if l := s.leases[tag]; l != nil {
			s.take(l)
			visit(l)
		}
	}
}

// NewPromptPublisher makes a publisher that waits only sendLinger for a batch to fill, because its caller has a
// deadline.
func NewPromptPublisher(b *Broker) *Publisher {
	p := NewPublisher(b)
	p.linger = sendLinger
	return p
}

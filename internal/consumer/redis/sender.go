package redis

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/publisher"
	"github.com/redeliver/terraform-provider-redeliver/internal/redis/api"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	redistopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/redis"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// sendBytes is the size at which a batch of new messages is full.
const sendBytes = 1 << 20

// Sender adds new messages to a topic's stream. Those that arrive during a request form the next batch.
type Sender struct {
	link
	mu      sync.Mutex
	queue   []outgoing
	sending bool
}

type outgoing struct {
	fields []string
	done   func(error)
}

var _ publisher.Transport = (*Sender)(nil)

// OpenSender connects, and checks the stream, its group and the permissions.
func OpenSender(ctx context.Context, cfg Config) (*Sender, error) {
	s, queue := &Sender{link: link{cfg: cfg}}, cfg.Manifest.WorkQueue
	err := s.connect(ctx)
	if err == nil {
		err = s.require(ctx, queue.Redis.Stream, queue.Redis.Group, mayScript, mayAdd)
	}
	if err != nil {
		_ = s.Close(ctx) // it has sent nothing
		return nil, cfg.BindError(queue, err)
	}
	return s, nil
}

// Send implements publisher.Transport.
func (s *Sender) Send(msg *redeliver.Message, _ topology.Destination, done func(error)) {
	fields, err := redistopology.Message{ID: msg.ID, Body: msg.Body, Headers: msg.Headers}.Encode(s.cfg.Manifest.WorkQueue.Redis.BodyField)
	if len(fields) > maxFields {
		err = fmt.Errorf("it has %d fields; send at most %d", len(fields)/2, maxFields/2)
	}
	if err != nil {
		done(fmt.Errorf("%w: %w", redeliver.ErrInvalidMessage, err))
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queue = append(s.queue, outgoing{fields, done})
	if !s.sending {
		s.sending = true
		go func() {
			for batch := s.next(); len(batch) > 0; batch = s.next() {
				s.send(batch)
			}
		}()
	}
}

// next takes a batch from the queue. An empty one ends the sending.
func (s *Sender) next() []outgoing {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := 0
	for size := 0; n < min(len(s.queue), maxBatch) && size < sendBytes; n++ {
		for _, text := range s.queue[n].fields {
			size += len(text)
		}
	}
	batch := s.queue[:n:n]
	if s.queue, s.sending = s.queue[n:], n > 0; n == 0 {
		s.queue = nil
	}
	return batch
}

func (s *Sender) send(batch []outgoing) {
	ctx, cancel := context.WithTimeout(context.Background(), api.RequestTimeout)
	defer cancel()
	q := s.cfg.Manifest.WorkQueue.Redis
	args := []any{q.Group}
	for _, m := range batch {
		args = appendTexts(append(args, len(m.fields)), m.fields)
	}
	results, err := addScript.Run(ctx, s.conn, []string{q.Stream}, args...).Slice()
	if err != nil {
		s.conn.Refresh(ctx)
	}
	for i, m := range batch {
		if i < len(results) {
			err, _ = results[i].(error)
		}
		m.done(s.classify(err))
	}
}

// classify gives a failure its public kind, and marks it if another attempt may succeed.
func (s *Sender) classify(err error) error {
	if err == nil {
		return nil
	}
	kind := kindOf(err)
	switch op, _ := errors.AsType[*net.OpError](err); {
	case errors.Is(kind, redeliver.ErrQueueNotFound), redis.HasErrorPrefix(err, "WRONGTYPE"):
		q := s.cfg.Manifest.WorkQueue.Redis
		return fmt.Errorf("%w: stream %q or its group %q is missing; apply the Terraform configuration that has the topic: %w",
			redeliver.ErrUnroutable, q.Stream, q.Group, err)
	case errors.Is(kind, redeliver.ErrPermission), errors.Is(kind, redeliver.ErrCredentials):
		return fmt.Errorf("%w: %w", kind, err)
	case !isReply(err) && (op == nil || op.Op != "dial" || s.conn.Cluster): // a cluster's client may have sent it before
		err = fmt.Errorf("%w: %w", redeliver.ErrUnconfirmed, err)
	}
	return publisher.TemporaryError{Err: fmt.Errorf("%w: %w", kind, err)} // such as a failover or full memory
}

package redistransport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/publisher"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// sendBytes bounds a batch of several messages. Every server accepts a request of this size. A larger message is sent
// alone, so its refusal fails no other message.
const sendBytes = 1 << 20

// Sender adds new messages to a topic's stream. Messages that arrive during a request form the next batch.
type Sender struct {
	link
	// replicas is how many replicas must have a message. isLagging is true if fewer confirmed the last batch.
	replicas  int
	isLagging bool
	// asksSentinels is true if the sentinels decide how many replicas that is.
	asksSentinels bool
	log           *slog.Logger

	mu        sync.Mutex
	queue     []queuedMessage
	isSending bool
}

type queuedMessage struct {
	fields []string
	size   int
	done   func(error)
}

var _ publisher.Transport = (*Sender)(nil)

var errNoStream = checkError{redeliver.ErrQueueNotFound, "the stream does not exist"}

// OpenSender connects, and checks the stream, its group and the permissions. replicas is how many replicas must have a
// message before it is confirmed. If it is 0, a URL with sentinels waits for the replicas that those may promote.
func OpenSender(ctx context.Context, cfg Config, replicas int, log *slog.Logger) (*Sender, error) {
	s, queue := &Sender{link: link{cfg: cfg}, replicas: replicas, log: log}, cfg.Manifest.WorkQueue
	s.asksSentinels = replicas == 0 && cfg.Client == nil && cfg.Connection.HasSentinels()

	// WAIT blocks a connection, so share the client only with topics that wait for the same replicas.
	if replicas == 0 {
		s.key = cfg.key()
	}
	if s.asksSentinels {
		s.key.Settings = append(s.key.Settings, "wait")
	}

	err := s.connect(ctx)
	if err == nil && cfg.Manifest.IsDestination {
		if s.conn.Type(ctx, queue.Redis.Stream).Val() == redisapi.TypeNone { // the user may not be allowed to ask
			err = errNoStream
		}
	} else if err == nil {
		err = s.checkStream(ctx, queue.Redis.Stream, queue.Redis.Group, commandScript, commandAdd)
	}
	if err == nil && replicas > 0 {
		if waitErr := s.conn.Do(ctx, "wait", 0, 1).Err(); redisapi.IsDenied(waitErr) {
			err = fmt.Errorf("WaitForReplicas needs the additional ACL rule +wait: %w", waitErr)
		}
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
	s.queue = append(s.queue, queuedMessage{fields, sizeOf(fields), done})
	if !s.isSending {
		s.isSending = true
		go func() {
			for batch := s.nextBatch(); len(batch) > 0; batch = s.nextBatch() {
				s.send(batch)
			}
		}()
	}
}

// nextBatch takes a batch from the queue. An empty batch ends the sending.
func (s *Sender) nextBatch() []queuedMessage {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := 0
	for size := 0; n < min(len(s.queue), maxBatch) && (n == 0 || size+s.queue[n].size <= sendBytes); n++ {
		size += s.queue[n].size
	}
	batch := slices.Clone(s.queue[:n])
	clear(s.queue[:n]) // the queue's array must not keep sent messages alive
	s.queue, s.isSending = s.queue[n:], n > 0
	if n == 0 {
		s.queue = nil
	}
	return batch
}

func (s *Sender) send(batch []queuedMessage) {
	ctx, cancel := context.WithTimeout(context.Background(), redisapi.RequestTimeout)
	defer cancel()
	q := s.cfg.Manifest.WorkQueue.Redis
	args := []any{q.Group}
	for _, m := range batch {
		args = appendTexts(append(args, len(m.fields)), m.fields)
	}
	results, err := s.add(ctx, batch, args)
	if results == nil && batch[0].size > sendBytes && s.isOversized(ctx, args, err) {
		batch[0].done(fmt.Errorf("%w: Redis closes the connection on its %d bytes; send less, or raise the server's "+
			"proto-max-bulk-len and client-query-buffer-limit", redeliver.ErrInvalidMessage, batch[0].size))
		return
	}
	if err != nil {
		s.conn.Refresh(ctx)
	}
	for i, m := range batch {
		failure := err
		if i < len(results) && results[i] != "" {
			failure, _ = results[i].(error)
		}
		m.done(s.classify(failure))
	}
	if connerr.Of(err) == connerr.TimedOut {
		s.failQueued(err)
	}
}

// failQueued fails the unsent messages. Each of their batches would otherwise wait for a silent server in turn.
func (s *Sender) failQueued(cause error) {
	s.mu.Lock()
	queued := s.queue
	s.queue = nil
	s.mu.Unlock()
	for _, m := range queued {
		m.done(publisher.TemporaryError{Err: fmt.Errorf("%w: %w", redeliver.ErrUnreachable, cause)})
	}
}

// add adds a batch, and waits for the replicas. If it returns both results and an error, the error applies to the
// entries that were added.
func (s *Sender) add(ctx context.Context, batch []queuedMessage, args []any) (results []any, err error) {
	if s.closed.Load() {
		return nil, redis.ErrClosed
	}
	if s.asksSentinels {
		return s.addDurably(ctx, batch, args)
	}
	keys := []string{s.cfg.Manifest.WorkQueue.Redis.Stream}
	if s.replicas == 0 && s.cfg.Manifest.IsDestination {
		pipe := s.conn.Pipeline()
		readResults := s.queueAdd(ctx, pipe, batch, args)
		redisapi.Exec(ctx, pipe)
		return readResults()
	} else if s.replicas == 0 {
		return addScript.Run(ctx, s.conn, keys, args...).Slice()
	}
	master, err := s.conn.Master(ctx, keys[0])
	if err != nil {
		return nil, err
	}
	wait := []any{"wait", s.replicas, redisapi.ReplicaTimeout.Milliseconds()}
	if s.isLagging {
		// Check that the replicas have caught up before adding anything. Otherwise every resend would add a duplicate.
		if n, err := master.Do(ctx, wait...).Int(); err == nil && n < s.replicas {
			return nil, s.replicaError(n)
		}
	}
	pipe := master.Pipeline() // WAIT covers the writes of its own connection
	readResults, waitCmd := s.queueAdd(ctx, pipe, batch, args), pipe.Do(ctx, wait...)
	redisapi.Exec(ctx, pipe)
	_, err = readResults()
	if importer := redisapi.Importer(master, err); importer != nil {
		defer importer.Close()
		pipe = importer.Pipeline()
		pipe.Do(ctx, "asking")
		readResults, waitCmd = s.queueAdd(ctx, pipe, batch, args), pipe.Do(ctx, wait...)
		redisapi.Exec(ctx, pipe)
	}
	if results, err = readResults(); err != nil {
		return nil, err
	}
	n, err := waitCmd.Int()
	s.isLagging = n < s.replicas
	if s.isLagging {
		err = fmt.Errorf("%w: %w", redeliver.ErrUnconfirmed, cmp.Or(err, s.replicaError(n)))
	}
	return results, err
}

// addDurably adds a batch, and confirms it if it survives a failover by the sentinels.
func (s *Sender) addDurably(ctx context.Context, batch []queuedMessage, args []any) ([]any, error) {
	if s.isLagging {
		// Check first that a write can be confirmed. Otherwise every resend would add a duplicate.
		if err := s.conn.ExecDurably(ctx, s.conn.Pipeline()); errors.Is(err, redisapi.ErrUnreplicated) {
			return nil, err
		}
	}

	pipe := s.conn.Pipeline()
	readResults := s.queueAdd(ctx, pipe, batch, args)
	s.isLagging = errors.Is(s.conn.ExecDurably(ctx, pipe), redisapi.ErrUnreplicated)

	if warning := s.conn.TakeFailoverWarning(); warning != "" {
		s.log.Warn(warning, "topic", s.cfg.Manifest.Topic)
	}
	return readResults()
}

// queueAdd queues add.lua with its args, and returns a function that reads the results. A named destination gets one
// XADD for each message instead, so that its user needs no other permission.
func (s *Sender) queueAdd(
	ctx context.Context, pipe redis.Pipeliner, batch []queuedMessage, args []any,
) func() ([]any, error) {
	stream := s.cfg.Manifest.WorkQueue.Redis.Stream
	if !s.cfg.Manifest.IsDestination {
		return addScript.Eval(ctx, pipe, []string{stream}, args...).Slice
	}
	replies := make([]*redis.StringCmd, len(batch))
	for i, m := range batch {
		replies[i] = pipe.XAdd(ctx, &redis.XAddArgs{Stream: stream, NoMkStream: true, Values: m.fields})
	}
	return func() (results []any, err error) {
		for _, reply := range replies {
			if err = reply.Err(); errors.Is(err, redis.Nil) {
				err = errNoStream
			}
			results = append(results, cmp.Or[any](err, ""))
		}
		if !slices.Contains(results, "") {
			return nil, err
		}
		return results, nil
	}
}

func (s *Sender) replicaError(n int) error {
	return checkError{redeliver.ErrRefused, fmt.Sprintf("%d of %d replicas answered within %s; check the replicas of %s, "+
		"or lower WaitForReplicas", n, s.replicas, redisapi.ReplicaTimeout, s.conn.Address)}
}

// isOversized reports whether a request failed because of its size. The server does not announce its limits, and closes
// the connection, mostly without a reason. So this compares a script that does nothing with and without the arguments.
func (s *Sender) isOversized(ctx context.Context, args []any, err error) bool {
	isDisconnect := func(err error) bool {
		return redis.HasErrorPrefix(err, "Protocol error") || connerr.Of(err) == connerr.Closed
	}
	probe := func(args ...any) error {
		err := s.conn.Eval(ctx, "return 0", []string{s.cfg.Manifest.WorkQueue.Redis.Stream}, args...).Err()
		if redisapi.IsDenied(err) { // a named destination's user needs no scripts, and the server has read the request
			return nil
		}
		return err
	}
	answers := func() bool {
		// After a protocol error, the pool keeps the connection that the server is closing. The first probe may get it.
		err := probe()
		return err == nil || isDisconnect(err) && probe() == nil
	}
	return isDisconnect(err) && answers() && isDisconnect(probe(args...)) && answers()
}

// classify gives a failure its public kind, and marks it if another attempt may succeed.
func (s *Sender) classify(err error) error {
	if err == nil {
		return nil
	}
	kind := kindOf(err)
	switch {
	case errors.Is(kind, redeliver.ErrQueueNotFound), redis.HasErrorPrefix(err, "WRONGTYPE"):
		if s.cfg.Manifest.IsDestination {
			return publisher.Unroutable(redeliver.ErrQueueNotFound, fmt.Errorf("%w; %s", err, topology.DestinationAdvice))
		}
		q := s.cfg.Manifest.WorkQueue.Redis
		return fmt.Errorf("%w: stream %q or its group %q is missing; apply the Terraform configuration that has the topic: %w",
			redeliver.ErrUnroutable, q.Stream, q.Group, err)
	case errors.Is(kind, redeliver.ErrPermission), errors.Is(kind, redeliver.ErrCredentials):
		return fmt.Errorf("%w: %w", kind, err)
	case errors.Is(kind, redeliver.ErrRefused), errors.Is(err, redeliver.ErrUnconfirmed):
	case !connerr.IsDial(err) || s.conn.Cluster:
		// The server may have the message. Only a failed dial rules that out, and not on a cluster, whose client may
		// have sent the message in an earlier attempt.
		err = fmt.Errorf("%w: %w", redeliver.ErrUnconfirmed, err)
	}
	return publisher.TemporaryError{Err: fmt.Errorf("%w: %w", kind, err)} // such as a failover or full memory
}

package sqstransport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/publisher"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// sendLinger is how long a new message waits for others to share its request. It is short because the caller waits too.
const sendLinger = 2 * time.Millisecond

const (
	// idRequiredFor is how long a sender remembers that a FIFO queue lacks content-based deduplication.
	idRequiredFor = time.Minute
	// maxIDResends bounds the resends after such a refusal. It fails a whole batch, and a resent message may share its
	// batch with an older message that has no id yet.
	maxIDResends = 3
)

// attributeName matches a name that SQS accepts, and reservedName one that it keeps for itself.
var (
	attributeName = regexp.MustCompile(`^[\w-]+(\.[\w-]+)*$`)
	reservedName  = regexp.MustCompile(`(?i)^(aws|amazon)\.`)
)

// Sender sends an application's new messages to the work queue. It implements publisher.Transport.
type Sender struct {
	client Client
	out    *Publisher
	target *topology.ManifestTarget
	advice string // what to do if the queue is missing
	// idRequiredAt is when a FIFO queue last refused a message without a deduplication id, in seconds since 1970.
	idRequiredAt atomic.Int64
}

var _ publisher.Transport = (*Sender)(nil)

// OpenSender checks that the work queue exists and that the caller may send to it.
func OpenSender(ctx context.Context, client Client, m topology.Manifest) (*Sender, error) {
	b := NewBroker(Config{Client: client.Client, Topic: m.Topic, Queue: m.WorkQueue, Log: slog.New(slog.DiscardHandler)})
	s := &Sender{client: client, out: NewPromptPublisher(b), target: &topology.ManifestTarget{ManifestQueue: b.cfg.Queue}}
	s.advice = "apply the topic's Terraform configuration"
	if m.IsDestination {
		s.advice = topology.DestinationAdvice
	}
	if err := s.out.Check(ctx, []*topology.ManifestTarget{s.target}); err != nil {
		_ = s.Close(ctx) // it has sent nothing
		return nil, err
	}
	return s, nil
}

// Send implements publisher.Transport.
func (s *Sender) Send(msg *redeliver.Message, route topology.Destination, done func(error)) {
	if err := checkHeaders(msg.Headers); err != nil {
		done(fmt.Errorf("%w: %w", redeliver.ErrInvalidMessage, err))
		return
	}
	outgoing, err := s.out.pack(consumer.Copy{
		Message: &redeliver.Message{Body: msg.Body, Headers: msg.Headers, RoutingKey: route.RoutingKey},
		Target:  s.target,
	})
	if err != nil {
		done(fmt.Errorf("%w: its body and attributes exceed %d bytes; make it smaller", redeliver.ErrInvalidMessage, sqsapi.BytesMax))
		return
	}
	outgoing.entry.DelaySeconds, outgoing.entry.MessageDeduplicationId = sqsapi.Seconds(route.Delay), nil
	if route.DeduplicationID != "" {
		outgoing.entry.MessageDeduplicationId = aws.String(route.DeduplicationID)
	} else if time.Since(time.Unix(s.idRequiredAt.Load(), 0)) < idRequiredFor {
		outgoing.entry.MessageDeduplicationId = aws.String(msg.ID)
	}
	outgoing.expiresAt = time.Now().Add(2 * sqsapi.Timeout)

	id := cmp.Or(route.DeduplicationID, msg.ID) // SQS may refuse a whole batch for one entry without an id
	resends := 0
	batches := s.out.batcherFor(s.target)
	outgoing.done = func(err error) {
		if !lacksDeduplicationID(err) || resends == maxIDResends {
			done(s.sendError(err))
			return
		}

		resends++
		s.idRequiredAt.Store(time.Now().Unix())
		outgoing.entry.MessageDeduplicationId = &id
		batches.add(outgoing, false)
	}
	batches.add(outgoing, false)
}

// lacksDeduplicationID reports whether a FIFO queue has asked for a deduplication id. The error has no code of its own.
func lacksDeduplicationID(err error) bool {
	return err != nil && strings.Contains(err.Error(), "MessageDeduplicationId")
}

// checkHeaders refuses headers that [Publisher.pack] would drop or change, or that SQS would refuse.
func checkHeaders(headers map[string]any) error {
	n := 0
	for name, value := range headers {
		if name == headerTrace || name == consumer.HeaderDeadLetterSource { // these are system attributes
			continue
		}
		n++
		if len(name) > 256 || !attributeName.MatchString(name) || reservedName.MatchString(name) {
			return fmt.Errorf("SQS does not accept the header name %q; use at most 256 letters, digits, '_', '-' and '.', without the prefix AWS. or Amazon.", name) //nolint:revive,staticcheck // the dot is part of the prefix
		}
		text, _ := value.(string)
		if _, ok := attributeOf(value); !ok || sanitizeText(text) != text {
			return fmt.Errorf("SQS does not accept the %T in header %q; use a number, a bool, bytes or printable text, and no empty value", value, name)
		}
	}
	if n > maxAttributes {
		return fmt.Errorf("it has %d headers including its id and trace context, and SQS allows %d; remove some", n, maxAttributes)
	}
	return nil
}

var errNotSent = fmt.Errorf("%w: earlier requests have no answer yet", redeliver.ErrUnreachable)

// sendError translates the result of an attempt.
func (s *Sender) sendError(err error) error {
	if err == nil {
		return nil
	}
	queueErr := fmt.Errorf("queue %q: %w", s.target.Name, sqsapi.ServiceError(err))
	response, hasResponse := errors.AsType[*awshttp.ResponseError](err)
	// Treat every HTTP 400 except throttling as a refusal, because the SDK marks only some error codes as the client's
	// fault.
	isRefused := hasResponse && response.HTTPStatusCode() == http.StatusBadRequest && !sqsapi.Throttled(err)
	switch {
	case errors.Is(err, errNotSent):
		return publisher.TemporaryError{Err: queueErr}
	case sqsapi.IsQueueMissing(err):
		return publisher.Unroutable(redeliver.ErrQueueNotFound, fmt.Errorf("%w; %s", queueErr, s.advice))
	case (isRefused || sqsapi.IsPermanent(err)) && !sqsapi.IsBatchTooLong(err):
		return s.out.b.bindError(s.target.ManifestQueue, sqstopology.ActionSend, err)
	case errors.Is(err, consumer.ErrUnpublishable):
		return fmt.Errorf("%w: %w", redeliver.ErrInvalidMessage, queueErr)
	case sqsapi.Throttled(err):
		return publisher.TemporaryError{Err: fmt.Errorf("%w: %w", redeliver.ErrRefused, queueErr)}
	default:
		return publisher.TemporaryError{Err: fmt.Errorf("%w: %w", redeliver.ErrUnconfirmed, queueErr)}
	}
}

// Close implements publisher.Transport. It abandons the unconfirmed messages, whose publish calls were cancelled.
func (s *Sender) Close(ctx context.Context) error {
	defer s.client.CloseIdle()
	s.out.cancel()
	return s.out.Close(ctx)
}

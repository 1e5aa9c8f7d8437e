package consumer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// HeaderDeadLetterSource names the queue from which the broker moved a dead letter. The transport sets it if the broker
// reports that queue (Amazon SQS: its ARN). Publishers cannot use this prefix for their attributes.
const HeaderDeadLetterSource = "AWS.DeadLetterQueueSourceArn"

// reasonMaxReceives is the reason of a message that the broker dead-lettered because of its receive count.
const reasonMaxReceives = "max_receives"

// ParseDead reads why a message is in a dead-letter or parked queue. If the message has failed several times, it
// reports the latest failure. Publishers can put anything in these headers, so nothing is trusted.
func ParseDead(m redeliver.Message, h topology.Headers) redeliver.DeadMessage {
	return ParseDeadOf(topology.Manifest{Headers: h}, m)
}

// ParseDeadOf is [ParseDead] for a topic's queue. If the headers name only a stream and a consumer group as the
// message's origin, or only a shared wait queue, it uses the manifest to find the queue's name.
func ParseDeadOf(manifest topology.Manifest, m redeliver.Message) redeliver.DeadMessage {
	m.ID, m.Headers = idOf(&m), topology.WithCarriedHeaders(m.Headers)
	h := manifest.Headers.OfDeadLetter()
	d := redeliver.DeadMessage{Message: m}
	for _, death := range rmqtopology.Deaths(m.Headers) {
		d.Deaths = append(d.Deaths, redeliver.Death(death))
	}
	for _, death := range d.Deaths {
		d.DeathCount += min(death.Count, math.MaxInt64-d.DeathCount)
	}
	f := rmqtopology.LatestFailure(m.Headers, m.Body, h).In(manifest)
	source, isRedriven := m.Headers[HeaderDeadLetterSource].(string)
	if isRedriven {
		// Dead letters that this library publishes never have this header, so the latest failure was a move by the
		// broker's redrive policy.
		headerError := topology.HeaderText(m.Headers[h.Error])
		retryError := topology.RetryError(topology.WithBodyStamps(m.Headers, m.Body))
		f.Failure = topology.Failure{Error: cmp.Or(headerError, retryError), Origin: f.Origin}
		f.Reason = cmp.Or(headerError, reasonMaxReceives)
		f.Queue, f.RoutingKey = source[strings.LastIndex(source, ":")+1:], m.RoutingKey
	}
	d.Reason, d.LastError, d.Cause, d.FailedAt = f.Reason, f.Error, f.Cause, f.At
	d.OriginalQueue = brokers.All.QueueOf(manifest, f.Origin)
	d.Message.OriginalExchange, d.Message.OriginalRoutingKey = f.Exchange, f.RoutingKey
	d.Message = *restored(&d.Message)
	d.FirstSeen = firstSeen(&d.Message, h.FirstSeen)
	// A redriven message keeps its time in a standard queue, however long it has waited.
	hidesWait := isRedriven && !strings.HasSuffix(source, ".fifo")
	if d.FailedAt.IsZero() && !d.Timestamp.Equal(m.Timestamp) && !hidesWait {
		d.FailedAt = publishedAt(&m) // the message has failed since this copy was made
	}
	d.OriginalExchange, d.OriginalRoutingKey = d.Message.OriginalExchange, d.Message.OriginalRoutingKey
	d.Attempts = attemptsOf(m.Headers, h)
	if d.Attempts > 0 {
		d.RetryCount = d.Attempts - 1
	}
	return d
}

// attemptsOf returns how often a handler was called for a message, or 0 if no header says so.
func attemptsOf(headers map[string]any, h topology.Headers) int {
	if n, ok := topology.HeaderInteger(optionalHeader(headers, h.Attempts)); ok {
		return int(clamp(n, math.MaxInt32))
	}
	for _, name := range append([]string{h.RetryCount}, h.RetryCountAlso...) {
		if n, ok := topology.HeaderInteger(optionalHeader(headers, name)); ok {
			return int(clamp(clamp(n, math.MaxInt32-1)-int64(h.RetryCountFrom), math.MaxInt32-1)) + 1
		}
	}
	return 0
}

// optionalHeader returns a header's value. It returns nil if name is empty, because the convention lacks the header.
func optionalHeader(headers map[string]any, name string) any {
	if name == "" {
		return nil
	}
	return headers[name]
}

// errOtherTopic is the reason for skipping a dead letter that belongs to another topic.
var errOtherTopic = errors.New("the message failed in another topic that shares this dead-letter queue; " +
	"handle that topic's dead letters too, set OtherTopics, or give each topic its own queue")

// DeadOptions returns the options for a consumer of the manifest's dead-letter queue. The caller sets Connect.
func DeadOptions(m topology.Manifest, cfg redeliver.Config, handle redeliver.DeadHandler) (Options, error) {
	switch {
	case m.Topic == "":
		return Options{}, redeliver.ErrNoManifest
	case m.DeadLetter == nil:
		return Options{}, fmt.Errorf("topic %q has no dead-letter queue in its manifest", m.Topic)
	case handle == nil:
		return Options{}, errors.New("there is no handler")
	}
	cfg.Sequence, cfg.MaxMessageSize, cfg.Batch = nil, math.MaxInt, redeliver.BatchConfig{}
	handler := deadHandler(m, handle, cfg.OtherTopics)
	return Options{Manifest: m, Queue: m.DeadLetter.ManifestQueue, Dead: true, Handler: handler, Config: cfg}, nil
}

// deadHandler passes dead letters to handle, with their failure details. Dead letters of other topics stay in the queue
// unless includeOthers is set.
func deadHandler(m topology.Manifest, handle redeliver.DeadHandler, includeOthers bool) redeliver.Handler {
	return redeliver.HandlerFunc(func(ctx context.Context, msg *redeliver.Message) redeliver.Outcome {
		dead := ParseDeadOf(m, *msg)
		if !includeOthers && !m.Owns(dead.OriginalQueue) {
			return redeliver.Retry(fmt.Errorf("queue %q: %w", dead.OriginalQueue, errOtherTopic))
		}
		if dead.OriginalQueue == "" && m.Sequence == nil { // assume that the copy came from this topic's work queue
			dead.OriginalQueue = m.WorkQueue.Name
		}
		if err := handle(ctx, &dead); err != nil {
			return redeliver.Retry(err)
		}
		return redeliver.Ack()
	})
}

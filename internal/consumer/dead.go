package consumer

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	rmqtopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/rabbitmq"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// HeaderDeadLetterSource is where a transport whose broker says from which queue
// a message was moved here notes it (Amazon SQS: the queue's ARN). No publisher's
// attribute begins like it.
const HeaderDeadLetterSource = "AWS.DeadLetterQueueSourceArn"

// deathMoved is why a message was moved here that the broker has moved by its
// receives.
const deathMoved = "max_receives"

// ParseDead is what the headers of a message say about how it came into a
// dead-letter or parked queue: the broker's history, and the convention's headers
// where a consumer published it. It takes nothing on trust: publishers can send
// headers of these names with anything in them.
func ParseDead(m redeliver.Message, h topology.Headers) redeliver.DeadMessage {
	m.ID, h = idOf(&m), h.OfDeadLetter()
	d := redeliver.DeadMessage{Message: m}
	for _, death := range rmqtopology.Deaths(m.Headers) {
		d.Deaths = append(d.Deaths, redeliver.Death(death))
	}
	d.FirstSeen = firstSeen(&m, h.FirstSeen)
	for _, death := range d.Deaths {
		d.DeathCount += min(death.Count, math.MaxInt64-d.DeathCount)
	}
	d.LastError = topology.HeaderText(named(m.Headers, h.Error))
	d.Reason = d.LastError
	if len(d.Deaths) > 0 && (d.Reason == "" || d.Deaths[0].Reason != rmqtopology.DeathExpired) {
		// A copy carries no history, so the newest death is what brought the message here; unless it expired in a hold
		// queue, after which a library that keeps the history published it.
		d.Reason, d.FailedAt = d.Deaths[0].Reason, d.Deaths[0].Time
	} else if m.Headers[HeaderDeadLetterSource] == nil {
		d.Cause = topology.HeaderText(m.Headers[topology.HeaderCause])
		d.FailedAt, _ = time.Parse(time.RFC3339, topology.HeaderText(m.Headers[h.LastFailedAt]))
	}
	origin := rmqtopology.OriginOf(m.Headers, h)
	d.OriginalQueue, d.OriginalExchange, d.OriginalRoutingKey = origin.Queue, origin.Exchange, origin.RoutingKey
	if source, ok := m.Headers[HeaderDeadLetterSource].(string); ok {
		d.OriginalQueue, d.OriginalRoutingKey = source[strings.LastIndex(source, ":")+1:], m.RoutingKey
		if d.Reason == "" {
			d.Reason = deathMoved
		}
	}
	d.Message.OriginalExchange, d.Message.OriginalRoutingKey = d.OriginalExchange, d.OriginalRoutingKey
	if d.Attempts = attemptsOf(m.Headers, h); d.Attempts > 0 {
		d.RetryCount = d.Attempts - 1
	}
	return d
}

// attemptsOf is how often a message was handed to a handler; 0 where no header
// says so.
func attemptsOf(headers map[string]any, h topology.Headers) int {
	if n, ok := topology.HeaderInteger(named(headers, h.Attempts)); ok {
		return int(clamp(n, math.MaxInt32))
	}
	for _, name := range append([]string{h.RetryCount}, h.RetryCountAlso...) {
		if n, ok := topology.HeaderInteger(named(headers, name)); ok {
			return int(clamp(clamp(n, math.MaxInt32-1)-int64(h.RetryCountFrom), math.MaxInt32-1)) + 1
		}
	}
	return 0
}

// named is a header that a convention may not have.
func named(headers map[string]any, name string) any {
	if name == "" {
		return nil
	}
	return headers[name]
}

// errOtherTopic is why a dead letter is not handled that is another topic's.
var errOtherTopic = errors.New("the message failed in another topic that shares this dead-letter queue; " +
	"handle that topic's dead letters too, set OtherTopics, or give each topic its own queue")

// DeadOptions are those of a consumer of the manifest's dead-letter queue, except for Connect.
func DeadOptions(m topology.Manifest, cfg redeliver.Config, handle redeliver.DeadHandler) (Options, error) {
	switch {
	case m.Topic == "":
		return Options{}, redeliver.ErrNoManifest
	case m.DeadLetter == nil:
		return Options{}, fmt.Errorf("topic %q has no dead-letter queue in its manifest", m.Topic)
	case handle == nil:
		return Options{}, errors.New("there is no handler")
	}
	cfg.Sequence, cfg.MaxMessageSize = nil, math.MaxInt
	return Options{Manifest: m, Queue: m.DeadLetter.ManifestQueue, Dead: true, Handler: deadHandler(m, handle, cfg.OtherTopics), Config: cfg}, nil
}

// deadHandler passes dead letters to handle, with their failure details. Those of other topics stay in the queue unless
// others is set.
func deadHandler(m topology.Manifest, handle redeliver.DeadHandler, others bool) redeliver.Handler {
	return redeliver.HandlerFunc(func(ctx context.Context, msg *redeliver.Message) redeliver.Outcome {
		dead := ParseDead(*msg, m.Headers)
		if !others && !m.Owns(dead.OriginalQueue) {
			return redeliver.Retry(fmt.Errorf("queue %q: %w", dead.OriginalQueue, errOtherTopic))
		}
		if dead.OriginalQueue == "" && m.Sequence == nil { // a copy's queue is the one that this queue belongs to
			dead.OriginalQueue = m.WorkQueue.Name
		}
		if err := handle(ctx, &dead); err != nil {
			return redeliver.Retry(err)
		}
		return redeliver.Ack()
	})
}

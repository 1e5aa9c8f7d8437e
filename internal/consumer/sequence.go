package consumer

import (
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// sequencedPrefetch is the default prefetch of a sequenced topic on RabbitMQ. It must not vary between sessions: a
// quorum queue puts requeued messages behind those that were requeued earlier. A session that receives only a part of
// its predecessor's messages would therefore reorder them when it ends. So it cannot follow the size of messages, and
// is as large as [MaxWaitingBytes] allows for bodies of 1 MiB.
const sequencedPrefetch = redeliver.DefaultWorkers + MaxWaitingBytes>>20

// checkSequence refuses a Config.Sequence that is invalid or would have no effect.
func checkSequence(topic string, p Policy, s *redeliver.Sequence) error {
	switch {
	case s == nil:
		return nil
	case p.Sequenced && p.NativeOrderKey && s.Key != nil:
		return fmt.Errorf("topic %q: its messages are ordered by RoutingKey (the message group on Amazon SQS); "+
			"remove Config.Sequence.Key", topic)
	case p.Sequenced && s.OnFailure != "" && s.OnFailure != redeliver.SkipFailed && s.OnFailure != redeliver.FailAll:
		return fmt.Errorf("topic %q: Config.Sequence.OnFailure is %q; use redeliver.SkipFailed or redeliver.FailAll",
			topic, s.OnFailure)
	case !p.Sequenced && !p.NeverGivesUp:
		return fmt.Errorf("topic %q is not sequenced, so Config.Sequence cannot keep its messages in order; "+
			"set sequenced on the topic resource, or remove Config.Sequence", topic)
	default:
		return nil
	}
}

// sequenceOf fills in the default key. If the broker has its own ordering key, such as the message group, it uses that.
func sequenceOf(p Policy, s *redeliver.Sequence) *redeliver.Sequence {
	var sequence redeliver.Sequence
	if s != nil {
		sequence = *s
	}
	if p.NativeOrderKey {
		sequence.Key = redeliver.KeyFromRoutingKey
	} else if sequence.Key == nil {
		sequence.Key = defaultKey
	}
	return &sequence
}

var publishedKey = redeliver.KeyFromHeader(redeliver.OrderingKeyHeader)

// defaultKey is the publisher's ordering key, or else the routing key, which a replay does not change.
func defaultKey(m *redeliver.Message) string {
	if key := publishedKey(m); key != "" {
		return key
	}
	return m.OriginalRoutingKey
}

// maxSeenKeys bounds the keys that an [orderWatch] remembers.
const maxSeenKeys = 4096

// orderWatch notices deliveries of a sequenced topic that the consumer cannot keep in order, or within its memory
// bound. Each warning is logged once. Only the goroutine that receives touches it.
type orderWatch struct {
	// laneOf has the lane of each recent OrderingKey, and priorityOf the broker's priority of each recent lane's last
	// message, unless that was 0.
	laneOf     map[string]string
	priorityOf map[string]uint8

	warnedOfSplit, warnedOfPriority, warnedOfSize bool
}

// watchOrder warns of a delivery to a RabbitMQ queue. On the other brokers, the broker has the key and no priorities.
func (c *Consumer) watchOrder(t *task, key string) {
	if c.policy().NativeOrderKey {
		return
	}
	w, m, published := &c.orderWatch, &t.Message, publishedKey(&t.Message)
	if w.laneOf == nil || len(w.laneOf)+len(w.priorityOf) >= maxSeenKeys {
		w.laneOf, w.priorityOf = map[string]string{}, map[string]uint8{}
	}
	if published != "" && c.cfg.Sequence != nil && !w.warnedOfSplit {
		if otherKey, isSeen := w.laneOf[published]; isSeen && otherKey != key {
			w.warnedOfSplit = true
			c.log.Warn("messages with one OrderingKey have different keys, so they can run out of order; "+
				"remove Config.Sequence.Key, or --ordering-header",
				messageAttrs(t, "ordering_key", published, "key", key, "earlier_key", otherKey)...)
		}
		w.laneOf[published] = key
	}
	if w.priorityOf[key] > m.Priority && !w.warnedOfPriority && c.policy().countsHandovers() {
		w.warnedOfPriority = true
		c.log.Warn("messages with one key have different priorities, so RabbitMQ 4 delivers them out of order; "+
			"publish them without the priority property", messageAttrs(t, "key", key)...)
	}
	if m.Priority > 0 {
		w.priorityOf[key] = m.Priority
	}
	size := c.scheduler.load().bodySize
	if size > 2*MaxWaitingBytes/max(1, c.cfg.MaxHeld) && c.hasDefaultWindow && !w.warnedOfSize {
		w.warnedOfSize = true
		c.log.Warn("a backlog of messages of this size would exceed the consumer's memory bound; "+
			"set a lower Prefetch on all instances",
			"body_bytes", size, "prefetch", c.cfg.Prefetch, "suggested_prefetch", c.cfg.Workers+MaxWaitingBytes/size)
	}
}

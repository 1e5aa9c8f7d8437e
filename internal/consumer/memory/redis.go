package memory

import (
	"fmt"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// redis is the model of a stream with its consumer group on Redis. It delivers messages and counts deliveries like
// NATS, except that a requeue with [consumer.VerbHandBack] does not raise the delivery count.
type redis struct {
	nats
	bodyField  string
	entryCount int
}

func newRedis(q *queue, spec topology.ManifestQueue) model {
	return &redis{nats: nats{queue: q, ackWait: time.Duration(spec.Redis.Lease)}, bodyField: spec.Redis.BodyField}
}

func (q *redis) accept(m redeliver.Message) (*message, error) {
	fields, err := redistopology.Message{ID: m.ID, Body: m.Body, Headers: m.Headers}.Encode(q.bodyField)
	stored := redistopology.Decode(fmt.Sprintf("%d-%d", q.broker.clock.Now().UnixMilli(), q.entryCount),
		q.bodyField, fields)
	q.entryCount++
	return &message{Message: redeliver.Message{ID: stored.ID, Body: stored.Body, Headers: stored.Headers}}, err
}

func (q *redis) buildCopy(c consumer.Copy) redeliver.Message {
	m := c.Message
	return redeliver.Message{ID: m.ID, Body: m.Body, Headers: redistopology.CopyHeaders(m.Topic, m.Headers, c.Set)}
}

func (q *redis) settle(s *session, m *message, verb consumer.Verb, after time.Duration) {
	if verb == consumer.VerbHandBack {
		m.count--
	}
	q.nats.settle(s, m, verb, after)
}

package memory

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"math"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

func (r *rabbitMQ) accept(m redeliver.Message) (*message, error) {
	if m.Exchange == "" && m.RoutingKey == "" {
		m.RoutingKey = r.name
	}
	headers, err := wireHeaders(m.Headers)
	if err != nil {
		return nil, err
	}
	m.Headers = headers
	// Do not copy the body on a real-time broker, because the simulations that use it share large bodies among
	// messages.
	if !r.broker.clock.isRealTime {
		m.Body = bytes.Clone(m.Body)
	}
	m.Topic, m.RetryCount, m.Redelivered, m.FirstSeen = "", 0, false, time.Time{} // AMQP does not carry these
	m.OriginalExchange, m.OriginalRoutingKey = "", ""
	m.Timestamp = m.Timestamp.Truncate(time.Second)
	return &message{Message: m}, nil
}

func (r *rabbitMQ) buildCopy(c consumer.Copy) redeliver.Message {
	m := *c.Message
	m.Exchange, m.RoutingKey = c.Target.Exchange, c.Target.RoutingKey
	if c.Priority != nil {
		m.Priority = *c.Priority
	}
	m.Headers, m.Expiration, m.UserID = topology.CopyHeaders(m.Headers, m.Expiration, m.UserID, c.Set, c.Unset), "", ""
	return m
}

// recordDeath adds an x-death entry. It carries the delivery count over to the next queue if both are quorum queues.
func (m *message) recordDeath(d redeliver.Death, v version, keepsCount bool) {
	if v < v4 && m.deaths == nil { // continue an x-death history that the publisher sent
		m.deaths = consumer.ParseDead(m.Message, topology.Headers{}).Deaths
	}
	if m.firstDeath == nil && (v >= v4 || len(m.deaths) == 0) {
		m.firstDeath = &d
	}
	d.Count = 1
	deaths := []redeliver.Death{d}
	for _, old := range m.deaths {
		if old.Queue == d.Queue && old.Reason == d.Reason {
			old.Count++
			deaths[0] = old
		} else {
			deaths = append(deaths, old)
		}
	}
	m.deaths = deaths

	count := m.count
	if v == v4 {
		count = m.lostCount // 4.0 does not carry over the count of individual requeues
	}
	if d.Reason == reasonRejected {
		count++
	}
	m.count, m.acquiredCount, m.lostCount, m.carriedCount, m.carriedAcquired = 0, 0, 0, 0, 0
	switch {
	case v < v4:
		m.wasDelivered = false
	case v == v4:
		m.wasDelivered = keepsCount && count > 0
		if keepsCount {
			m.carriedCount = count
		}
	default:
		m.wasDelivered = m.wasDelivered || d.Reason == reasonRejected
		if keepsCount {
			m.count, m.carriedAcquired = count, count
		}
	}
}

func (r *rabbitMQ) deliveryOf(m *message) consumer.Delivery {
	msg := r.snapshot(m)
	return consumer.Delivery{
		Message: msg, Count: rmqtopology.DeliveryCount(msg.Headers, msg.Redelivered, r.quorum && r.version >= v43),
	}
}

func (r *rabbitMQ) snapshot(m *message) redeliver.Message {
	msg := m.Message
	msg.Redelivered = m.wasDelivered
	count, acquired := cmp.Or(m.count, m.carriedCount), cmp.Or(m.acquiredCount, m.carriedAcquired)
	if !r.quorum || r.version < v43 {
		acquired = 0
	}
	if len(m.deaths) == 0 && count == 0 && acquired == 0 {
		return msg // the broker adds nothing to most messages
	}
	headers := make(map[string]any, len(m.Headers)+8)
	maps.Copy(headers, m.Headers)
	if count > 0 {
		headers[topology.HeaderDeliveryCount] = count
	}
	if acquired > 0 {
		headers[topology.HeaderAcquiredCount] = acquired
	}
	m.addDeathHeaders(headers, r.version)
	msg.Headers = headers
	return msg
}

// addDeathHeaders adds the headers that tell a message's history.
func (m *message) addDeathHeaders(headers map[string]any, v version) {
	if len(m.deaths) == 0 {
		return
	}
	list := make([]any, len(m.deaths))
	for i, d := range m.deaths {
		keys := make([]any, len(d.RoutingKeys))
		for k, key := range d.RoutingKeys {
			keys[k] = key
		}
		entry := map[string]any{"count": d.Count, "exchange": d.Exchange, "queue": d.Queue, "reason": d.Reason, "routing-keys": keys}
		if !d.Time.IsZero() {
			entry["time"] = d.Time
		}
		list[i] = entry
	}
	headers[topology.HeaderDeath] = list
	if m.firstDeath != nil {
		addDeathSummary(headers, topology.PrefixFirstDeath, *m.firstDeath)
	}
	if v >= v4 {
		addDeathSummary(headers, topology.PrefixLastDeath, m.deaths[0])
	}
}

func addDeathSummary(headers map[string]any, prefix string, d redeliver.Death) {
	headers[prefix+"queue"], headers[prefix+"reason"], headers[prefix+"exchange"] = d.Queue, d.Reason, d.Exchange
}

// wireHeaders returns a deep copy of a publisher's headers as AMQP delivers them. AMQP lacks some Go types, and its
// timestamps have whole seconds.
func wireHeaders(headers map[string]any) (map[string]any, error) {
	if headers == nil {
		return nil, nil
	}
	result := make(map[string]any, len(headers))
	for key, value := range headers {
		var err error
		if result[key], err = wireValue(value); err != nil {
			return nil, fmt.Errorf("header %q: %w", key, err)
		}
	}
	return result, nil
}

func wireValue(value any) (any, error) {
	switch v := value.(type) {
	case nil, bool, int8, uint8, int16, uint16, int32, uint32, int64, float32, float64, string:
		return v, nil
	case int:
		if v < math.MinInt32 || v > math.MaxInt32 {
			return int64(v), nil
		}
		return int32(v), nil
	case []byte:
		return bytes.Clone(v), nil
	case time.Time:
		return v.Truncate(time.Second), nil
	case map[string]any:
		return wireHeaders(v)
	case []any:
		result := make([]any, len(v))
		for i, inner := range v {
			var err error
			if result[i], err = wireValue(inner); err != nil {
				return nil, err
			}
		}
		return result, nil
	default:
		return nil, fmt.Errorf("AMQP cannot carry a %T", value)
	}
}

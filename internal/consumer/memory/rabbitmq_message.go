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
	headers, err := sent(m.Headers)
	if err != nil {
		return nil, err
	}
	if m.Headers = headers; !r.broker.clock.running { // a simulation shares its large bodies
		m.Body = bytes.Clone(m.Body)
	}
	m.Topic, m.RetryCount, m.Redelivered, m.FirstSeen = "", 0, false, time.Time{} // AMQP does not carry these
	m.OriginalExchange, m.OriginalRoutingKey = "", ""
	m.Timestamp = m.Timestamp.Truncate(time.Second)
	return &message{Message: m}, nil
}

func (r *rabbitMQ) copied(c consumer.Copy) redeliver.Message {
	m := *c.Message
	m.Exchange, m.RoutingKey = c.Target.Exchange, c.Target.RoutingKey
	if c.Priority != nil {
		m.Priority = *c.Priority
	}
	m.Headers, m.Expiration, m.UserID = topology.CopyHeaders(m.Headers, m.Expiration, m.UserID, c.Set, c.Unset), "", ""
	return m
}

// die adds an x-death entry. It carries the delivery count over to the next queue if both are quorum queues.
func (m *message) die(d redeliver.Death, v version, carries bool) {
	if v < v4 && m.deaths == nil { // continue an x-death history that the publisher sent
		m.deaths = consumer.ParseDead(m.Message, topology.Headers{}).Deaths
	}
	if m.first == nil && (v >= v4 || len(m.deaths) == 0) {
		m.first = &d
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

	counted := m.count
	if v == v4 {
		counted = m.lost // 4.0 does not carry over the count of individual requeues
	}
	if d.Reason == rejected {
		counted++
	}
	m.count, m.acquired, m.lost, m.carriedCount, m.carriedAcquired = 0, 0, 0, 0, 0
	switch {
	case v < v4:
		m.delivered = false
	case v == v4:
		m.delivered = carries && counted > 0
		if carries {
			m.carriedCount = counted
		}
	default:
		m.delivered = m.delivered || d.Reason == rejected
		if carries {
			m.count, m.carriedAcquired = counted, counted
		}
	}
}

func (r *rabbitMQ) received(m *message) consumer.Delivery {
	shown := r.show(m)
	return consumer.Delivery{Message: shown, Count: rmqtopology.DeliveryCount(shown.Headers, shown.Redelivered, r.quorum && r.version >= v43)}
}

func (r *rabbitMQ) show(m *message) redeliver.Message {
	shown := m.Message
	shown.Redelivered = m.delivered
	count, acquired := cmp.Or(m.count, m.carriedCount), cmp.Or(m.acquired, m.carriedAcquired)
	if !r.quorum || r.version < v43 {
		acquired = 0
	}
	if len(m.deaths) == 0 && count == 0 && acquired == 0 {
		return shown // the broker adds nothing to most messages
	}
	headers := make(map[string]any, len(m.Headers)+8)
	maps.Copy(headers, m.Headers)
	if count > 0 {
		headers[topology.HeaderDeliveryCount] = count
	}
	if acquired > 0 {
		headers[topology.HeaderAcquiredCount] = acquired
	}
	m.showDeaths(headers, r.version)
	shown.Headers = headers
	return shown
}

// showDeaths adds the headers that tell a message's history.
func (m *message) showDeaths(headers map[string]any, v version) {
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
	if m.first != nil {
		showDeath(headers, topology.PrefixFirstDeath, *m.first)
	}
	if v >= v4 {
		showDeath(headers, topology.PrefixLastDeath, m.deaths[0])
	}
}

func showDeath(headers map[string]any, prefix string, d redeliver.Death) {
	headers[prefix+"queue"], headers[prefix+"reason"], headers[prefix+"exchange"] = d.Queue, d.Reason, d.Exchange
}

// sent returns a deep copy of a publisher's headers as AMQP delivers them. AMQP lacks some Go types, and its timestamps
// have whole seconds.
func sent(headers map[string]any) (map[string]any, error) {
	if headers == nil {
		return nil, nil
	}
	made := make(map[string]any, len(headers))
	for key, value := range headers {
		var err error
		if made[key], err = sentValue(value); err != nil {
			return nil, fmt.Errorf("header %q: %w", key, err)
		}
	}
	return made, nil
}

func sentValue(value any) (any, error) {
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
		return sent(v)
	case []any:
		made := make([]any, len(v))
		for i, inner := range v {
			var err error
			if made[i], err = sentValue(inner); err != nil {
				return nil, err
			}
		}
		return made, nil
	default:
		return nil, fmt.Errorf("AMQP cannot carry a %T", value)
	}
}

package rmqtopology

import (
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// The keys of a death in x-death, and what the headers x-first-death-* and
// x-last-death-* end in.
const (
	deathQueue       = "queue"
	deathReason      = "reason"
	deathExchange    = "exchange"
	deathRoutingKeys = "routing-keys"
	deathCount       = "count"
	deathTime        = "time"
)

// DeathExpired is the broker's reason for a message whose time to live is over:
// how every message leaves a hold queue.
const DeathExpired = "expired"

// History is a message's x-death as it is written, or what a move kept of it.
func History(headers map[string]any) []any {
	entries, ok := headers[topology.HeaderDeath].([]any)
	if !ok {
		entries, _ = headers[topology.HeaderMovedDeath].([]any)
	}
	return entries
}

// Death is one entry of a message's dead-letter history.
type Death struct {
	// Queue is the queue it left, and Reason why: "rejected", "expired", "maxlen" or "delivery_limit".
	Queue, Reason string
	// Exchange and RoutingKeys are what it had been published to that queue with.
	Exchange    string
	RoutingKeys []string
	// Count is how often that happened, and Time when it last did.
	Count int64
	Time  time.Time
}

// Deaths reads a message's dead-letter history, newest first: x-death, which
// every version of RabbitMQ writes, or what else says how it died last. The
// headers x-last-death-* (since 4.0) and x-first-death-* are read where a library
// that copies messages kept only those. It takes nothing on trust: publishers can
// send headers of these names with anything in them. Tables are plain maps.
func Deaths(headers map[string]any) []Death {
	var list []Death
	for _, entry := range History(headers) {
		table, _ := entry.(map[string]any)
		if d := death(table); d.Reason != "" { // every death that the broker wrote has one
			list = append(list, d)
		}
	}
	if len(list) > 0 {
		return list
	}
	for _, prefix := range []string{topology.PrefixLastDeath, topology.PrefixFirstDeath} {
		if reason := topology.HeaderText(headers[prefix+deathReason]); reason != "" {
			return []Death{{
				Queue: topology.HeaderText(headers[prefix+deathQueue]), Reason: reason, Exchange: topology.HeaderText(headers[prefix+deathExchange]), Count: 1,
			}}
		}
	}
	return nil
}

// death reads one entry of x-death. One without a count that makes sense
// happened once.
func death(table map[string]any) Death {
	d := Death{
		Queue: topology.HeaderText(table[deathQueue]), Reason: topology.HeaderText(table[deathReason]), Exchange: topology.HeaderText(table[deathExchange]),
	}
	count, _ := topology.HeaderInteger(table[deathCount])
	d.Count = max(1, count)
	d.Time, _ = table[deathTime].(time.Time)
	keys, _ := table[deathRoutingKeys].([]any)
	for _, key := range keys {
		d.RoutingKeys = append(d.RoutingKeys, topology.HeaderText(key))
	}
	return d
}

// RecordReject sets the headers that the broker would give a message that is rejected from a queue.
func RecordReject(set, headers map[string]any, queue, expiration string, route topology.Route, now time.Time) {
	const reason = "rejected"
	entry := map[string]any{
		deathQueue: queue, deathReason: reason, deathExchange: route.Exchange, deathRoutingKeys: []any{route.RoutingKey},
		deathCount: Rejections(headers, queue) + 1, deathTime: now,
	}
	if expiration != "" {
		entry["original-expiration"] = expiration
	}
	earlier, _ := headers[topology.HeaderDeath].([]any)
	set[topology.HeaderDeath] = append([]any{entry}, slices.DeleteFunc(slices.Clone(earlier), func(old any) bool {
		table, _ := old.(map[string]any)
		d := death(table)
		return d.Queue == queue && d.Reason == reason
	})...)
	for _, key := range []string{deathQueue, deathReason, deathExchange} {
		first := topology.PrefixFirstDeath + key
		if set[topology.PrefixLastDeath+key], set[first] = entry[key], headers[first]; set[first] == nil {
			set[first] = entry[key]
		}
	}
}

// Rejections is how often a message was rejected from a queue, according to its x-death.
func Rejections(headers map[string]any, queue string) int64 {
	if _, live := headers[topology.HeaderDeath]; !live {
		return 0 // what a move kept of the history is over
	}
	for _, d := range Deaths(headers) {
		if d.Queue == queue && d.Reason == "rejected" {
			return d.Count
		}
	}
	return 0
}

// DeliveryCount is how often RabbitMQ says in a message's headers that it was
// delivered before; anything that is no number is 0. A message that was not
// delivered before has the count of an earlier queue, if any: a shovel copies it
// from a dead letter, and a publisher can forge it. A quorum queue of 4.3
// keeps that header after a nack, so its own count of all deliveries bounds it.
func DeliveryCount(headers map[string]any, redelivered, quorum43 bool) int64 {
	if !redelivered {
		return 0
	}
	count, _ := topology.HeaderInteger(headers[topology.HeaderDeliveryCount])
	if acquired, ok := topology.HeaderInteger(headers[topology.HeaderAcquiredCount]); quorum43 && ok {
		return min(count, acquired)
	}
	return count
}

package rmqtopology

import (
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// The keys of an x-death entry. The headers x-first-death-* and x-last-death-* use them as suffixes.
const (
	deathQueue       = "queue"
	deathReason      = "reason"
	deathExchange    = "exchange"
	deathRoutingKeys = "routing-keys"
	deathCount       = "count"
	deathTime        = "time"
)

// DeathExpired is the broker's reason for a message whose TTL has expired. Every message leaves a hold queue this way.
const DeathExpired = "expired"

// deathDeliveryLimit is the broker's reason for a message that was delivered too often.
const deathDeliveryLimit = "delivery_limit"

// History returns a message's raw x-death entries. Without that header, it returns the entries that were saved in
// [topology.HeaderMovedDeath] when the message was moved to another queue.
func History(headers map[string]any) []any {
	entries, ok := headers[topology.HeaderDeath].([]any)
	if !ok {
		entries, _ = headers[topology.HeaderMovedDeath].([]any)
	}
	return entries
}

// Death is one entry of a message's dead-letter history.
type Death struct {
	// Queue is the queue that dead-lettered the message, and Reason is the cause: "rejected", "expired", "maxlen"
	// or "delivery_limit".
	Queue, Reason string
	// Exchange and RoutingKeys are the route by which the message was published to that queue.
	Exchange    string
	RoutingKeys []string
	// Count is how often that happened, and Time when it last did.
	Count int64
	Time  time.Time
}

// Deaths returns a message's dead-letter history, newest first. It reads x-death, which every RabbitMQ version writes.
// It falls back to x-last-death-* (since 4.0) and x-first-death-*, because some libraries copy only those. It tolerates
// malformed values, since publishers can forge these headers. Tables must be plain maps.
func Deaths(headers map[string]any) []Death {
	var list []Death
	for _, entry := range History(headers) {
		table, _ := entry.(map[string]any)
		if d := parseDeath(table); d.Reason != "" { // the broker always writes a reason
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

// DeathQueue returns the queue in the headers that start with [topology.PrefixFirstDeath] or
// [topology.PrefixLastDeath], or "".
func DeathQueue(headers map[string]any, prefix string) string {
	return topology.HeaderText(headers[prefix+deathQueue])
}

// parseDeath parses one entry of x-death. A missing or invalid count becomes 1.
func parseDeath(table map[string]any) Death {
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

// RecordReject computes the headers that the broker would write if the message were rejected from queue, and stores
// them in the map set. The parameter headers holds the message's current headers.
func RecordReject(set, headers map[string]any, queue, expiration string, route topology.Route, now time.Time) {
	const reason = "rejected"
	entry := map[string]any{
		deathQueue: queue, deathReason: reason, deathExchange: route.Exchange, deathRoutingKeys: []any{route.RoutingKey},
		deathCount: Rejections(headers, queue) + 1, deathTime: now,
	}
	if expiration != "" {
		entry[topology.DeathExpiration] = expiration
	}
	history, _ := headers[topology.HeaderDeath].([]any)
	set[topology.HeaderDeath] = append([]any{entry}, slices.DeleteFunc(slices.Clone(history), func(old any) bool {
		table, _ := old.(map[string]any)
		d := parseDeath(table)
		return d.Queue == queue && d.Reason == reason
	})...)
	for _, key := range []string{deathQueue, deathReason, deathExchange} {
		firstKey := topology.PrefixFirstDeath + key
		set[topology.PrefixLastDeath+key], set[firstKey] = entry[key], headers[firstKey]
		if set[firstKey] == nil {
			set[firstKey] = entry[key]
		}
	}
}

// Rejections is how often a message was rejected from a queue, according to its x-death.
func Rejections(headers map[string]any, queue string) int64 {
	if _, hasDeath := headers[topology.HeaderDeath]; !hasDeath {
		// Deaths would fall back to the history from before an operator moved the message. Ignore that history.
		return 0
	}
	for _, d := range Deaths(headers) {
		if d.Queue == queue && d.Reason == "rejected" {
			return d.Count
		}
	}
	return 0
}

// DeliveryCount returns the number of earlier deliveries from a message's headers. A value that is not a number counts
// as 0. The header is ignored on a first delivery: a shovel may have copied it from a dead letter, or a publisher
// forged it. A quorum queue of RabbitMQ 4.3 keeps such a header after a nack. So if quorum43 is true, the result is
// capped at x-acquired-count, in which the queue counts all deliveries.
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

package rabbitmq

import (
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"

	"github.com/redeliver/terraform-provider-redeliver/internal/suites/driftsearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/drift"
)

var everyStyle = []style{{name: "redeliver"}, aceMQ, shove, queuey, rabbitKit}

var generousLimit = table{"max-length": 8_000_000, "overflow": "reject-publish"}

// tieChanges give a dead-letter queue two policies of one priority, of which one has a TTL. The broker chooses the
// winner by their names, so there are several pairs of names.
func tieChanges() (changes []change) {
	for i, s := range everyStyle {
		for _, ttlWins := range []bool{true, false} {
			names := [2]string{fmt.Sprint("a", i), fmt.Sprint("z", i)}
			c := change{
				Name: fmt.Sprint("tied policies, the TTL wins: ", ttlWins), Kind: drift.KindTolerated,
				Make:  on(dead, func(q queue) { q.tie(names, ttlWins) }),
				Prove: on(dead, stores(1)),
			}

			if ttlWins {
				c.Kind, c.Effect, c.Verify = drift.KindHazard, "after 1s", driftsearch.Fails
				c.Prove = on(dead, expires)
				c.Follow = on(dead, func(q queue) { q.putPolicy("wins", 1, generousLimit) })
			}
			changes = append(changes, s.of(work, c))
		}
	}
	return changes
}

func (q queue) putPolicy(suffix string, priority int, definition table) {
	q.v.request(q.t, http.MethodPut, "policies", q.topic.Name+"-"+suffix, table{
		"pattern": "^" + regexp.QuoteMeta(q.name) + "$", "apply-to": "queues", "priority": priority, "definition": definition,
	})
}

// tie sets two harmless policies, and then gives the TTL to the winner or to the loser.
func (q queue) tie(names [2]string, ttlWins bool) {
	for _, name := range names {
		q.putPolicy(name, 0, generousLimit)
	}

	// A write can change the winner.
	for _, name := range names {
		q.putPolicy(name, 0, table{"message-ttl": 3_600_000})
		if wins := q.appliedPolicy() == q.topic.Name+"-"+name; wins == ttlWins {
			q.putPolicy(name, 0, table{"message-ttl": 1000})
			return
		}
		q.putPolicy(name, 0, generousLimit)
	}
	q.t.Fatalf("the broker's choice is always %t", !ttlWins)
}

// appliedPolicy reads the list without statistics, which does not lag.
func (q queue) appliedPolicy() string {
	var queues []struct{ Name, Policy string }
	const query = "?disable_stats=true&columns=name,policy"
	testkit.Must(q.t, json.Unmarshal(q.v.request(q.t, http.MethodGet, "queues", query, nil), &queues))

	for _, live := range queues {
		if live.Name == q.name {
			return live.Policy
		}
	}
	return ""
}

// fullQueueChanges fill a queue to a limit at which it rejects. That is harmless if no dead letter is dropped.
func fullQueueChanges() (changes []change) {
	for _, s := range everyStyle {
		for _, source := range (roles{work, hold}) {
			if source == hold && s == queuey {
				continue // its hold queues are not a ladder
			}
			changes = append(changes, s.of(source, fullQueue(s, source)))
		}
	}
	return changes
}

var rejectingLimit = table{"max-length": 1000, "overflow": "reject-publish"}

func fullQueue(s style, source topology.Role) change {
	c := change{
		Name: fmt.Sprint("the queue after the ", source, " queue is full"), Kind: drift.KindTolerated,
		Make: on(source, func(q queue) { q.next().putPolicy("limit", 0, rejectingLimit) }),
	}

	switch {
	case s.all == "": // it dead-letters at least once
	case s == queuey: // its work queue has no dead-letter route
	case s == aceMQ && source == hold: // its work queue is a quorum queue
		c.Prove = on(source, exceedsLimit)
	default:
		c.Kind, c.Effect = drift.KindHazard, "are lost"
		c.Prove = on(source, losesDeadLetters)
		c.Follow = on(source, func(q queue) { q.v.request(q.t, http.MethodDelete, "policies", q.topic.Name+"-limit", nil) })
	}
	return c
}

// fillToLimit publishes until the queue rejects, and returns its depth.
func (q queue) fillToLimit() int {
	for q.v.send(q.t, "", q.name, order) > 0 {
	}
	return q.depth()
}

// exceedsLimit shows that the messages which expire while the next queue is full arrive there.
func exceedsLimit(q queue) {
	next := q.next()
	full := next.fillToLimit()

	q.deadLetter()
	next.awaitDepth(full + backlog)

	next.refill()
	q.fill()
}

// losesDeadLetters shows that the messages which expire while the next queue is full are in neither queue.
func losesDeadLetters(q queue) {
	next := q.next()
	full := next.fillToLimit()

	q.deadLetter()
	next.awaitDepth(full)

	next.refill()
	q.fill()
}

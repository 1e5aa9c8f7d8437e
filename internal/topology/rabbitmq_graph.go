package topology

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// drawRabbitMQ draws a topic on RabbitMQ.
func drawRabbitMQ(g *Graph, m Manifest, of []string) {
	g.vhost = m.VHost
	var work []string
	for _, q := range m.WorkQueues() {
		work = append(work, g.node(q.Name, "work queue", shapeQueue, "work", argumentDetails(q, ArgDeadLetterExchange, ArgDeadLetterKey)...))
	}
	drawPublishers(g, m, work, of)
	consumer := g.node("consumer", "", shapeRound, "client", append(of, permissionDetails(m, AccessConsumer)...)...)
	for _, queue := range work {
		g.edge(queue, consumer, "")
	}
	drawRetries(g, m, work, consumer)
	drawSetAside(g, m, work, consumer)
}

func drawPublishers(g *Graph, m Manifest, work, of []string) {
	publishers := g.node("publishers", "", shapeRound, "client", append(of, permissionDetails(m, AccessPublisher)...)...)
	entry, direct := work[0], "default exchange"
	if entryOf(m) != "" {
		entry = g.exchange(entryOf(m))
		direct = "routing key = the message's key"
		for _, queue := range work {
			g.edge(entry, queue, "by the hash of the routing key")
		}
	}
	if len(m.Bindings) == 0 {
		g.edge(publishers, entry, direct)
		return
	}
	for _, b := range m.Bindings {
		key := b.RoutingKey
		if len(b.Arguments) > 0 {
			key = strings.TrimSpace(key + " " + CanonicalJSON(b.Arguments))
		}
		exchange := g.exchange(b.Exchange)
		g.edge(publishers, exchange, "")
		g.edge(exchange, entry, key)
	}
}

// drawRetries draws where a retried message waits.
func drawRetries(g *Graph, m Manifest, work []string, consumer string) {
	waits, again := "waits here "+joinDurations(m.Retry.Delays), "then back to the queue"
	if m.WorkQueue.Type == Classic || m.Sequence != nil { // counts nothing, or keeps the order: what is retried stays with the consumer
		again = "then handled again"
	}
	back := func(label string) {
		for _, queue := range work {
			g.edge(consumer, queue, label)
		}
	}
	budget := fmt.Sprintf("at most %d retries", m.Retry.MaxRetries)
	switch {
	case m.Retry.MaxRetries == 0:
	case m.Retry.Strategy == InPlace:
		back("retry, " + waits + ", " + again + ", " + budget)
	case m.Retry.Strategy == BrokerDelayed:
		back(fmt.Sprintf("retry, back to the queue at once, which delays it %s per retry up to %s, %s", m.Retry.DelayMin, m.Retry.DelayMax, budget))
	case m.Retry.Strategy == Hybrid:
		back(fmt.Sprintf("retry below %s, waits here, %s, %s", m.Retry.HoldFrom, again, budget))
	}
	publishes := m.Retry.Strategy == Republish || m.Retry.Strategy == Hybrid
	source := consumer
	if m.RetryExchange != "" && len(m.HoldQueues) > 0 {
		exchange := g.exchange(m.RetryExchange)
		if publishes {
			g.edge(consumer, exchange, "retry, a copy, "+budget)
		}
		source = exchange
	}
	for _, q := range m.HoldQueues {
		home := work[0]
		if len(work) > 1 && q.Shard < len(work) {
			home = work[q.Shard]
		}
		hold := g.node(q.Name, "hold queue "+q.Delay.String(), shapeQueue, "hold", argumentDetails(q.ManifestQueue, ArgMessageTTL, ArgDeadLetterExchange, ArgDeadLetterKey)...)
		if m.RetryExchange != "" {
			g.edge(source, hold, "")
		} else if publishes {
			g.edge(source, hold, "retry, a copy")
		}
		after := "after " + q.Delay.String()
		if through, _ := q.Arguments[ArgDeadLetterExchange].(string); through != "" {
			exchange := g.exchange(through)
			g.edge(hold, exchange, after)
			g.edge(exchange, home, m.WorkQueue.Name)
		} else {
			g.edge(hold, home, after)
		}
	}
}

// drawSetAside draws where a message goes that is not retried.
func drawSetAside(g *Graph, m Manifest, work []string, consumer string) {
	if m.DeadLetter == nil {
		gone := g.node("discarded", "", shapeRound, "gone")
		for _, queue := range work {
			g.edge(queue, gone, "rejected or retries spent")
		}
	} else {
		dlq := g.node(m.DeadLetter.Name, "dead-letter queue", shapeQueue, "dead", argumentDetails(m.DeadLetter.ManifestQueue)...)
		if m.Final == FinalPublish {
			drawRoute(g, consumer, dlq, m.DeadLetter, "rejected or retries spent, published")
			if limit, limited := m.WorkQueue.Arguments[ArgDeliveryLimit]; limited {
				drawRoute(g, work[0], dlq, m.DeadLetter, "over the delivery limit of "+CanonicalJSON(limit))
			}
		} else {
			for _, queue := range work {
				drawRoute(g, queue, dlq, m.DeadLetter, "rejected or retries spent")
			}
		}
	}
	if m.Parked != nil {
		parked := g.node(m.Parked.Name, "parked queue", shapeQueue, "parked", argumentDetails(m.Parked.ManifestQueue)...)
		if m.Park == ParkPublish {
			drawRoute(g, consumer, parked, m.Parked, "unreadable, published")
		} else if m.Parked.Exchange != "" {
			exchange := g.exchange(m.Parked.Exchange)
			g.edge(exchange, parked, m.Parked.RoutingKey)
		}
	}
}

// drawRoute draws the way to a target through its exchange, or straight where that is the default one.
func drawRoute(g *Graph, from, to string, target *ManifestTarget, why string) {
	if target.Exchange == "" {
		g.edge(from, to, why)
		return
	}
	exchange := g.exchange(target.Exchange)
	g.edge(from, exchange, why)
	g.edge(exchange, to, target.RoutingKey)
}

// argumentDetails are the type and the arguments of a queue, one a line, without those that the picture shows anyway.
func argumentDetails(q ManifestQueue, drawn ...string) []string {
	details := []string{string(q.Type)}
	for _, key := range slices.Sorted(maps.Keys(q.Arguments)) {
		if key != ArgQueueType && !slices.Contains(drawn, key) {
			details = append(details, key+" = "+showText(CanonicalJSON(q.Arguments[key])))
		}
	}
	return details
}

// permissionDetails are the patterns of what a role may do, but for those that allow nothing.
func permissionDetails(m Manifest, role AccessRole) []string {
	set, err := Permissions(m, role)
	if err != nil {
		return nil
	}
	var details []string
	for _, may := range [][2]string{{"configure", set.Configure}, {"write", set.Write}, {"read", set.Read}} {
		if may[1] != exactly(nil) {
			details = append(details, "may "+may[0]+" "+may[1])
		}
	}
	return details
}

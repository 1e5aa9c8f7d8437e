package rmqtopology

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// draw draws a topic on RabbitMQ.
func draw(g *topology.Graph, m topology.Manifest, details []string) {
	g.VHost = m.VHost
	var work []string
	for _, q := range m.WorkQueues() {
		work = append(work, g.Node(q.Name, "work queue", topology.ShapeQueue, "work", argumentDetails(q, ArgDeadLetterExchange, ArgDeadLetterKey)...))
	}
	drawPublishers(g, m, work, details)
	consumer := g.Node("consumer", "", topology.ShapeRound, "client",
		append(details, permissionDetails(m, topology.AccessConsumer)...)...)
	for _, queue := range work {
		g.Edge(queue, consumer, "")
	}
	drawRetries(g, m, work, consumer)
	drawFailureQueues(g, m, work, consumer)
}

func drawPublishers(g *topology.Graph, m topology.Manifest, work, details []string) {
	publishers := g.Node("publishers", "", topology.ShapeRound, "client",
		append(details, permissionDetails(m, topology.AccessPublisher)...)...)
	entry, directLabel := work[0], "default exchange"
	if entryExchange(m) != "" {
		entry = g.Exchange(entryExchange(m))
		directLabel = "routing key = the message's key"
		for _, queue := range work {
			g.Edge(entry, queue, "by the hash of the routing key")
		}
	}
	if len(m.Bindings) == 0 {
		g.Edge(publishers, entry, directLabel)
		return
	}
	for _, b := range m.Bindings {
		key := b.RoutingKey
		if len(b.Arguments) > 0 {
			key = strings.TrimSpace(key + " " + topology.CanonicalJSON(b.Arguments))
		}
		exchange := g.Exchange(b.Exchange)
		g.Edge(publishers, exchange, "")
		g.Edge(exchange, entry, key)
	}
}

// drawRetries draws where a retried message waits.
func drawRetries(g *topology.Graph, m topology.Manifest, work []string, consumer string) {
	waitLabel, resumeLabel := "waits here "+topology.JoinDurations(m.Retry.Delays), "then back to the queue"
	// The consumer retries without a requeue on a classic queue, which does not count deliveries, and in a sequenced
	// topic, whose order a requeue would change.
	if m.WorkQueue.Type == Classic || m.Sequence != nil {
		resumeLabel = "then handled again"
	}
	drawReturn := func(label string) {
		for _, queue := range work {
			g.Edge(consumer, queue, label)
		}
	}
	limitLabel := fmt.Sprintf("at most %d retries", m.Retry.MaxRetries)
	if m.Discovery != nil {
		limitLabel = "limit unknown"
	}
	switch {
	case m.Retry.MaxRetries == 0, m.Discovery != nil && m.Retry.Strategy != topology.BrokerDelayed:
	case m.Retry.Strategy == topology.InPlace:
		drawReturn("retry, " + waitLabel + ", " + resumeLabel + ", " + limitLabel)
	case m.Retry.Strategy == topology.BrokerDelayed:
		drawReturn(fmt.Sprintf("retry, back to the queue at once, which delays it %s per retry up to %s, %s",
			m.Retry.DelayMin, m.Retry.DelayMax, limitLabel))
	case m.Retry.Strategy == topology.Hybrid:
		drawReturn(fmt.Sprintf("retry below %s, waits here, %s, %s", m.Retry.HoldFrom, resumeLabel, limitLabel))
	}
	publishes := m.Retry.Strategy == topology.Republish || m.Retry.Strategy == topology.Hybrid ||
		m.Discovery != nil && m.Retry.Strategy != topology.DeadLetterLoop
	source := consumer
	if m.RetryExchange != "" && len(m.HoldQueues) > 0 {
		exchange := g.Exchange(m.RetryExchange)
		if publishes {
			g.Edge(consumer, exchange, "retry, a copy, "+limitLabel)
		}
		source = exchange
	}
	for _, q := range m.HoldQueues {
		workQueue := work[0]
		if len(work) > 1 && q.Shard < len(work) {
			workQueue = work[q.Shard]
		}
		hold := g.Node(q.Name, "hold queue "+q.Delay.String(), topology.ShapeQueue, "hold", argumentDetails(q.ManifestQueue, ArgMessageTTL, ArgDeadLetterExchange, ArgDeadLetterKey)...)
		switch {
		case m.RetryExchange != "":
			g.Edge(source, hold, "")
		case publishes:
			drawRoute(g, source, hold, m.HoldTarget(q), "retry, a copy")
		case m.Retry.Strategy == topology.DeadLetterLoop:
			drawRoute(g, workQueue, hold, rejectRoute(m), "retry, rejected, "+limitLabel)
		}
		delayLabel := "after " + q.Delay.String()
		if returnExchange, _ := q.Arguments[ArgDeadLetterExchange].(string); returnExchange != "" {
			exchange := g.Exchange(returnExchange)
			g.Edge(hold, exchange, delayLabel)
			g.Edge(exchange, workQueue, m.WorkQueue.Name)
		} else {
			g.Edge(hold, workQueue, delayLabel)
		}
	}
}

// drawFailureQueues draws where a message goes if it is not retried.
func drawFailureQueues(g *topology.Graph, m topology.Manifest, work []string, consumer string) {
	switch {
	case m.DeadLetter == nil && m.Discovery != nil:
		// Draw no "discarded" node: a discovered queue may dead-letter to another work queue.
	case m.DeadLetter == nil:
		discardNode := g.Node("discarded", "", topology.ShapeRound, "gone")
		if m.Retry.Strategy == topology.DeadLetterLoop {
			work = []string{consumer}
		}
		for _, from := range work {
			g.Edge(from, discardNode, "rejected or retries spent")
		}
	default:
		dlq := g.Node(m.DeadLetter.Name, "dead-letter queue", topology.ShapeQueue, "dead", argumentDetails(m.DeadLetter.ManifestQueue)...)
		if m.Final == topology.FinalPublish {
			drawRoute(g, consumer, dlq, m.DeadLetter, "rejected or retries spent, published")
			if limit, limited := m.WorkQueue.Arguments[ArgDeliveryLimit]; limited && m.Convention != topology.Custom {
				drawRoute(g, work[0], dlq, m.DeadLetter, "over the delivery limit of "+topology.CanonicalJSON(limit))
			}
		} else {
			for _, queue := range work {
				drawRoute(g, queue, dlq, rejectRoute(m), "rejected or retries spent")
			}
		}
	}
	if m.Parked != nil {
		parked := g.Node(m.Parked.Name, "parked queue", topology.ShapeQueue, "parked", argumentDetails(m.Parked.ManifestQueue)...)
		if m.Park == topology.ParkPublish {
			drawRoute(g, consumer, parked, m.Parked, "unreadable, published")
		} else if m.Parked.Exchange != "" {
			exchange := g.Exchange(m.Parked.Exchange)
			g.Edge(exchange, parked, m.Parked.RoutingKey)
		}
	}
}

// rejectRoute is the route that the work queue's arguments give a rejected message.
func rejectRoute(m topology.Manifest) *topology.ManifestTarget {
	exchange, _ := m.WorkQueue.Arguments[ArgDeadLetterExchange].(string)
	key, _ := m.WorkQueue.Arguments[ArgDeadLetterKey].(string)
	return &topology.ManifestTarget{Exchange: exchange, RoutingKey: key}
}

// drawRoute draws the route to a target through its exchange. The default exchange is drawn as a direct edge.
func drawRoute(g *topology.Graph, from, to string, target *topology.ManifestTarget, label string) {
	if target.Exchange == "" {
		g.Edge(from, to, label)
		return
	}
	exchange := g.Exchange(target.Exchange)
	g.Edge(from, exchange, label)
	g.Edge(exchange, to, target.RoutingKey)
}

// argumentDetails returns one line each for a queue's type and arguments. It omits the arguments in omitKeys, which
// the diagram already shows.
func argumentDetails(q topology.ManifestQueue, omitKeys ...string) []string {
	var details []string
	if q.Type != "" {
		details = append(details, string(q.Type))
	}
	for _, key := range slices.Sorted(maps.Keys(q.Arguments)) {
		if key != ArgQueueType && !slices.Contains(omitKeys, key) {
			details = append(details, key+" = "+showText(topology.CanonicalJSON(q.Arguments[key])))
		}
	}
	return details
}

// permissionDetails returns a role's permission patterns, except those that allow nothing.
func permissionDetails(m topology.Manifest, role topology.AccessRole) []string {
	set, err := Permissions(m, role)
	// Show no permissions for a discovered topic. They depend on the retry strategy, which discovery only guesses.
	if err != nil || m.Discovery != nil {
		return nil
	}
	var details []string
	for _, permission := range [][2]string{{"configure", set.Configure}, {"write", set.Write}, {"read", set.Read}} {
		if permission[1] != exactPattern(nil) {
			details = append(details, "may "+permission[0]+" "+permission[1])
		}
	}
	return details
}

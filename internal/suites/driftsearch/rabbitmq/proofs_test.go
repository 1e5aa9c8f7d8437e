package rabbitmq

import (
	"net/http"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
)

// Each function of this file shows one kind of effect with real messages.

// next returns the queue to which a work or hold queue dead-letters.
func (q queue) next() queue {
	if q.role == hold {
		return q.sibling(work)
	}
	return q.sibling(dead)
}

func (q queue) refill() {
	q.purge()
	q.fill()
}

// expires shows that messages leave a queue that has no consumer.
func expires(q queue) {
	q.refill()
	q.awaitDepth(0)

	if q.role == work || q.role == hold {
		testkit.WaitFor(q.t, func() (bool, string) { return q.next().depth() >= 2*backlog, "they were not dead-lettered" })
	}
}

// overflows shows that a full queue refuses new messages, or confirms them and drops old ones.
func overflows(q queue) {
	q.purge()
	confirmed := q.v.send(q.t, "", q.name, order)

	mustRefuse := q.role == work || q.role == hold
	if kept := q.depth(); kept == backlog || mustRefuse != (confirmed < backlog) {
		q.t.Errorf("of %d messages, %d were confirmed and %d kept", backlog, confirmed, kept)
	}
}

// dropsHead shows that a full queue with reject-publish-dlx confirms new messages, and removes old ones.
func dropsHead(q queue) {
	arguments := table{"x-queue-type": "quorum", "x-max-length": 2, "x-overflow": "reject-publish-dlx"}
	twin := q.twin(declaration{Durable: true, Arguments: arguments})

	if confirmed := q.v.send(q.t, "", twin.name, order); confirmed != backlog {
		q.t.Errorf("the full queue confirmed %d of %d messages", confirmed, backlog)
	}
	twin.awaitDepth(2)
}

// deadLetter empties a queue, and has it dead-letter a backlog.
func (q queue) deadLetter() {
	expiring := order
	expiring.Expiration = "1"

	q.purge()
	q.v.send(q.t, "", q.name, expiring)
	q.awaitDepth(0)
}

func missesNext(q queue) {
	q.deadLetter()
	q.next().awaitDepth(backlog)
	q.fill()
}

func reachesNext(q queue) {
	before := q.next().depth()
	q.deadLetter()
	q.next().awaitDepth(before + backlog)
}

// requeue rejects a queue's only message n times.
func (q queue) requeue(n int) {
	q.purge()
	rmqtest.Publish(q.t, q.v.broker, q.v.name, "", q.name, order)

	ch := q.channel()
	for range n {
		testkit.WaitFor(q.t, func() (bool, string) {
			delivery, ok, err := ch.Get(q.name, false)
			testkit.Must(q.t, err)
			return ok && delivery.Reject(true) == nil, "the message did not return"
		})
	}
}

func leavesAfterOneRedelivery(q queue) {
	q.requeue(2)
	if q.role == work {
		q.next().awaitDepth(backlog + 1)
	}

	q.fill()
	q.awaitDepth(backlog)
}

// countsNoDeliveries shows that RabbitMQ's default limit of 20 does not apply.
func countsNoDeliveries(q queue) {
	q.requeue(25)
	q.awaitDepth(1)
}

func overtakes(q queue) {
	urgent := order
	urgent.Priority = 3
	rmqtest.Publish(q.t, q.v.broker, q.v.name, "", q.name, urgent)

	if first, _ := rmqtest.Get(q.t, q.v.broker, q.v.name, q.name); first.Priority != urgent.Priority {
		q.t.Error("the urgent message waits behind the backlog")
	}
}

// twin declares another queue with a backlog, for an effect that would destroy the topic's own queue.
func (q queue) twin(d declaration) queue {
	q.name += "-twin"
	q.v.request(q.t, http.MethodPut, "queues", q.name, d)
	q.fill()
	return q
}

func (q queue) awaitDeletion() {
	testkit.WaitFor(q.t, func() (bool, string) {
		status, _ := rmqtest.Request(q.t, q.v.broker, http.MethodGet, "/api/queues/"+q.v.name+"/"+q.name, nil)
		return status == http.StatusNotFound, "the queue still exists"
	})
}

func vanishesUnused(q queue) {
	q.twin(declaration{Durable: true, Arguments: table{"x-expires": 2000}}).awaitDeletion()
}

func vanishesWithItsConsumer(q queue) {
	twin := q.twin(declaration{Durable: true, AutoDelete: true, Arguments: table{}})

	ch := twin.channel()
	_, err := ch.Consume(twin.name, "", false, false, false, false, nil)
	testkit.Must(q.t, err)
	testkit.Must(q.t, ch.Close())

	twin.awaitDeletion()
}

// stores returns a proof that the topic stores so many copies of each message that is published to a queue's route.
func stores(copies int) func(queue) {
	return func(q queue) {
		before := q.v.Count(q.t, q.topic)
		confirmed := q.v.send(q.t, q.exchange, q.key, order)

		if stored := q.v.Count(q.t, q.topic) - before; confirmed != backlog || stored != copies*backlog {
			q.t.Errorf("of %d messages, %d were confirmed and %d stored, want %d", backlog, confirmed, stored, copies*backlog)
		}
	}
}

func refusesPublishes(q queue) {
	if confirmed := q.v.send(q.t, q.exchange, q.key, order); confirmed > 0 {
		q.t.Errorf("the broker confirmed %d messages", confirmed)
	}
}

// Package rmqtransfer moves messages from a queue to another queue or to an exchange, on one broker. [Open] serves the
// library, the command and the Terraform action, and runs the loss guards: checks that refuse a run (one move, scan or
// purge) if it could lose messages. A migration calls [Move] directly.
//
//	queue.go            Open, and a run of a dead-letter or parked queue
//	replay.go           the target of such a run, and the headers of its copies
//	hold.go             how a run of a hold queue differs
//	facts.go            what the management API, AMQP and the manifest say about a queue
//	guard.go            the risks for which a run is refused
//	guard_target.go     the risks of its target
//	guard_spring.go     the risk that Spring AMQP republishes a message without a route
//	guard_republish.go  the same for a consumer that republishes with the message's routing key
//	effects.go          losses and side effects, for the report
//	options.go          what is moved where
//	move.go             one run, and its checks before the first message
//	receive.go          its loop over deliveries, and their prefetch
//	settle.go           copying a message, and acking its original
//	batch.go            bounding the duplicates under a large prefetch
//	late.go             messages that arrive during a run and are delivered in place of older ones
//	finish.go           the end of a run: last confirms, acks and requeues
//	keep.go             leaving a message in a queue that has a low delivery limit
//	unseen.go           the same if a policy may have set that limit, and the run cannot read policies
//	capacity.go         stopping at a full target
//	growth.go           watching a target whose policies are unknown, or whose TTL is short
//	leader.go           finding a node through which the queue answers
//	reading.go          reading an auto-delete queue or a stream
//	source.go           the queue that messages are taken from
//
// # What it promises
//
// A message is acked only after its copy was routed to a queue and confirmed. So no crash loses a message. A message is
// duplicated if its copy arrived but its ack did not. That affects at most [DefaultPrefetch] messages when a run is
// killed or a connection is lost. To resume an interrupted run, run it again.
//
// A run scans no more messages than the queue had when it began, so that a message that comes back is not moved twice,
// and a queue can be moved to itself. Messages are published in the order in which the queue delivers them.
//
// # What stays in the queue
//
// Messages that the filter skips or that cannot be copied stay unacked until the run ends, as do all messages of a dry
// run. They are then requeued in order, ahead of the unscanned messages. But a quorum queue puts them behind messages
// that were requeued earlier, and on 3.10 without a delivery limit, behind all messages (measured on 3.10, 4.0 and
// 4.3). AMQP cannot peek at a message without a delivery, which has these costs:
//
//   - Before 4.3 every requeue counts as one delivery on a quorum queue. On a queue with a low delivery limit, a
//     [Queue] therefore copies a message to the back before it reaches that limit. Without the management API, it
//     also does so if the delivery's count points to a policy's limit.
//   - While the run lasts, no other consumer sees these messages.
//   - A run that holds messages must be over before the broker's consumer timeout (30 minutes unless configured). After
//     that the broker requeues them and the run ends with an error. Nothing is lost.
//
// Each of these unacked messages costs this process eight bytes of memory.
//
// # Delivery limits that a run cannot see
//
// Without the management API, a reader judges each message by its count:
//
//   - The message has a count, and was dead-lettered at a delivery limit; or it has 20 or more, beyond what max_retries
//     explains. The reader copies it, and a scan slows down to one message at a time. If the reader may not write to
//     amq.default, a scan stops and reports whether that message was lost. HandleDead then warns, handles the message
//     before a shutdown ends, and logs its id if it fails then too.
//   - The message has 20 or more from its retries; or it has 10 to 19, beyond what they explain. The reader copies it,
//     and a scan also copies the later messages to keep their order. A reader that may not write requeues it.
//   - The reader requeues a message with any other count.
//
// # Auto-delete queues and purges
//
// A run does not subscribe to an auto-delete queue, and sends batches of basic.get instead. Without the management API,
// it reads every classic queue that way. It then learns the queue's type from a refused subscription.
//
// A purge first records the queue's messages, and then deletes only those. The two scans take about three times as long
// as one that deletes, and the first must end within the broker's consumer timeout.
package rmqtransfer

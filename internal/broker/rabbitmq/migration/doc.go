// Package migration changes a queue that is in use. RabbitMQ cannot change a queue's arguments or name, so a migration
// routes new messages elsewhere first, moves the stored ones, and only then deletes the queue. It knows neither
// Terraform nor naming conventions. A run is one call of [Run].
//
//	migration.go         options, and one run from the lock to the report
//	recreate.go          new arguments: messages move to a temporary queue, and back
//	redirect.go          a new name: messages move to the new queue, the successor
//	vacate.go            a replacement, whose caller deletes and declares the queue
//	check.go             refusals, shared by plan and apply
//	state.go             progress, read from the broker
//	switch.go            the switch and its branch
//	move.go              moving messages
//	drain.go             deleting a queue once it is empty
//	pause.go             keeping the consumers' pause short
//	byname.go            noticing publishers that use the queue's name
//	demand.go            whether the messages fit under policies
//	pin.go               keeping hold queues from expiring into a missing queue
//	spill.go             keeping the messages that expire in the temporary queue
//	requeue.go           keeping the messages that expire when consumers requeue them
//	autodelete.go        reading a queue that its last consumer deletes
//	stream.go            copying a stream
//	stuck.go             finding dead letters that wait for a route
//	catch.go             giving them a route
//	exchange.go          recreating an exchange under the queues that dead-letter to it
//	capacity.go          length limits
//	disk.go              disk space
//	connections.go       the vhost's connection limit
//	lock.go              one run at a time
//	bindings_changed.go  other clients' changes to the switch
//
// # The switch
//
// Two requests cannot move a binding to another queue. If the new binding comes first, a message in between reaches
// both queues. If the old one goes first, it reaches neither. So two fanout exchanges are inserted: the switch, and
// its alternate exchange, the branch.
//
//	publishers -> exchanges =(the queue's bindings)=> switch -> queue
//	                                                    \
//	                                                     +- - - branch -> other queue
//
// Inserting the switch changes nothing, because a queue gets one copy of a message that reaches it by several routes.
// One request then removes the switch's binding, and the broker routes each message either before or after it. Stored
// messages move through the branch, so they keep their routing keys.
//
// # Resuming
//
// A run keeps no state of its own. The switch records the queue's old arguments and its successor. The table shows
// what an interrupted recreate can leave, and what the next run does.
//
//	switch  switch to    branch to   queue  | next
//	no                               new    | nothing
//	no                               old    | check, and declare the switch
//	yes     any          none        any    | restore the bindings, and start again
//	yes     none, queue  none, temp  old    | divert, move out and delete; or roll back
//	yes     none         temp        none   | declare the queue, with its old arguments if the new ones are refused
//	yes     none         temp        new    | bind the switch to temp, and the branch to the queue
//	yes     temp         none, queue any    | move most messages back, and unbind the switch
//	yes     none         queue       any    | move the rest, delete temp, and restore the bindings
//
// A run rolls back if the configuration was reverted, the queue does not drain in time, the broker refuses the new
// arguments, or the checks no longer pass. An interrupted redirect is always finished, but it keeps the old queue.
//
// # One run at a time
//
// Two runs would bind the branch to both queues and duplicate each moved message. So a run holds a lock: a queue that
// is exclusive to its connection. A killed process releases it at once, and a lost machine after two or three
// heartbeats. A run that loses its lock stops, takes the lock again and resumes. A suspended process may notice the
// loss late, so a run also checks the branch's binding before each move and a few times a second. Without AMQP there is
// no lock, and nothing is moved.
//
// # A node that is away
//
// A lock can outlive its node, so there are spare locks. No quorum queue is deleted while one of its members is away:
// the run refuses or rolls back instead of deleting the old queue, and leaves the temporary queue empty and unbound.
//
// # Guarantees
//
// A message that is published through an exchange is neither lost nor duplicated, wherever a run is killed. A kill or a
// lost connection can duplicate up to [rmqtransfer.DefaultPrefetch] messages that were being moved. A client that
// rebinds the queue during a run causes duplicates until the run sees the binding. A stream is copied, so an
// interruption duplicates all that was copied.
//
// A message that expires in the temporary queue, or overflows it, is dead-lettered or returns at the end: see spill.go.
// The spill is declared before the temporary queue and deleted after it, so it adds no row to the table above.
//
// Messages keep their order if there are no publishers or consumers. A message published while the switch changes can
// overtake the last moved ones. After a rollback, moved messages return behind the others.
//
// A moved message keeps its body, properties, headers and routing key. Its delivery count and TTL restart, its exchange
// becomes the branch, and user_id becomes a header.
//
// # The default exchange
//
// The default exchange cannot be rerouted. A message sent to the queue by name is lost during the second in which the
// queue does not exist. [Check] refuses a queue that shows signs of such traffic, and a run keeps the queue if such a
// message arrives after the bindings are diverted. A client that publishes rarely shows only in the vhost's total:
// see Options.NeedsUnusedName. A replay publishes by name, so it refuses a queue that is being migrated.
//
// # The consumers' pause
//
// The old queue cannot be deleted while it has unacked messages. A run varies the queue's consumer count, which our
// consumers poll while messages wait. They then requeue those messages. If other consumers settle nothing, the run
// rolls back and tries again.
//
// Consumers notice a run later if the queue loses more than six subscriptions a second, as it can while tens of
// thousands of retries become due.
//
// A requeued message expires at once if its TTL has passed. If the queue has no dead-letter route, a run therefore
// gives it one for that time, in a policy named QUEUE-HASH-migrating. Without the tag policymaker, a run does not
// announce the migration if the queue or a new message has a TTL. It cannot see the TTL of a waiting message. If the
// new queue has no route either, its messages return once a consumer has resubscribed, or after 10 seconds.
//
// # Statistics
//
// The statistics lag by some seconds. They start again with the broker, and a queue's also when it is recreated. They
// miss a job that disconnects just before their cleanup, which runs every two minutes. The plan therefore takes a
// message of unknown age for a recent one: if the queue holds messages and the statistics have counted none, or if the
// broker keeps its samples for less than an hour. A run also watches the old queue for 2 to 8 seconds, unless the user
// accepts the loss or the queue shows no sign of use.
//
// # Special queues
//
// Retries that expire during a run return when the queue exists again. If a hold queue has more than 65,535 retries,
// the rest can return three minutes late. Before RabbitMQ 4.3, the hold queue counts one more delivery for each retry.
//
// An auto-delete queue is read one message at a time, without a subscription. If it has consumers, a run adds an idle
// one.
//
// RabbitMQ tries a stuck dead letter again every three minutes, or when its queue's policy changes. If the user has the
// tag policymaker, a run therefore writes and deletes a policy.
package migration

// Package rabbitmqadmin is the client of RabbitMQ's management API that the provider stands on: reads that never take a
// proxy's "not found" for the broker's, writes that can be repeated, and deletions that lose no message.
//
// It knows brokers, not Terraform: it has no schema, no state and no diagnostics, and it computes no name and no argument
// (that is package topology). Writes go through rabbit-hole, over an http.RoundTripper that adds the context, other
// endpoints, retries and typed errors. Most reads are plain requests over the same: rabbit-hole's types round large
// integers in arguments, and lack columns, pages and some fields.
//
// Start reading at [Client] in client.go, then call.go (one request), retry.go, refusal.go (what an answer means) and
// safedelete.go.
//
// # Requests
//
// Every try has a timeout, and everything ends with its context. A request that got no answer, a 429 or a 5xx is tried on
// the other endpoints and then again, after a growing pause with jitter or what Retry-After says (up to 30 s). No other
// answer is tried again. All writes of this package are idempotent, so that repeating one whose answer was lost is safe;
// only "created or existed before" cannot be told then, which [Client.DeclareQueue] says ([Unknown]).
//
// # Views
//
// [Client.View] is what a run knows: the first few objects of a kind are read by themselves, then the vhost's list is,
// once and without statistics, and the client's own writes change what is known. It is for refreshes and plans; whoever
// creates or deletes asks the broker anew. A list does not prove that a queue is gone (it leaves out what was led by a
// node that is down), so that a queue which is missing in it is asked for by itself.
//
// # Not found
//
// [ErrNotFound] means that the object is gone, and state may be dropped on its word. So it takes RabbitMQ's own words in
// the body, about an object, and a vhost that this client could read at the same endpoint in this run: RabbitMQ itself
// answers the same words to a wrong path, and (since 4.x) to a vhost that is hidden from the user.
//
// # Empty
//
// [Client.SafeDelete] deletes a queue on evidence, none of which depends on how the broker is configured. After the own
// bindings were removed,
//   - a classic queue says itself what it holds, when the API lists its totals;
//   - a quorum queue says over AMQP, by a passive declare, how many messages are ready and how many consumers it has, among
//     which RabbitMQ counts everybody who holds a message (3.10, 4.0 and 4.3). Without either it is empty, unless it may keep
//     messages that wait to be delivered again or find no target as dead letters: see [Client.hides].
//     A queue without a leader also counts 0, so it must answer a basic.get too;
//   - else a quorum queue has to have counted anew: see [Client.countedSince]. That takes 5 to 10 s at RabbitMQ's defaults, and
//     twice the broker's quorum_tick_interval where that is more.
//
// AMQP is asked at the configured endpoints, or else beside the management API, if the broker listens there: see
// amqpbeside.go. Where there is no evidence within a minute the queue is not deleted.
//
// # The race that remains
//
// RabbitMQ cannot delete a quorum queue on the condition that it is empty. A message is lost that arrives between the
// count and the deletion: through a binding that is not the resource's own, or through the default exchange, which can
// publish to every queue by its name. Over AMQP that is the time between two requests, some milliseconds; without it,
// the time since the queue's last count. That is also so for what arrives at a hold queue and expires after this run
// has deleted the queue that it would go home to. Classic queues are deleted with if-empty, which the broker checks
// itself; there the gap is open only for messages that are taken and not acknowledged. Stop publishers before a queue
// is deleted, and there is none. Whether other queues dead-letter to one that is deleted is looked at before that: a
// queue that somebody else makes since then is not seen, nor, in a vhost so large that its list takes longer than 250
// ms, one that was made up to 5 s before. After ten such checks in one run, a quicker list is reused for 1 s.
//
// From the removal of the own bindings on, what is published to their exchanges is not routed to the queue: until the
// queue is deleted and made again, or the bindings are restored. Without AMQP that is 5 to 10 s, and a queue that
// is made again is away for another second ([Client.DeclareQueue]).
package rmqadmin

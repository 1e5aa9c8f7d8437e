// Package rmqadmin is the provider's client for RabbitMQ's management API. Its reads never mistake a proxy's "not
// found" for the broker's, its writes are idempotent, and its deletions lose no message.
//
// It knows brokers, not Terraform: it has no schema, no state and no diagnostics, and it computes no name and no
// argument (that is package rmqtopology). Writes go through the library rabbit-hole, over an http.RoundTripper that
// adds the context, endpoint failover, retries and typed errors. Most reads are plain requests over the same transport:
// rabbit-hole's types round large integers in arguments, and lack columns, pages and some fields.
//
// Start reading at [Client] in client.go, then call.go (one request), retry.go, refusal.go (classifying error
// responses) and safedelete.go.
//
// # Requests
//
// Every try has a timeout, and every call ends with its context. After no response, a 429 or a 5xx, a request goes to
// the other endpoints. It is then retried after a backoff with jitter, or after Retry-After (up to 30 s). So is a
// declaration whose quorum queue found no leader in time. No other response is retried. All writes are idempotent, so
// it is safe to repeat a write whose response was lost. But [Client.DeclareQueue] then cannot tell whether it created
// the queue, and returns [Unknown].
//
// # Views
//
// [Client.View] is the read cache of a Terraform run or a command. It reads the first few objects of a kind
// individually, and then the vhost's list, once and without statistics. The client's own writes update it. It serves
// refreshes and plans; creates and deletes ask the broker directly. A list omits queues whose leader's node is down, so
// it does not prove that a queue is gone. An unlisted queue is therefore read individually.
//
// # Not found
//
// [ErrNotFound] means that the object is gone, so the caller may drop it from the state. It has two conditions. The
// body must be RabbitMQ's own error about an object. And this client must have read the vhost at the same endpoint in
// this run, because RabbitMQ sends the same error for a wrong path, and (since 4.x) for a vhost that is hidden from the
// user.
//
// # Empty
//
// [Client.SafeDelete] deletes a queue only with evidence that it is empty. It never relies on a fixed delay, because
// operators can change how often the broker refreshes its counts. It removes the bindings that the queue's Terraform
// resource manages (its own bindings), and then counts the messages:
//   - A classic queue reports its current counts when the API lists queue totals.
//   - A quorum queue reports its ready messages and its consumers to a passive declare. RabbitMQ counts every client
//     with an unacked message as a consumer (3.10, 4.0 and 4.3). If both counts are 0, the queue is empty, unless it
//     may hold delayed redeliveries or unroutable dead letters: see [Client.mayHideMessages]. A queue without a leader
//     also reports 0, so it must answer a basic.get too.
//   - Otherwise a quorum queue must report a new count: see [Client.watchCounts]. That takes 5 to 10 s at RabbitMQ's
//     defaults, and twice the broker's quorum_tick_interval if that is more.
//
// AMQP uses the configured endpoints, or else the management API's host, if the broker listens there: see
// amqpdiscovery.go. Without evidence within a minute, the queue is not deleted.
//
// # The race that remains
//
// RabbitMQ has no if-empty delete for quorum queues, so a message that arrives between the count and the deletion is
// lost. It can come through a binding that the resource does not own, or through the default exchange. With AMQP the
// gap is the few milliseconds between two requests; without AMQP it is the time since the queue's last count. A message
// that arrives at a hold queue, in which retries wait, is lost too, if it expires after this run has deleted its work
// queue. Classic queues are deleted with if-empty, which the broker checks itself, so only unacked messages are at
// risk. Stopping the publishers first closes the gap.
//
// The check for queues that dead-letter to the deleted queue comes before the count, and misses a queue that another
// client creates afterwards. If listing the vhost takes longer than 250 ms, it can also miss a queue that was created
// up to 5 s earlier. After ten such checks in one run, a quicker list is reused for 1 s.
//
// Once the resource's own bindings are removed, their exchanges route nothing to the queue until it is recreated or the
// bindings are restored. Without AMQP that takes 5 to 10 s. Recreating the queue adds another second
// ([Client.DeclareQueue]).
//
// # Deleting and recreating
//
// A topic's delete first waits until its statistics show no arrivals: see traffic.go. If the queue is not empty after
// that, its bindings are restored.
//
// No quorum queue is deleted while one of its members is away: see members.go. The edit is refused, or a step in the
// journal deletes the queue later. The client keeps to an endpoint in the majority.
//
// A queue is recreated at least a second after its deletion. Otherwise RabbitMQ 3.10 and 4.0 attach its consumers to
// the new queue and never deliver to them.
package rmqadmin

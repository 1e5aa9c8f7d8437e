// Package dedupe is middleware that skips a message which was already handled successfully. It works on every broker.
//
// The middleware, called the guard, claims (locks) the message's key in a [Store], calls the handler, and records a
// success before it acks. It releases the claim after any other outcome, so retries and replays of a failed message
// reach the handler.
//
//   - A duplicate of a success is acked without a call of the handler.
//   - A concurrent duplicate waits for the outcome of the first message.
//   - The claim is renewed until the handler returns. After a crash, it expires within Config.Lease.
//   - While the store is down, messages wait, none is acked, and the consumer's health is degraded.
//   - If a claim cannot be renewed in time, the handler's context is cancelled with [ErrClaimLost]. A failure of that
//     call does not count, and the message waits again.
//
// # Waiting
//
// A waiting message blocks its worker instead of being deferred, because a deferral may spend a retry on SQS and in
// a sequenced topic. It is deferred only if the handler's timeout ends the wait. A shutdown requeues it once the
// handlers are cancelled.
//
// # The window that remains
//
// The handler's work and the record are two writes. The handler runs again after a success in these cases:
//
//   - The process dies between the two, or the store stays down until the handler's context ends.
//   - The process stalls, or cannot reach the store, for longer than Config.Lease.
//   - The record is older than Config.Remember, or the store has lost it.
//
// To close the window, write the key in the same database transaction as the work.
//
// Two copies of a message that always fails are both retried and both dead-lettered.
package dedupe

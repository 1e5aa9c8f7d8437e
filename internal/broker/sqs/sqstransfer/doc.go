// Package sqstransfer scans, moves and purges the messages of a dead-letter or parked queue on Amazon SQS. It knows
// neither Terraform nor consumers. Start with [Open].
//
//	queue.go     the target, the safety checks, and the choice between a task and the receive loop
//	task.go      the message move task of SQS
//	move.go      the receive loop, and when it ends
//	send.go      sending copies, and deleting their originals
//	purge.go     deleting only after a scan has shown that nothing arrived
//	redriven.go  whether a message shows when it arrived
//	origin.go    how a copy records the queue that its message failed in
//	ids.go       how a copy records the ids that its message has had
//	held.go      the messages that stay in the source queue, which are invisible until the run ends
//	request.go   retries and message counts
//
// A message move task moves a whole dead-letter queue. It continues if this process dies, and it cannot filter
// messages.
//
// The receive loop calls ReceiveMessage in this process, and sends a copy of each message to the target. It can filter,
// limit, throttle or only scan. It deletes a message after SQS has accepted the copy, so an interruption loses nothing.
// The report counts the messages that may have been duplicated.
//
// Either way, a copy is a new message with a new id and a receive count of 0.
//
// If attributes are scarce, the ids share x-redeliver-fields with the origin or the error. A command records no id if
// the message has no ids yet and at most one free attribute, or if a patch needs the last attribute. If a message
// already has 10 attributes, its origin becomes a label on a data type, such as String.x-redeliver-failed-in.orders,
// which a replay removes.
//
// A purge takes two requests for ten messages, or four with a prompt. If the scan cannot reach every message, the purge
// first waits a minute for the count. Messages in flight stay. The purge misses arrivals only if the count still
// includes exactly as many deleted messages.
package sqstransfer

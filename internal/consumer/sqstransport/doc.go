// Package sqstransport is the Amazon SQS transport of the consumer engine. It decides
// nothing about messages and creates nothing.
//
//	broker.go     what outlives a session: the client, counters, recent failures
//	client.go     the SDK's client
//	bind.go       starting a subscription: permission checks, and the first receive
//	session.go    one subscription: receive, settle, stop, close
//	adopt.go      a session of messages that AWS Lambda received
//	poll.go       long polls, scaled to the capacity and the backlog
//	lease.go      extending visibility timeouts, and detecting lost leases
//	batch.go      deletes and changes of visibility, up to ten in a request
//	settle.go     sending those requests, and retrying failed entries
//	redrive.go    messages that the redrive policy has yet to move
//	publisher.go  sending failed messages to the dead-letter and the parked queue
//	message.go    converting messages and attributes to and from SQS
//	errors.go     what a refusal means, and what to do about it
//
// # Leases
//
// A lease is the time for which a received message stays invisible. A heartbeat extends it while the message is being
// handled or waits in this process, up to SQS's total of 12 hours. The local timer starts when the response arrives,
// later than SQS's timer, so a lease counts as lost shortly before SQS ends it. The receipt handle is then no longer
// used, and the handler's context is cancelled.
//
// # Requests
//
// The SDK does not retry: throttled requests are counted, and retried here with growing pauses, as long as the
// message's lease lasts. A batch's result is checked entry by entry.
//
// # FIFO queues
//
// Retries wait in the process, because releasing a message would cost each of its successors a receive.
package sqstransport

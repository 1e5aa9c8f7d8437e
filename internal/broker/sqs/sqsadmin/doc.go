// Package sqsadmin is the provider's client for the control plane of Amazon SQS. It has reads, writes that wait until
// they are visible, and deletions that lose no message.
//
// It knows the service, not Terraform: it has no schema, no state and no diagnostics, and it computes no name and no
// attribute (that is package sqstopology). It sends and receives no message.
//
// Start reading at [Client] in client.go, then queue.go (reads), write.go, delete.go, wait.go (waiting until a write is
// visible) and errors.go (error messages and advice).
//
// # Lazy initialisation
//
// [New] reads configuration: environment variables and the AWS SDK's shared files. No request is made, no credentials are
// looked for and no instance metadata is asked before the first call that needs the service.
//
// # Eventual consistency
//
// SQS answers a read from one of several servers, and documents up to 60 seconds until all of them know of a write. So
// a write counts as visible only when several reads in a row show it: a stale read can follow a current read. The
// deadline is the caller's context.
//
// # Empty queues
//
// SQS has no exact count of a queue's messages. [Client.Delete] considers a queue empty when the three approximate
// counts (visible, in flight, delayed) are all zero in several reads some seconds apart. AWS documents that the counts
// are consistent about a minute after the last message was sent: a message that was sent within that minute may not be
// counted, so stop all senders first.
package sqsadmin

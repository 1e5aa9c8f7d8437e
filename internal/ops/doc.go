// Package ops defines the operations on a topic of any broker: compare it with its manifest, read its status, and peek
// at, move and purge its failed messages. The command and the web page are built on it.
//
//	topic.go    the interface that each broker implements, with its options and results
//	status.go   the state of a topic's queues, and the problems that need attention
//	urgency.go  the order of topics, worst first
//	discover.go the topics of a vhost or region, and their lookup by queue or topic name
//	origin.go   operations on a discovered queue: a replay returns each message to the topic that it failed in
//	message.go  a message that failed, and its JSON
//	retries.go  waiting retries, as one more source of messages
//	replicas.go the consumers that report and run them
//	filter.go   message filters
//	patch.go    the edit of a replayed body
//	audit.go    the result of an audit, which needs no topic
//	view.go     the JSON of the other results
//	text.go     formatting of counts, roles and policies
//
// Start with [Topic]. One package for each broker implements it, and ops/opsbrokers opens the broker that a manifest
// names. Results describe the differences between brokers, so code that prints them never checks which broker it is on.
//
// This package must not depend on the command line, a server or a broker client. The guards against message loss are in
// the lower packages that move messages.
package ops

// Package ops is what an operator does with a topic, whatever its broker: compare it with its manifest, see how it is, and
// peek at, move and purge the messages that failed. The command and the web page are built on it.
//
//	topic.go    the interface that each broker implements, with its options and results
//	status.go   the state of a topic's queues, and what in it needs a human
//	urgency.go  the order of topics, worst first
//	discover.go the topics of a vhost or region, and what a name selects among them
//	origin.go   operations on a discovered queue: a replay returns each message to its origin
//	message.go  a message that failed, and its JSON
//	filter.go   which messages are wanted
//	patch.go    the edit of a replayed body
//	audit.go    the result of an audit, which needs no topic
//	view.go     the JSON of the other results
//	text.go     numbers in words
//
// Start with [Topic]. A package for each broker implements it, and ops/brokers opens the one that a manifest names.
// Results say what differs from broker to broker, so that nobody who prints them asks which broker it was.
//
// It must not know the command line, a server or the client of a broker. What keeps messages from being lost is below it,
// in the packages that move them.
package ops

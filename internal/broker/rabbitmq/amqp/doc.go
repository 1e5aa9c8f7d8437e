// Package amqp is this module's shared AMQP 0-9-1 layer over amqp091-go. Its users include rmqtransport, rmqtransfer,
// migration and rmqops.
//
//	dial.go          connections: nodes, credentials that stay out of errors
//	credentials.go   passwords, and tokens that expire
//	handshake.go     telling a refused login from a dropped connection
//	share.go         sharing a connection, such as between publishers
//	failover.go      leaving a node that does not serve
//	tls.go           TLS as the configuration or the URL says
//	wire.go          the socket: deliveries are decoded here instead of by amqp091-go
//	edit.go          the two kinds of outgoing frames that are changed
//	decode.go        a message's properties and headers
//	subscription.go  the deliveries to one consumer, until it is cancelled
//	batch.go         frames are buffered during a socket write, so a frame that amqp091-go has written may not have been
//	                 sent yet; only a confirm proves that it arrived
//	errors.go        the results of a publish, and the text of the broker's replies
//	publisher.go     the pipelined, confirming publisher: its connection, its timeouts
//	probe.go         whether the user may publish to an exchange
//	lane.go          the messages in flight to one exchange or queue, their writer, and the channels that they use
//	link.go          a channel in confirm mode: confirms, returns, closing
//	size.go          how large a message's header frame is
//	headers.go       a copy of a message, and which headers it keeps
//	queue.go         whether a queue exists, why its consumer was cancelled, and whether its acks were processed
//
// It decides nothing about messages, declares nothing on a broker, and knows
// neither consumers nor Terraform.
package amqp

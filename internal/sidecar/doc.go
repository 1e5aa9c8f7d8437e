// Package sidecar runs a consumer that posts each message to an application over HTTP. It is "redeliver consume".
//
//	group.go        the topics of one process
//	sidecar.go      the life of the consumer: open, pause while the application is down, close, reopen
//	handler.go      one attempt, and which failures count
//	application.go  the application's address, and its readiness
//	client.go       which connection carries a request
//	echo.go         which answers belong to their requests
//	queue.go        how long a request has waited in the server, and its timeout
//	limit.go        how many requests the server gets at once
//	dial.go         opening a connection, also if the listen backlog is full
//	request.go      a message as a request
//	body.go         its type and encoding
//	static.go       the headers of every request
//	response.go     a response as an outcome
//	metrics.go      probes and Prometheus metrics
//
// It knows no broker: package brokers opens the consumers.
package sidecar

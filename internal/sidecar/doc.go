// Package sidecar runs a consumer that posts each message to an application over HTTP. It is "redeliver consume".
//
//	sidecar.go      the life of the consumer: open, pause while the application is down, close, reopen
//	handler.go      one attempt, and which failures count
//	application.go  the application's address, and its readiness
//	client.go       which connection carries a request
//	echo.go         which answers belong to their requests
//	connection.go   one HTTP/1.1 connection
//	dial.go         opening one, also if the listen backlog is full
//	request.go      a message as a request
//	response.go     a response as an outcome
//	metrics.go      probes and Prometheus metrics
//
// It knows no broker: package brokers opens the consumers.
package sidecar

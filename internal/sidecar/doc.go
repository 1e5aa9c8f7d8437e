// Package sidecar runs a consumer that posts each message to an application over HTTP. It is "redeliver consume".
//
//	group.go        the topics of one process
//	sidecar.go      the life of the consumer: open, pause while the application is down, close, reopen
//	handler.go      one attempt, and which failures count
//	application.go  the application's address, and its readiness
//	client.go       the pool of connections
//	echo.go         matching a response to its request by an echoed id
//	queue.go        how long a request has waited in the server, and its timeout
//	limit.go        how many requests the server gets at once
//	dial.go         opening a connection, also if the listen backlog is full
//	request.go      turning a message into a request
//	body.go         the body's type and encoding
//	credentials.go  the headers of every request, and the rotation of their secrets
//	response.go     turning a response into an outcome
//	error_text.go   the error in the body of a response
//	retries.go      the waiting retries of the consumers
//	metrics.go      probes and Prometheus metrics
//
// It knows no broker: package sidecarbrokers opens the consumers.
//
// A request's clock restarts when an earlier one ends, so time in the server's queue does not count towards the
// timeout. After two unanswered requests, it counts until the application answers.
//
// The application and the sidecar may get a new secret at different times. If the application answers 401 to secrets
// that have worked, the sidecar repeats the request for up to two minutes without using up an attempt. It does the same
// for a 401 or 403 in the two minutes after a file has changed. Once other requests succeed, a 401 or 403 uses an
// attempt. It also uses an attempt if the answer has a Redeliver-Outcome header. Health is degraded while messages
// wait.
package sidecar

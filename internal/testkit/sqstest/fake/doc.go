// Package fake is a small test double of Amazon SQS. It covers failures, and rules that no emulator obeys: the 12-hour
// limit on invisibility, the in-flight limit, partly failed batches, throttling, lost responses, expired receipt
// handles, and receives that are repeated with an attempt id.
//
// It speaks the AWS JSON 1.0 protocol, so that the real client of the AWS SDK talks to it: in this process ([Service.Config],
// without a network), or over HTTP (a [Service] is an http.Handler).
//
// It uses the clock of package time. To advance the clock, run the test in a testing/synctest bubble, in which time
// jumps ahead once every goroutine is blocked, so 12 hours pass instantly. Such a test must use the in-process client,
// because synctest does not count network I/O as blocked.
//
//	synctest.Test(t, func(t *testing.T) {
//		service := fake.New()
//		queue := service.CreateQueue(t, "orders", nil)
//		client := service.Client()
//		...
//	})
//
// recorded_test.go checks the double against AWS responses that the LocalStack project recorded, and service_test.go
// against the documentation. The double has never been compared with live AWS. It does not validate policies.
//
//	service.go   the protocol, and one function for each action
//	script.go    injected failures and request counts
//	errors.go    the service's errors
//	queue.go     queues and their messages
//	receive.go   receiving: visibility, redrive, the order of groups, long polls
//	settle.go    deleting and changing visibility
//	send.go      sending
//	move.go      message-move tasks
//	validate.go  message validation
//	attributes.go  the attributes of a queue
//	list.go      lists of queues, and tags
//	abandoned.go long polls whose client has gone
package fake

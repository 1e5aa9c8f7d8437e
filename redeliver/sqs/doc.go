// Package sqs opens consumers and publishers on Amazon SQS.
//
//	manifest, err := redeliver.LoadManifest("orders.manifest.json") // the topic resource's manifest attribute
//	...
//	consumer, err := sqs.Open(ctx, sqs.Config{
//		Manifest: manifest,
//		Handler:  redeliver.JSON(handleOrder),
//	})
//	...
//	return consumer.Run(ctx) // until ctx is done
//
// See the package example for a complete program, and package redeliver for handlers, outcomes and configuration.
// Credentials come from the AWS SDK's default chain unless Config says otherwise.
//
// [HandleDead] opens a consumer of the topic's dead-letter queue, and [Replay] moves messages from there back to the
// work queue. [OpenPublisher] publishes new messages to the topic. Package redeliver/sqslambda runs a handler on AWS
// Lambda.
//
// # Permissions
//
// A consumer needs sqs:ReceiveMessage, sqs:DeleteMessage and sqs:ChangeMessageVisibility on the work queue. If the
// manifest says dead_letter_via = "send" or park = "publish", it also needs sqs:SendMessage on the dead-letter or
// parked queue. [Open] checks these, and its error names the missing action. If only sqs:SendMessage is missing, it
// logs that error and starts, and SQS moves failed messages. The provider function build_iam_policy returns what a
// manifest needs.
//
// # Retries and requests
//
// A retried or deferred message stays invisible in its queue for the policy's delay, in whole seconds. It counts as in
// flight, and a standard queue allows 120,000 messages in flight; Stats has this consumer's share. On a FIFO queue the
// message waits in this process instead; see below. So does a deferral of up to a minute, which then spends no retry.
// That ends an hour after the receive, or when half of the capacity for waiting messages is used.
//
// SQS counts every receive, including those after a release, a crash or a shutdown, and that count is the retry count.
// With dead_letter_via = "redrive", SQS moves a message after max_retries + 1 receives. A message that fails
// permanently before that, such as a rejected one, is released repeatedly until SQS moves it. This process does not
// handle it again, but another one may.
//
// The consumer extends the visibility timeout of its messages, up to 12 hours in total. If that keeps failing, the
// handler's context is cancelled with redeliver.ErrLeaseLost as its cause, and its outcome is dropped.
//
// Deletes and visibility changes are batched for up to 100 ms, so 10 messages need one request to receive and one to
// delete. If the process is killed in that time, the messages are redelivered. An idle consumer makes 12 requests a
// minute by default: a poll waits for a quarter of [redeliver.Config].DrainTimeout, at least 1 second and at most 20.
//
// SQS can go on serving a cancelled long poll, so a shutdown lets polls end.
//
// # FIFO queues
//
// Each message group is handled one message at a time, and groups are handled concurrently. A retried message waits in
// this process, and its group waits with it. Releasing it would also release the messages behind it, and use up one
// receive of each.
package sqs

// Package sqslambda runs a redeliver handler as an AWS Lambda function that consumes a topic on Amazon SQS. It has run
// only against emulators, never on AWS.
//
//	function, err := sqslambda.Open(ctx, sqslambda.Config{Manifest: manifest, Handler: redeliver.JSON(handleOrder)})
//	...
//	lambda.Start(function.Handle)
//
// Outcomes, retry delays and dead letters are those of package redeliver/sqs. The function's role needs what
// build_iam_policy returns for the role lambda.
//
// # Failed records
//
// The function deletes each finished record itself. If any record must stay in the queue, the invocation fails with
// [ErrUnfinished]. That is safe with any event source mapping. If the mapping has the response type
// ReportBatchItemFailures, set that field of [Config] for partial batch responses.
//
// # The deadline
//
// The last quarter of an invocation, at most three seconds, is reserved for settling: deleting, delaying or
// dead-lettering the records. Handlers are cancelled before that, with a *redeliver.TimeoutError as the cause. A
// handler that had at least half of the time gets Consumer.TimeoutOutcome; any other record is released. If a handler
// ignores its context, the batch is settled and the invocation then times out, so that Lambda ends the process.
//
// # FIFO queues
//
// Each message group is handled in order, and stops at a record that has to come back. SQS counts a receive of every
// record behind it, which leaves those records fewer retries. To avoid that, a failed record is retried within the
// invocation if its group has later records in the batch, and its delay is at most half of the time left. SQS does not
// count that attempt, so the record may be retried more than max_retries times. A batch size of 1 avoids both the lost
// retries and the extra retries.
package sqslambda

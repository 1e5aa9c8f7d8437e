package sqstransfer

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

const (
	// taskPollInterval is how often the state of a task (an SQS message move task) is read.
	taskPollInterval = time.Second
	// taskListTimeout is how long SQS may take to list a new task.
	taskListTimeout = 10 * time.Second
	// taskCancelTimeout is how long a run (one replay) waits for the end of a task that it has cancelled.
	taskCancelTimeout = 30 * time.Second
	// taskReleaseTimeout is how long a run waits for messages that a task received and did not move.
	taskReleaseTimeout = time.Minute
)

// The states of a task.
const (
	taskRunning    = "RUNNING"
	taskCompleted  = "COMPLETED"
	taskCancelling = "CANCELLING"
	taskCancelled  = "CANCELLED"
)

type task = types.ListMessageMoveTasksResultEntry

// errTaskFailed says that a task met a message that it could not move.
var errTaskFailed = errors.New("SQS stopped the message move task")

var errTaskCancelled = errors.New("another client cancelled the message move task; replay again to resume")

// errNoTasks says that the caller may not use tasks, or that the server does not support them.
var errNoTasks = errors.New("message move tasks are not available")

// isTaskAPIUnavailable reports whether a request for tasks is denied or unsupported. Emulators agree on no code for
// that, and some answer with a bare 500.
func isTaskAPIUnavailable(err error) bool {
	answer, ok := errors.AsType[*smithyhttp.ResponseError](err)
	if !ok || sqsapi.Throttled(err) {
		return false
	}
	status := answer.HTTPStatusCode()
	return status/100 == 4 || status == http.StatusNotImplemented ||
		status == http.StatusInternalServerError && sqsapi.Unanswered(err)
}

// canUseTask reports whether the run is a replay of the whole dead-letter queue at full speed. Other runs use the
// receive loop, which receives and resends each message in this process. A rate-limited run cannot use a task, because
// a task may also move the messages that arrive while it runs. Nor can a topic whose consumers may use the shove
// library, because a task would not reset shove's retry count attribute.
func (o options) canUseTask(ctx context.Context) bool {
	isFullReplay := o.to.Replay && o.to.Queue == "" && o.Limit == 0 && o.Rate == 0 && o.Filter == nil && !o.DryRun &&
		o.Patch == nil && o.Observer == nil
	isRedriveTarget := o.manifest.Final == topology.FinalBroker && o.manifest.DeadLetter != nil &&
		o.manifest.DeadLetter.Name == o.source.Name
	return isFullReplay && isRedriveTarget && !sqstopology.MayUseShove(o.manifest) && (o.Own == nil || o.isOnlySource(ctx))
}

// isOnlySource reports whether SQS lists the work queue (o.target) as the only queue that redrives to the dead-letter
// queue (o.source).
func (o options) isOnlySource(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, sqsapi.Timeout)
	defer cancel()
	in := &sqs.ListDeadLetterSourceQueuesInput{QueueUrl: &o.source.URL}
	out, err := o.client.ListDeadLetterSourceQueues(ctx, in, sqsapi.WithoutRetries)
	return err == nil && len(out.QueueUrls) == 1 && out.NextToken == nil &&
		strings.HasSuffix(out.QueueUrls[0], "/"+o.target.Name)
}

// replayByTask runs a task. The receive loop then moves the messages that the task left, such as messages that were not
// redriven.
func replayByTask(ctx context.Context, o options) (transfer.Report, error) {
	r := o.newReport()
	err := o.runTask(ctx, &r)
	if errors.Is(err, errNoTasks) {
		return move(ctx, o)
	}
	if extra := r.Moved - r.Found; extra > 0 && o.startDepth.isKnown {
		r.Warnings = append(r.Warnings, fmt.Sprintf("the message move task moved %s more than SQS counted at the "+
			"start: a task may also move messages that arrive while it runs.", plural.Messages(extra)))
	}
	r.Found = max(r.Found, r.Moved)
	if o.startDepth.isKnown {
		r.Left = r.Found - r.Moved
	}
	failed := errors.Is(err, errTaskFailed)
	if err != nil && !failed {
		return r, err
	}
	counts, err := o.depth(ctx)
	for start := time.Now(); counts.inFlight > o.startDepth.inFlight && time.Since(start) < taskReleaseTimeout; {
		// If ctx ends during the pause, the next read returns the error.
		_ = sleep.For(ctx, taskPollInterval)
		counts, err = o.depth(ctx)
	}
	if err != nil {
		return r, withCause(ctx, err)
	}
	// Messages that the task still hides count too, so that they are moved or reported as missed.
	remaining := counts.waiting() + max(0, counts.inFlight-o.startDepth.inFlight)
	// Let the receive loop expect only the rest of the initial messages. Any more have arrived since the start.
	o.startDepth.ready, o.startDepth.delayed = min(remaining, r.Found-r.Moved), 0
	if !failed && remaining == 0 {
		r.Found, r.Left = r.Moved, min(r.Left, 0)
		return r, nil
	}
	addTaskCounts := func(loopReport transfer.Report) transfer.Report {
		loopReport.Found, loopReport.Moved = loopReport.Found+r.Moved, loopReport.Moved+r.Moved
		loopReport.Warnings = append(loopReport.Warnings, r.Warnings...)
		return loopReport
	}
	if progress := o.Progress; progress != nil {
		o.Progress = func(loopReport transfer.Report) { progress(addTaskCounts(loopReport)) }
	}
	loopReport, err := move(ctx, o)
	return addTaskCounts(loopReport), err
}

// runTask starts a task and waits for its end. If the selection is limited to the topic's own messages (Own), each
// message goes to the queue that it failed in. Otherwise all messages go to the target. If ctx ends, the task is
// cancelled.
func (o options) runTask(ctx context.Context, r *transfer.Report) error {
	in := &sqs.StartMessageMoveTaskInput{SourceArn: &o.source.ARN}
	if o.Own == nil {
		in.DestinationArn = &o.target.ARN
	}
	earlierTasks, err := o.tasks(ctx)
	if err := context.Cause(ctx); err != nil {
		return err
	}
	if isTaskAPIUnavailable(err) {
		return errNoTasks
	} else if err != nil {
		return requestError("listing the message move tasks of", o.source, sqstopology.ActionListMoves, err)
	}
	newest, _ := findTask(earlierTasks, nil, 0)
	previousStart := newest.StartedTimestamp
	// The request is not cancelled with ctx, because its answer has the handle that cancels the task.
	requestCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), sqsapi.Timeout)
	out, err := o.client.StartMessageMoveTask(requestCtx, in, sqsapi.WithoutRetries)
	cancel()
	if err != nil {
		denied, _ := sqsapi.Denied(err)
		err = requestError("starting a message move task from", o.source, sqstopology.ActionStartMove, err)
		otherTask := o.newestTask(ctx)
		if status := aws.ToString(otherTask.Status); status == taskRunning || status == taskCancelling {
			err = fmt.Errorf("%w; a queue can have only one active task, and that one has moved %d of about %d "+
				"messages: wait for it to finish and replay again, or cancel it first (CancelMessageMoveTask)",
				err, otherTask.ApproximateNumberOfMessagesMoved, aws.ToInt64(otherTask.ApproximateNumberOfMessagesToMove))
		} else if denied {
			return errNoTasks
		}
		return err
	}
	err = o.awaitTask(ctx, r, out.TaskHandle, previousStart)
	if ctx.Err() != nil {
		return errors.Join(context.Cause(ctx), o.cancelTask(ctx, r, out.TaskHandle, previousStart))
	}
	return err
}

// awaitTask reports a task's progress until it ends.
func (o options) awaitTask(ctx context.Context, r *transfer.Report, handle *string, previousStart int64) error {
	for start := time.Now(); sleep.For(ctx, taskPollInterval) == nil; {
		tasks, err := o.tasks(ctx)
		if sqsapi.IsPermanent(err) {
			return requestError("checking the running message move task of", o.source, sqstopology.ActionListMoves, err)
		}
		t, found := findTask(tasks, handle, previousStart)
		if err != nil || !found && time.Since(start) < taskListTimeout {
			continue
		}
		if !found {
			return fmt.Errorf("the message move task of queue %q was started, but SQS does not list it: "+
				"check the queue's message count", o.source.Name)
		}
		r.Found = max(r.Found, int(aws.ToInt64(t.ApproximateNumberOfMessagesToMove)))
		r.Moved = max(r.Moved, int(t.ApproximateNumberOfMessagesMoved))
		o.ReportProgress(*r)
		switch status := aws.ToString(t.Status); status {
		case taskRunning, taskCancelling:
		case taskCompleted:
			return nil
		case taskCancelled:
			return errTaskCancelled
		default:
			return errTaskFailed
		}
	}
	return ctx.Err()
}

func (o options) tasks(ctx context.Context) ([]task, error) {
	ctx, cancel := context.WithTimeout(ctx, sqsapi.Timeout)
	defer cancel()
	out, err := o.client.ListMessageMoveTasks(ctx, &sqs.ListMessageMoveTasksInput{SourceArn: &o.source.ARN},
		sqsapi.WithoutRetries)
	if err != nil {
		return nil, err
	}
	return out.Results, nil
}

// newestTask is empty if the source has had no task, or the list cannot be read.
func (o options) newestTask(ctx context.Context) task {
	tasks, _ := o.tasks(ctx)
	newest, _ := findTask(tasks, nil, 0)
	return newest
}

// findTask finds the task with a handle. SQS lists no handle for a finished task, so the fallback is the newest task
// that started later than the timestamp previousStart.
func findTask(tasks []task, handle *string, previousStart int64) (found task, ok bool) {
	for _, t := range tasks {
		if t.TaskHandle != nil && *t.TaskHandle == aws.ToString(handle) {
			return t, true
		}
		if t.StartedTimestamp > max(previousStart, found.StartedTimestamp) {
			found, ok = t, true
		}
	}
	return found, ok
}

// cancelTask cancels a task and waits for its end, because it moves messages for some more seconds.
func (o options) cancelTask(ctx context.Context, r *transfer.Report, handle *string, previousStart int64) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), taskCancelTimeout)
	defer cancel()
	out, err := o.client.CancelMessageMoveTask(ctx, &sqs.CancelMessageMoveTaskInput{TaskHandle: handle},
		sqsapi.WithoutRetries)
	if err != nil {
		// The cancel also fails if the task has just ended, so report the error only if it may still be running.
		tasks, _ := o.tasks(ctx)
		if t, found := findTask(tasks, handle, previousStart); !found || aws.ToString(t.Status) == taskRunning {
			return fmt.Errorf("cancelling the message move task of queue %q, which may still be running: %w",
				o.source.Name, sqsapi.ServiceError(err))
		}
	} else {
		r.Moved = max(r.Moved, int(out.ApproximateNumberOfMessagesMoved))
	}
	err = o.awaitTask(ctx, r, handle, previousStart)
	if err == nil || errors.Is(err, errTaskCancelled) || errors.Is(err, errTaskFailed) {
		return nil
	}
	return fmt.Errorf("the message move task of queue %q is cancelled, but SQS has not reported its end, so it may "+
		"move more messages: check the queue's message count", o.source.Name)
}

package sqstransfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"golang.org/x/time/rate"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

const (
	// pollWait is how long a receive (a ReceiveMessage request) waits, in seconds.
	pollWait = 2
	// A receive can be empty although the queue is not. After minEmptyPolls in a row, a run (one scan, move or purge)
	// ends if the queue's message count shows that no message was missed. After maxEmptyPolls it ends anyway: that many
	// receives take longer than the minute by which the count can lag.
	minEmptyPolls = 2
	maxEmptyPolls = 35
	// maxLatePolls is how many receives in a row may return only late arrivals, which are messages sent after the run
	// began.
	maxLatePolls = 100
)

// run holds the state of one scan, move or purge that uses the receive loop.
type run struct {
	options
	transfer.Report
	// held has the received messages that stay in the source queue. They are kept invisible until the run ends.
	held heldMessages
	// seenIDs has the ids of the messages that were counted or arrived late.
	seenIDs      map[string]bool
	lateArrivals int
	// pendingDeletes has the ids of the held messages that a purge deletes after its scan.
	pendingDeletes []string
	// needsCount says that a purge has selected a message of which only the queue's count can show that it is not late.
	needsCount bool
	// blockedGroups has the FIFO groups in which a message could not be moved.
	blockedGroups map[string]bool
	copier        Copier
	ids           idObserver
	lastProgress  time.Time
	limiter       *rate.Limiter
	nextReceive   time.Time // when the rate allows the next receive
}

// move receives the messages, and copies, deletes or only counts the selected ones. It releases the others at the end.
func move(ctx context.Context, o options) (transfer.Report, error) {
	r := &run{
		options: o, Report: o.newReport(), held: heldMessages{queue: o.queue}, seenIDs: map[string]bool{},
		blockedGroups: map[string]bool{},
		copier: Copier{
			Manifest: o.manifest, To: o.to, Queue: o.target.Name, MaxSize: o.maxSize, Origin: o.impliedOrigin(),
		},
		limiter: rate.NewLimiter(rate.Limit(o.Rate), sqsapi.BatchMax),
	}
	if r.Report.Observer != nil {
		r.ids = idObserver{next: r.Report.Observer, pending: map[string][]string{}}
		r.Report.Observer = r.ids.observe
	}

	// Empty the token bucket, so that a run does not begin with a burst.
	r.limiter.AllowN(time.Now(), sqsapi.BatchMax)
	err := withCause(ctx, r.runRounds(ctx))
	if releaseErr := r.held.release(context.WithoutCancel(ctx)); releaseErr != nil {
		err = errors.Join(err, releaseErr)
	}
	r.finish()
	r.ReportProgress(r.Report)
	return r.Report, err
}

// loop runs until the limit is reached or the queue has no more messages for this run.
func (r *run) loop(ctx context.Context) error {
	for emptyPolls, latePolls := 0, 0; !r.ReachedLimit(&r.Report, 0); {
		if err := r.waitForRate(ctx); err != nil {
			return err
		}
		messages, err := r.receive(ctx)
		if sqsapi.OverLimit(err) {
			return r.endAtQuota(ctx)
		}
		if err != nil {
			return err
		}
		scannedBefore, lateBefore := r.Scanned(), r.lateArrivals
		if err := r.process(ctx, messages); err != nil {
			return err
		}
		switch {
		case r.Scanned() > scannedBefore:
			emptyPolls, latePolls = 0, 0
		case r.lateArrivals > lateBefore && r.Scanned() < r.Found:
			// Only late messages were received. Keep polling, because older messages may be behind them.
			latePolls++
			if latePolls == maxLatePolls {
				return fmt.Errorf("queue %q keeps returning messages that arrived after the run started, so "+
					"older ones may have been missed: try again", r.source.Name)
			}
		default:
			emptyPolls++
		}
		r.Found = max(r.Found, r.Scanned())
		if emptyPolls >= minEmptyPolls {
			if done, err := r.shouldEnd(ctx, emptyPolls == maxEmptyPolls, false); done || err != nil {
				return err
			}
		}
		r.reportProgress()
	}
	return nil
}

// reportProgress reports the progress a few times a second.
func (r *run) reportProgress() {
	if time.Since(r.lastProgress) >= transfer.ProgressInterval {
		r.lastProgress = time.Now()
		r.ReportProgress(r.Report)
	}
}

// shouldEnd decides by the queue's count whether a run ends after empty receives. If so, it sets Found, Missed and
// Advice. isLastPoll ends the run in any case, and overLimit says that SQS refused a receive at the in-flight quota.
func (r *run) shouldEnd(ctx context.Context, isLastPoll, overLimit bool) (bool, error) {
	counts, err := r.depth(ctx)
	if err != nil {
		return true, err
	}
	if mustWait, err := r.checkCount(counts, isLastPoll); mustWait || err != nil {
		return !mustWait, err
	}
	heldCount := len(r.held.handles)
	// obstacle says why the remaining messages cannot be received. It lasts for the whole run, so polling stops.
	var obstacle string
	switch {
	case overLimit, max(counts.inFlight, heldCount) >= sqstopology.MaxInFlight:
		obstacle = adviceQuota
	case IsFIFO(r.source) && heldCount > 0 && r.DryRun:
		obstacle = adviceFIFOScan
	case IsFIFO(r.source) && heldCount > 0:
		obstacle = adviceFIFOBlocked
	}
	if !counts.isKnown {
		if obstacle != "" {
			return true, fmt.Errorf("queue %q may have messages that were not scanned: %s; to count them, grant %s on %s",
				r.source.Name, obstacle, sqstopology.ActionGetAttributes, r.source.ARN)
		}
		return isLastPoll, nil
	}
	// If nothing arrived late, all waiting messages were there at the start, so correct an initial count that lagged.
	if r.lateArrivals == 0 {
		r.Found = max(r.Found, counts.waiting())
	}
	takenByOthers := max(0, counts.inFlight-heldCount-r.startDepth.inFlight)
	missed := min(r.Found-r.Scanned(), counts.waiting()+takenByOthers)
	if missed > 0 && missed <= counts.delayed {
		obstacle = adviceDelayed
	}
	// Keep polling while messages that were in flight at the start may reappear. An earlier scan may have released them
	// already, although SQS still counts them as in flight.
	mayReturn := !r.DryRun && r.unacked() > 0 && counts.inFlight > heldCount
	if (missed > 0 || mayReturn) && obstacle == "" && !isLastPoll {
		return false, nil
	}
	r.Found, r.Missed = r.Scanned()+missed, missed
	if missed > 0 {
		r.IsBlocked = obstacle == adviceFIFOScan || obstacle == adviceFIFOBlocked
		r.Advice = fmt.Sprintf("about %s could not be scanned: %s", plural.Messages(missed), cmp.Or(obstacle, adviceEmpty))
	}
	return true, nil
}

// These texts tell the user why a run missed messages, and how to reach them.
const (
	adviceQuota = "SQS allows 120,000 messages in flight, and the messages that stay count until the run ends; " +
		"the rest is out of reach until the queue is shorter"
	adviceFIFOScan = "in a FIFO queue, a scan reaches at most the first 10 messages of a group; the rest is " +
		"out of reach until they have left the queue"
	adviceFIFOBlocked = "in a FIFO queue, a message that stays blocks the rest of its group until it has left the queue"
	adviceDelayed     = "SQS does not deliver a delayed message; try again after the queue's delay"
	adviceEmpty       = "SQS counts them, but did not deliver them for a minute, and another client may have them; " +
		"try again"
)

// finish computes Left, the number of messages that remain in the source, because the queue's own count lags. It also
// adds the side effects to the report.
func (r *run) finish() {
	r.Found = max(r.Found, r.Scanned())
	removed, requeued := r.Moved, r.Skipped
	if r.DryRun {
		removed, requeued = 0, r.Scanned()
	}
	inFlight := r.unacked()
	if r.startDepth.isKnown {
		r.Left, r.Unacked = r.Found-removed+r.lateArrivals, new(int64(inFlight))
	}
	// Warn only in a scan or a purge. The report of a move already shows the messages in flight.
	if inFlight > 0 && !r.to.IsSet() {
		r.warn(fmt.Sprintf("about %s in flight could not be scanned.", plural.Messages(inFlight)))
	}
	if requeued == 0 {
		return
	}
	r.warn("SQS counts a scan as a receive: the receive count of each message that stays increased by one.")
	if IsFIFO(r.source) {
		r.warn("a scan blocks each message group for other consumers while it runs, and reads at most the first 10 " +
			"messages of a group.")
	} else {
		r.warn("a standard queue is unordered: another scan may show different messages, or a different order.")
	}
}

// unacked counts the messages that other clients had in flight at the start. It subtracts messages found beyond the
// first count, which must have become visible again.
func (r *run) unacked() int {
	return max(0, r.startDepth.inFlight-max(0, r.Found-r.startDepth.waiting()))
}

func (r *run) warn(sentence string) {
	if !slices.Contains(r.Warnings, sentence) {
		r.Warnings = append(r.Warnings, sentence)
	}
}

// waitForRate waits for the rate limit, and renews the leases (visibility timeouts) of the held messages meanwhile. It
// comes before a receive, so that no lease ends between a receive and its send.
func (r *run) waitForRate(ctx context.Context) error {
	for {
		if err := r.held.renew(ctx); err != nil || !time.Now().Before(r.nextReceive) {
			return err
		}
		if err := sleep.For(ctx, min(time.Until(r.nextReceive), leaseDuration/4)); err != nil {
			return err
		}
	}
}

// batchSize is how many messages the next receive asks for.
func (r *run) batchSize() int {
	n := sqsapi.BatchMax
	if r.Rate > 0 && !r.DryRun {
		n = int(min(float64(n), max(1, r.Rate)))
	}
	// Ask for no more than the limit allows, except with a filter on a FIFO queue. A skipped message blocks its group
	// for later receives, so the first receive must return as many messages as possible.
	if r.Limit > 0 && (r.Filter == nil || !IsFIFO(r.source)) {
		n = min(n, r.Limit-r.Moved-r.Doubtful)
	}
	return n
}

func (r *run) receive(ctx context.Context) (messages []types.Message, err error) {
	in := &sqs.ReceiveMessageInput{
		QueueUrl: &r.source.URL, WaitTimeSeconds: pollWait, VisibilityTimeout: sqsapi.Seconds(leaseDuration),
		MaxNumberOfMessages:         int32(r.batchSize()), //nolint:gosec // at most 10
		MessageAttributeNames:       []string{"All"},
		MessageSystemAttributeNames: []types.MessageSystemAttributeName{types.MessageSystemAttributeNameAll},
	}
	err = retry(ctx, func(ctx context.Context) error {
		out, err := r.client.ReceiveMessage(ctx, in, sqsapi.WithoutRetries)
		if err == nil {
			messages = out.Messages
		}
		return err
	})
	if err != nil {
		return nil, requestError("receiving from", r.source, sqstopology.ActionReceive, err)
	}
	return messages, nil
}

var errNoGroup = errors.New("it has no message group, which a FIFO queue requires: move it to a standard queue")

// process moves the selected messages of a receive, and keeps the other messages invisible.
func (r *run) process(ctx context.Context, messages []types.Message) error {
	var batch []types.Message
	for i, m := range messages {
		if r.ReachedLimit(&r.Report, 0) || !r.selects(&m) {
			r.held.add(m)
			continue
		}
		var copyErr error
		// Fail a message without a group here, because a FIFO target would refuse the whole batch with it.
		if IsFIFO(r.target) && groupOf(&m) == "" {
			copyErr = errNoGroup
		} else if r.to.IsSet() {
			copyErr = r.rewrite(&m)
		}
		if copyErr == nil {
			batch = append(batch, m)
		}
		if copyErr == nil && !r.ReachedLimit(&r.Report, len(batch)) {
			continue
		}
		// Send the batch so far. If it reaches the limit, its failures decide whether more messages are needed. If m
		// cannot be copied, the earlier messages must be sent before m's failure blocks its FIFO group.
		err := r.moveAll(ctx, batch)
		batch = nil
		if copyErr != nil {
			r.fail(m, copyErr, false)
		}
		if err != nil {
			r.held.add(messages[i+1:]...)
			return err
		}
	}
	return r.moveAll(ctx, batch)
}

// rewrite replaces a message with the copy to send to the target, with the patch applied and the attributes updated.
func (r *run) rewrite(m *types.Message) error {
	copyToSend, err := r.ApplyPatch(m)
	if err != nil {
		return err
	}
	note, err := r.copier.Rewrite(copyToSend)
	switch {
	case err != nil:
		return err
	case len(copyToSend.MessageAttributes) > sqsapi.AttributesMax && copyToSend != m:
		return errors.New("the copy has no free attribute to record the edit: export, edit and import the message")
	case Size(copyToSend) > r.maxSize && copyToSend != m:
		return fmt.Errorf("the edited copy exceeds the target's limit of %d bytes: use a smaller patch", r.maxSize)
	case note != "":
		r.warn(note)
	}
	*m = *copyToSend
	return nil
}

// selects reports whether the run takes a message, and otherwise records it as late or skipped.
func (r *run) selects(m *types.Message) bool {
	id := aws.ToString(m.MessageId)
	if r.seenIDs[id] { // its lease ended, or SQS delivered it twice
		return false
	}
	r.seenIDs[id] = true
	r.readOriginLabel(m)
	switch {
	case r.arrivedLate(m):
		r.lateArrivals++
	case r.Own != nil && !r.Own(m):
		r.Skipped++
		r.Others++
	case r.Filter != nil && !r.Filter(m):
		r.Skipped++
	default:
		r.ids.remember(m)
		return true
	}
	return false
}

// arrivedLate reports whether a message was sent after the run began. It may be a replayed message that failed again.
func (r *run) arrivedLate(m *types.Message) bool {
	return SentAt(m).UnixMilli() > r.startedAt.UnixMilli()
}

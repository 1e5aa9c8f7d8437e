package transfer

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"golang.org/x/time/rate"

	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
	sqsapi "github.com/redeliver/terraform-provider-redeliver/internal/sqs/api"
	"github.com/redeliver/terraform-provider-redeliver/internal/transfer"
)

const (
	// lease is how long a message is invisible for the run. What stays is kept invisible for as long as the run lasts.
	lease = 5 * time.Minute
	// pollWait is how long a receive waits, in seconds, and emptyPolls how many in a row must find nothing: a standard
	// queue may have messages on machines that were not asked.
	pollWait   = 2
	emptyPolls = 2
	// newerPolls is how many receives may bring only newer messages before the search for older ones is given up.
	newerPolls = 100
	// clockSlack is how much the service's clock may be ahead of this machine's.
	clockSlack = 5 * time.Second
	// tries is how often a request is made in vain before the run ends.
	tries = 8
)

// run is one run by send.
type run struct {
	Options
	transfer.Report
	kept kept
	seen map[string]bool
	// blocked are the groups of a FIFO queue of which a message could not be moved.
	blocked map[string]bool
	// looked is how many messages were there to be moved.
	looked int
	told   time.Time
	begun  time.Time
	pace   *rate.Limiter
	next   time.Time // when the next messages may be sent
}

// Move moves messages by sending each to the target and then deleting it. It
// moves no message that was sent after it began. What is not moved is invisible
// until the run is over.
func Move(ctx context.Context, o Options) (transfer.Report, error) {
	r := &run{Options: o, Report: transfer.Report{Left: -1}, seen: make(map[string]bool), blocked: make(map[string]bool), begun: time.Now()}
	if err := o.validate(); err != nil {
		return r.Report, err
	}
	r.kept.options = o
	r.pace = rate.NewLimiter(rate.Limit(o.Rate), sqsapi.BatchMax)
	r.pace.AllowN(r.begun, sqsapi.BatchMax) // a run does not begin with a burst
	r.Found = left(ctx, o)
	err := r.all(ctx)
	r.kept.release(context.WithoutCancel(ctx))
	r.Left = left(context.WithoutCancel(ctx), o)
	r.tell(true)
	return r.Report, err
}

// all moves messages until there are no more, or enough.
func (r *run) all(ctx context.Context) error {
	counted := r.Found // which grows where the approximate count was too low
	for empty, newer := 0, 0; empty < emptyPolls; {
		n := r.wanted()
		if n == 0 {
			return nil
		}
		if err := r.pause(ctx); err != nil {
			return err
		}
		messages, err := r.receive(ctx, n)
		if err != nil {
			return err
		}
		looked, seen := r.looked, len(r.seen)
		if err := r.deal(ctx, messages); err != nil {
			return err
		}
		switch {
		case r.looked > looked:
			empty, newer = 0, 0
		case len(r.seen) > seen && r.looked != counted: // older ones may be behind these
			empty = 0
			if newer++; newer == newerPolls {
				return fmt.Errorf("queue %q keeps returning messages that arrived after the run started, so "+
					"older ones may have been missed: run the command again", r.Source.Name)
			}
		default:
			empty++
		}
		r.tell(false)
		if err := r.kept.extend(ctx, time.Now()); err != nil {
			return err
		}
	}
	return nil
}

// pause waits until as many messages as were moved may have been. It does so
// before messages are received: the leases of those in hand would be over while a
// slow run waits, and what it then sent could be here still.
func (r *run) pause(ctx context.Context) error {
	for left := time.Until(r.next); left > 0; left = time.Until(r.next) {
		if err := sleep.For(ctx, min(left, lease/4)); err != nil { // what stays has to be extended meanwhile
			return err
		}
		if err := r.kept.extend(ctx, time.Now()); err != nil {
			return err
		}
	}
	return nil
}

// wanted is how many more messages the run may look at, up to a batch: at a low
// rate as many as it may move in a second.
func (r *run) wanted() int {
	n := sqsapi.BatchMax
	if r.Rate > 0 && !r.DryRun {
		n = int(min(float64(n), max(1, r.Rate)))
	}
	if r.Limit > 0 {
		n = min(n, r.Limit-r.Moved-r.Doubtful)
	}
	return max(0, n)
}

func (r *run) receive(ctx context.Context, n int) ([]types.Message, error) {
	var messages []types.Message
	err := again(ctx, func(ctx context.Context) error {
		out, err := r.Client.ReceiveMessage(ctx, &sqs.ReceiveMessageInput{
			QueueUrl: &r.Source.URL, MaxNumberOfMessages: int32(n), WaitTimeSeconds: pollWait, VisibilityTimeout: sqsapi.Seconds(lease), //nolint:gosec // at most 10
			MessageAttributeNames: []string{"All"}, MessageSystemAttributeNames: r.System,
		}, sqsapi.Once)
		if err == nil {
			messages = out.Messages
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("receiving from queue %q: %w", r.Source.Name, sqsapi.Said(err))
	}
	return messages, nil
}

// deal moves those of a batch that are wanted, and keeps the others.
func (r *run) deal(ctx context.Context, messages []types.Message) error {
	var wanted []types.Message
	for _, m := range messages {
		id := aws.ToString(m.MessageId)
		again := r.seen[id]
		r.seen[id] = true
		if again || r.later(&m) { // its time was over before the run was, or it is none of the run's
			r.kept.add(m)
			continue
		}
		r.looked++
		r.Found = max(r.Found, r.looked) // which is an approximate count
		switch {
		case r.Own != nil && !r.Own(&m):
			r.Skipped++
			r.Others++
			r.kept.add(m)
		case r.Filter != nil && !r.Filter(&m):
			r.Skipped++
			r.kept.add(m)
		case r.DryRun:
			r.Moved++
			r.kept.add(m)
		default:
			wanted = append(wanted, m)
		}
	}
	return r.moveAll(ctx, wanted)
}

// moveAll moves the messages of a receive, and tries those again that the service refuses for the moment. A message of a
// FIFO queue that fails has those behind it in its group stay too, so that the group keeps its order.
func (r *run) moveAll(ctx context.Context, messages []types.Message) error {
	received := time.Now()
	var pauses sqsapi.Backoff
	for try := 1; len(messages) > 0; {
		if time.Since(received) > lease/2 {
			received = time.Now()
			if err := r.kept.change(ctx, handlesOf(messages), lease); err != nil {
				r.keep(messages)
				return fmt.Errorf("extending the visibility timeout in queue %q: %w", r.Source.Name, sqsapi.Said(err))
			}
		}
		batch, rest := r.batch(messages)
		refused, err := r.move(ctx, batch, try == tries)
		messages = slices.Concat(refused, r.unblocked(rest))
		if err == nil && len(refused) > 0 {
			try++
			err = sleep.For(ctx, pauses.Next())
		} else {
			try = 1
			pauses.Reset()
		}
		if err != nil {
			r.keep(messages)
			return err
		}
	}
	return nil
}

// batch splits off what one request sends. The service may take some entries of a request and refuse others, so that a FIFO
// queue gets one message of a group at a time.
func (r *run) batch(messages []types.Message) (batch, rest []types.Message) {
	bytes, groups := 0, make(map[string]bool)
	for i := range messages {
		m := &messages[i]
		if len(batch) > 0 && bytes+Size(m) > sqsapi.BytesMax {
			return batch, append(rest, messages[i:]...)
		}
		if r.FIFO && groups[groupOf(m)] {
			rest = append(rest, *m)
			continue
		}
		groups[groupOf(m)] = true
		bytes += Size(m)
		batch = append(batch, *m)
	}
	return batch, rest
}

// errBehind is why a message stays whose turn has not come.
var errBehind = errors.New("an earlier message in its group could not be moved, so it stays to keep the group in order")

// unblocked are the messages whose groups have none that failed. The others fail with it.
func (r *run) unblocked(messages []types.Message) (free []types.Message) {
	for i := range messages {
		if !r.blocked[groupOf(&messages[i])] {
			free = append(free, messages[i])
			continue
		}
		r.failed(aws.ToString(messages[i].MessageId), errBehind)
		r.kept.add(messages[i])
	}
	return free
}

func groupOf(m *types.Message) string {
	return m.Attributes[string(types.MessageSystemAttributeNameMessageGroupId)]
}

// move sends messages and deletes those that were taken. refused are those to try again; last says that this was the last
// try. An error ends the run.
func (r *run) move(ctx context.Context, messages []types.Message, last bool) (refused []types.Message, err error) {
	if err := ctx.Err(); err != nil { // they were not tried, and have not failed
		r.keep(messages)
		return nil, err
	}
	if r.Discard {
		return nil, r.remove(ctx, messages)
	}
	entries := make([]types.SendMessageBatchRequestEntry, len(messages))
	for i := range messages {
		entries[i] = r.copy(i, &messages[i])
	}
	var out *sqs.SendMessageBatchOutput
	err = again(ctx, func(ctx context.Context) (err error) {
		out, err = r.Client.SendMessageBatch(ctx, &sqs.SendMessageBatchInput{QueueUrl: &r.Target.URL, Entries: entries}, sqsapi.Once)
		if sqsapi.Unanswered(err) { // once more would be twice, perhaps
			return &final{err}
		}
		return err
	})
	if sent := (*final)(nil); ctx.Err() != nil && errors.Is(err, ctx.Err()) && !errors.As(err, &sent) { // they were refused for the moment, and then it was the end
		r.keep(messages)
		return nil, err
	}
	if half := len(messages) / 2; half > 0 && sqsapi.TooLong(err) { // a region where a batch has fewer bytes
		first, err := r.move(ctx, messages[:half], last)
		if err != nil {
			r.keep(messages[half:])
			return first, err
		}
		second, err := r.move(ctx, messages[half:], last)
		return append(first, second...), err
	}
	if err != nil {
		for _, m := range messages {
			r.failed(aws.ToString(m.MessageId), sqsapi.Said(err))
		}
		r.keep(messages)
		return nil, fmt.Errorf("sending to queue %q: %w", r.Target.Name, sqsapi.Said(err))
	}
	if now := time.Now(); r.Rate > 0 {
		r.next = now.Add(r.pace.ReserveN(now, len(messages)).DelayFrom(now))
	}
	taken := make([]types.Message, 0, len(messages))
	for _, ok := range out.Successful {
		if i, err := strconv.Atoi(aws.ToString(ok.Id)); err == nil && i >= 0 && i < len(messages) {
			taken = append(taken, messages[i])
		}
	}
	for _, f := range out.Failed {
		i, err := strconv.Atoi(aws.ToString(f.Id))
		switch {
		case err != nil || i < 0 || i >= len(messages):
		case sqsapi.Again(f) && !last:
			refused = append(refused, messages[i])
		default:
			r.failed(aws.ToString(messages[i].MessageId), sqsapi.EntryError(f))
			r.kept.add(messages[i])
			if r.FIFO {
				r.blocked[groupOf(&messages[i])] = true
			}
		}
	}
	return refused, r.remove(context.WithoutCancel(ctx), taken) // what was taken is to be deleted, whatever else
}

// later says that a message was sent after the run began, by the service's
// clock: what the run itself brings about, perhaps.
func (r *run) later(m *types.Message) bool {
	ms, err := strconv.ParseInt(m.Attributes[string(types.MessageSystemAttributeNameSentTimestamp)], 10, 64)
	return err == nil && ms > r.begun.Add(clockSlack).UnixMilli()
}

func (r *run) keep(messages []types.Message) {
	for _, m := range messages {
		r.kept.add(m)
	}
}

// copy is the message that is sent. In a FIFO queue it has the group that it
// had, and the id of the message that it is made of to be told from its like.
func (r *run) copy(i int, m *types.Message) types.SendMessageBatchRequestEntry {
	attributes := make(map[string]types.MessageAttributeValue, len(m.MessageAttributes))
	for name, value := range m.MessageAttributes {
		attributes[name] = value
	}
	for _, name := range r.Without {
		delete(attributes, name)
	}
	e := types.SendMessageBatchRequestEntry{Id: aws.String(strconv.Itoa(i)), MessageBody: m.Body, MessageAttributes: attributes}
	if trace, ok := m.Attributes[string(types.MessageSystemAttributeNameAWSTraceHeader)]; ok {
		e.MessageSystemAttributes = map[string]types.MessageSystemAttributeValue{
			string(types.MessageSystemAttributeNameForSendsAWSTraceHeader): {DataType: aws.String("String"), StringValue: &trace},
		}
	}
	if group := groupOf(m); group != "" {
		e.MessageGroupId = &group
	}
	if r.FIFO {
		e.MessageDeduplicationId = m.MessageId
	}
	return e
}

// remove deletes what has been copied.
func (r *run) remove(ctx context.Context, messages []types.Message) error {
	if len(messages) == 0 {
		return nil
	}
	entries := make([]types.DeleteMessageBatchRequestEntry, len(messages))
	for i, m := range messages {
		entries[i] = types.DeleteMessageBatchRequestEntry{Id: aws.String(strconv.Itoa(i)), ReceiptHandle: m.ReceiptHandle}
	}
	var out *sqs.DeleteMessageBatchOutput
	err := again(ctx, func(ctx context.Context) (err error) {
		out, err = r.Client.DeleteMessageBatch(ctx, &sqs.DeleteMessageBatchInput{QueueUrl: &r.Source.URL, Entries: entries}, sqsapi.Once)
		return err
	})
	if err != nil {
		r.Doubtful += len(messages)
		return fmt.Errorf("deleting messages of queue %q: %w", r.Source.Name, sqsapi.Said(err))
	}
	r.Doubtful += len(out.Failed)
	r.Moved += len(messages) - len(out.Failed)
	return nil
}

func (r *run) tell(last bool) {
	now := time.Now()
	if r.Progress != nil && (last || now.Sub(r.told) >= transfer.ProgressEvery) {
		r.told = now
		r.Progress(r.Report)
	}
}

// final is an error after which a request is not made again.
type final struct{ error }

func (f *final) Unwrap() error { return f.error }

// again makes a request until it succeeds, is hopeless or has failed too often.
func again(ctx context.Context, request func(context.Context) error) error {
	var pauses sqsapi.Backoff
	for try := 1; ; try++ {
		if err := ctx.Err(); err != nil {
			return err
		}
		// A request that is under way is not cut off when ctx ends: of such a receive, SQS has handed out messages that
		// nobody can give back, and of a send nobody knows what became of it.
		limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), sqsapi.Timeout)
		err := request(limited)
		cancel()
		_, last := err.(*final) //nolint:errorlint // it is made here
		switch {
		case err == nil, last, sqsapi.Hopeless(err), try == tries:
			return err
		case ctx.Err() != nil:
			return ctx.Err()
		case sleep.For(ctx, pauses.Next()) != nil:
			return err
		}
	}
}

// Size is what a message counts, in bytes.
func Size(m *types.Message) int {
	n := len(aws.ToString(m.Body))
	for name, value := range m.MessageAttributes {
		n += len(name) + len(aws.ToString(value.DataType)) + len(aws.ToString(value.StringValue)) + len(value.BinaryValue)
	}
	return min(n, math.MaxInt32)
}

// failed counts a message that was not moved.
func (r *run) failed(id string, err error) {
	r.Fail(id, err, sqsapi.Unanswered(err), func(a, b error) bool { return a.Error() == b.Error() })
}

package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// actionWindow is the most messages in one request to a replica.
const actionWindow = 256

// Replicas are the running consumers that are asked about waiting retries.
type Replicas struct {
	// Addresses are the URLs of their probes.
	Addresses []string
	// Token, if set, returns the token that a replica needs before it lists or changes a message.
	Token func() (string, error)

	// listsAll is false if each replica's first page will do.
	listsAll bool
	// query narrows the replicas' answers.
	query retrying.Query
}

// report is what a replica says about one message.
type report struct {
	retrying.Message
	replica        *retrying.Client
	acceptsActions bool
	// group is the message's Kafka key or SQS message group.
	group string
	// keyHandle is Handle, or "" if no other report has the message's id.
	keyHandle string
	// isStored says that the broker has shown a later state of the message.
	isStored bool
}

// replicaReports are the answers of all replicas about one topic.
type replicaReports struct {
	Replicas
	reports []*report
	byID    map[string][]*report
	// consumers counts the replicas that consume the topic, and unlisted the messages that their answers leave out.
	consumers, unlisted int
	// withheld counts the messages outside hold queues that the replicas list only for a token. tokenErr says which
	// token to set, or is nil if the replicas have omitted no message for that reason.
	withheld int
	tokenErr error
	// waiting and unsettled are the sums of each [answer].
	waiting, unsettled int
	unknown            Unknown
	notes              []string
	// full has a sentence for each consumer that has reached its limit of waiting messages.
	full []string
}

// add keeps the part of an answer that is about the topic.
func (r *replicaReports) add(m topology.Manifest, client *retrying.Client, answer *retrying.Report) {
	for _, q := range answer.Queues {
		if q.Full != "" && isWorkQueue(m, q.VHost, q.Queue, q.Group) {
			r.full = append(r.full, fmt.Sprintf("instance %s: %s", client, q.Full))
		}
		if !isWorkQueue(m, q.VHost, q.Queue, q.Group) {
			continue
		}

		r.consumers++
		if q.NeedsToken {
			r.withheld += q.Withheld
			r.tokenErr = cmp.Or(r.tokenErr, r.missingToken(q))
			continue
		}

		r.unlisted += q.Unlisted
		// A process can have several consumers of one queue. Take their messages only once.
		answer.Messages = slices.DeleteFunc(answer.Messages, func(msg retrying.Message) bool {
			if msg.VHost != q.VHost || msg.Queue != q.Queue || msg.Group != q.Group {
				return false
			}
			rep := &report{Message: msg, replica: client, acceptsActions: q.AcceptsActions}
			if r.reports = append(r.reports, rep); msg.ID != "" {
				r.byID[msg.ID] = append(r.byID[msg.ID], rep)
			}
			return true
		})
	}
}

// missingToken says why a replica has only counted a queue's messages, and what to do.
func (r Replicas) missingToken(q retrying.Queue) error {
	switch {
	case !q.AcceptsActions:
		return fmt.Errorf("%w; then %s", retrying.ErrActionsOff, transfer.PassToken)
	case r.Token == nil:
		return errNoToken
	}
	return retrying.ErrWrongToken
}

// noteMissingToken reports the messages that the replicas have only counted.
func (r *replicaReports) noteMissingToken() {
	switch {
	case r.withheld > 0:
		cause := fmt.Errorf("the instances count %s, but list none: %w", MessageCount(r.withheld), r.tokenErr)
		r.unknown.causes = append(r.unknown.causes, cause)
	case r.tokenErr != nil:
		// The hold queues have all the messages.
		r.notes = append(r.notes, fmt.Sprintf("the instances add no errors or due times: %v.", r.tokenErr))
	}
}

// complete adds the error and the times that a replica saw to a stored retry. It reports whether a replica has the
// message now.
func (r *replicaReports) complete(msg *Message) (isHeld bool) {
	var matches []*report
	for _, rep := range r.byID[msg.ID] {
		if rep.Attempts == msg.Attempts {
			matches = append(matches, rep)
		}
		rep.isStored = rep.isStored || rep.Place == retrying.Due && rep.Attempts < msg.Attempts
	}
	// Messages that share an id cannot be told apart, so use their errors only if they agree.
	differs := func(rep *report) bool { return rep.Error != matches[0].Error }
	if len(matches) == 0 || slices.ContainsFunc(matches, differs) {
		return false
	}
	rep := matches[0]
	if msg.LastError == "" {
		msg.Reason, msg.LastError = rep.Error, rep.Error
	}
	if !rep.LastFailedAt.IsZero() {
		msg.FailedAt = rep.LastFailedAt
	}
	msg.Wait.DueAt = cmp.Or(msg.Wait.DueAt, timeOrNil(rep.DueAt))
	return rep.Place.IsInProcess()
}

// unstored returns the messages that a scan of the broker has not counted.
func (r *replicaReports) unstored(hasScanned bool) []*report {
	return slices.DeleteFunc(slices.Clone(r.reports), func(rep *report) bool {
		return hasScanned && (rep.isStored || !rep.Place.IsInProcess())
	})
}

func (rep *report) message() *Message {
	in := "replica " + rep.replica.String()
	if !rep.Place.IsInProcess() {
		in = cmp.Or(rep.HoldQueue, rep.Queue)
	}
	msg := redeliver.Message{Topic: rep.Topic, ID: rep.ID, Type: rep.Type, FirstSeen: rep.FirstFailedAt}
	if rep.PublishedID != "" {
		msg.Headers = map[string]any{topology.HeaderMessageID: rep.PublishedID}
	}
	return &Message{
		DeadMessage: redeliver.DeadMessage{
			Message: msg,
			Reason:  rep.Error, LastError: rep.Error, FailedAt: rep.LastFailedAt, Attempts: rep.Attempts,
			OriginalQueue: rep.Queue, OriginalRoutingKey: rep.RoutingKey,
		},
		Group: rep.group,
		Wait:  &Wait{In: in, DueAt: timeOrNil(rep.DueAt), IsReported: true, handle: rep.keyHandle},
	}
}

var errNoToken = fmt.Errorf("the consumer needs its action token: %s, or set %s", transfer.PassToken, EnvActionToken)

// EnvActionToken is the environment variable that has the replicas' token.
const EnvActionToken = "REDELIVER_ACTION_TOKEN" //nolint:gosec // a variable's name

// refusal says why an action on a message cannot work, or is nil.
func (r *replicaReports) refusal(rep *report, action retrying.Action) error {
	reason := rep.CannotRetry
	if action == retrying.DeadLetter {
		reason = rep.CannotDeadLetter
	}
	switch {
	case reason != "":
		return errors.New(reason)
	case !rep.acceptsActions:
		return retrying.ErrActionsOff
	case r.Token == nil:
		return errNoToken
	}
	return nil
}

// act runs or dead-letters the selected messages through their replicas, and adds the results to total.
func (r *replicaReports) act(ctx context.Context, reports []*report, o MoveOptions, total *transfer.Report) error {
	action := retrying.Retry
	if o.DeadLetter {
		action = retrying.DeadLetter
	}
	total.Found += len(reports)
	gone, behind := 0, 0
	selection := transfer.Selection[*report]{
		Limit: o.Limit, Rate: o.Rate, DryRun: o.DryRun, Progress: o.Progress, Observer: o.Observer,
		Filter: func(rep *report) bool { return o.Filter(rep.message()) },
		Patch:  func(rep *report) (*report, error) { return rep, r.refusal(rep, action) },
	}
	count := func(rep *report, result retrying.Result) {
		switch {
		case result.Status == retrying.Done:
			total.Count(rep.ID, transfer.Done)
			if o.DeadLetter && rep.FailsBehind {
				behind += rep.Behind
			}
		case result.Status == retrying.Gone && !o.DeadLetter:
			total.Skipped, gone = total.Skipped+1, gone+1
		default:
			total.Fail(rep.ID, errors.New(result.Reason), false, transfer.SameText)
		}
	}
	err := selection.Run(ctx, transfer.Stream[*report]{
		Window: actionWindow,
		ID:     func(rep *report) string { return rep.ID },
		Done:   func() bool { return len(reports) == 0 },
		Read: func(n int) (batch []*report, _ error) { // the messages of one replica
			for len(batch) < min(n, len(reports)) && reports[len(batch)].replica == reports[0].replica {
				batch = reports[:len(batch)+1]
			}
			reports = reports[len(batch):]
			return batch, nil
		},
		Move: func(batch []*report) error {
			results, err := r.send(context.WithoutCancel(ctx), action, batch, o.DryRun)
			for i, rep := range batch {
				if err != nil {
					total.Fail(rep.ID, err, !o.DryRun && mayHaveArrived(err), transfer.SameText)
				} else {
					count(rep, results[i])
				}
			}
			return nil // other replicas may work
		},
	}, total)
	if gone > 0 {
		total.Warnings = append(total.Warnings, fmt.Sprintf("skipped: %s whose wait had ended.", MessageCount(gone)))
	}
	if behind > 0 {
		total.Warnings = append(total.Warnings, fmt.Sprintf("the consumers also dead-letter the messages that wait behind "+
			"these, with the same ordering key: at least %s.", MessageCount(behind)))
	}
	return err
}

// send performs an action on messages of one replica.
func (r *replicaReports) send(
	ctx context.Context, action retrying.Action, batch []*report, isDryRun bool,
) ([]retrying.Result, error) {
	token, err := r.Token()
	if err == nil && isDryRun { // an action on no message tests the token
		_, err = batch[0].replica.Act(ctx, token, action, nil)
	}
	if err != nil || isDryRun {
		return slices.Repeat([]retrying.Result{{Status: retrying.Done}}, len(batch)), err
	}
	handles := make([]string, len(batch))
	for i, rep := range batch {
		handles[i] = rep.Handle
	}
	return batch[0].replica.Act(ctx, token, action, handles)
}

// mayHaveArrived reports whether a request failed after it was sent, and without an answer.
func mayHaveArrived(err error) bool {
	if opErr, ok := errors.AsType[*net.OpError](err); ok {
		return opErr.Op != "dial"
	}
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}

package sqsadmin

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/arrivals"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// emptyChecks is how many times a queue's message count must read zero before the queue is considered empty.
const emptyChecks = 3

// Deletion is a request to delete a queue.
type Deletion struct {
	Address
	// DeleteNonEmpty deletes the queue even if it holds messages or other queues redrive to it.
	DeleteNonEmpty bool
	// IsWorkQueue says that the queue may be empty because its consumers keep up.
	IsWorkQueue bool
}

// NotEmptyError says that a queue was not deleted because it holds messages.
type NotEmptyError struct {
	ARN   string
	Depth Depth
}

func (e *NotEmptyError) Error() string {
	return fmt.Sprintf("%s holds %s, and was not deleted", describeQueue(e.ARN), e.Depth)
}

// String describes the counts in words.
func (d Depth) String() string {
	var parts []string
	for _, part := range []struct {
		n     int
		state string
	}{{d.Visible, "waiting"}, {d.InFlight, "in flight"}, {d.Delayed, "delayed"}} {
		if part.n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", part.n, part.state))
		}
	}
	return fmt.Sprintf("about %s (%s)", plural.Messages(d.Total()), strings.Join(parts, ", "))
}

// RedriveTargetError says that a queue was not deleted because other queues redrive to it.
type RedriveTargetError struct {
	ARN        string
	SourceARNs []string
}

func (e *RedriveTargetError) Error() string {
	return fmt.Sprintf("%s is the dead-letter queue of %s, and was not deleted: their dead letters would be lost",
		describeQueue(e.ARN), strings.Join(e.SourceARNs, ", "))
}

// Delete deletes a queue that is empty and that no queue redrives to, and waits until it is gone. A queue that is gone
// already is no error.
func (c *Client) Delete(ctx context.Context, d Deletion) error {
	if !d.DeleteNonEmpty {
		err := c.checkUnused(ctx, d)
		if errors.Is(err, ErrNotFound) {
			return nil
		}
		if err != nil {
			return err
		}
	}
	err := c.retryNotFound(ctx, func(ctx context.Context) error {
		_, err := c.sqs.DeleteQueue(ctx, &sqs.DeleteQueueInput{QueueUrl: aws.String(d.URL)})
		return err
	})
	if err != nil {
		if isMissing(err) {
			return nil
		}
		return queueError("delete", d.ARN, sqstopology.ActionDeleteQueue, err)
	}
	return c.await(ctx, "the deletion", d.ARN, func(ctx context.Context) (string, error) {
		_, err := c.attributes(ctx, d.Address)
		switch {
		case errors.Is(err, ErrNotFound):
			return "", nil
		case err != nil:
			return "", err
		}
		return "the queue", nil
	})
}

// checkUnused refuses a queue that holds messages or that another queue redrives to. It waits for a source queue that
// is being deleted concurrently.
func (c *Client) checkUnused(ctx context.Context, d Deletion) error {
	q := d.Address
	checkEmpty := c.checkEmpty
	if d.IsWorkQueue {
		checkEmpty = c.awaitQuiet
	}
	if err := checkEmpty(ctx, q); err != nil {
		return err
	}
	for n := range emptyChecks {
		sourceARNs, err := c.RedriveSources(ctx, q)
		switch {
		case err != nil:
			return err
		case len(sourceARNs) == 0 && n == 0:
			return nil
		case len(sourceARNs) == 0:
			return c.checkEmpty(ctx, q) // messages may have been redriven meanwhile
		case n == emptyChecks-1 || sleep.For(ctx, c.timing.countPause) != nil:
			return &RedriveTargetError{ARN: q.ARN, SourceARNs: sourceARNs}
		}
	}
	return nil
}

// checkEmpty refuses a queue that holds messages.
func (c *Client) checkEmpty(ctx context.Context, q Address) error {
	for n := range emptyChecks {
		if n > 0 {
			if err := sleep.For(ctx, c.timing.countPause); err != nil {
				return fmt.Errorf("counting the messages of %s: %w; raise timeouts.delete", describeQueue(q.ARN), err)
			}
		}
		live, err := c.KnownAttributes(ctx, q)
		if err != nil {
			return err
		}
		if depth := live.Depth(); depth.Total() > 0 {
			return &NotEmptyError{ARN: q.ARN, Depth: depth}
		}
	}
	return nil
}

// awaitQuiet refuses a queue that keeps or still gets messages. SQS shows no total, so a message is seen only if a read
// finds it waiting or in flight. For an idle queue, this takes as long as [Client.checkEmpty].
func (c *Client) awaitQuiet(ctx context.Context, q Address) error {
	var depth Depth
	sightings := 0
	wasEmpty := false
	read := func(ctx context.Context) (arrivals.Reading, error) {
		live, err := c.KnownAttributes(ctx, q)
		depth = live.Depth()
		if depth.Total() > 0 {
			sightings++
		} else {
			wasEmpty = true
		}
		return arrivals.Reading{Position: strconv.Itoa(sightings)}, err
	}

	err := arrivals.AwaitQuiet(ctx, (emptyChecks-1)*c.timing.countPause, read)
	if errors.Is(err, arrivals.ErrStillArriving) && !wasEmpty {
		return &NotEmptyError{ARN: q.ARN, Depth: depth}
	}
	return err
}

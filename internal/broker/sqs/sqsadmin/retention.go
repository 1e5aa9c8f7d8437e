package sqsadmin

import (
	"context"
	"fmt"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// ShortensRetention reports whether a live queue keeps its messages for longer than it should.
func (q Queue) ShortensRetention(live LiveQueue) bool {
	return q.Attributes.Retention() < live.Attributes.Retention()
}

// CheckRetention refuses a shorter retention, unless the queue is empty for a moment. SQS does not tell a message's
// age, and a message in flight may be a retry of any age.
func (c *Client) CheckRetention(ctx context.Context, q Queue, live LiveQueue) error {
	if q.DeleteNonEmpty || !q.ShortensRetention(live) {
		return nil
	}

	isEmpty := func(_, now Depth) bool { return now.Total() == 0 }
	depth, isDrained, err := c.watch(ctx, q.Address, live.Depth(), isEmpty)
	if err != nil || isDrained {
		return err
	}
	return &RetentionError{ARN: q.ARN, Depth: depth, From: live.Attributes.Retention(), To: q.Attributes.Retention()}
}

// RetentionError says that a queue's retention was not lowered because it holds messages.
type RetentionError struct {
	ARN      string
	Depth    Depth
	From, To time.Duration
}

func (e *RetentionError) Error() string {
	return fmt.Sprintf("%s holds %s, and SQS silently deletes older messages if its retention is lowered from %s to %s. "+
		"Drain it first, set retention = %[3]q, or set delete_non_empty = true to lose the messages",
		describeQueue(e.ARN), e.Depth, topology.FormatDuration(e.From), topology.FormatDuration(e.To))
}

package sqsadmin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// SuccessorTag is set on the old queue of a rename, and its value is the new queue's name.
const SuccessorTag = "redeliver:renamed-to"

// RetiredTagPrefix starts the tags that name a queue's retired predecessors, which no manifest lists. The client hides
// these tags.
const RetiredTagPrefix = "redeliver:retired:"

// Sibling returns the address of another queue in the same region and account.
func (a Address) Sibling(name string) Address {
	return Address{
		Name: name, URL: strings.TrimSuffix(a.URL, a.Name) + name, ARN: strings.TrimSuffix(a.ARN, a.Name) + name,
	}
}

// TagRetired records on a queue that renames have retired these queues.
func (c *Client) TagRetired(ctx context.Context, q Address, names []string) error {
	tags := map[string]string{}
	for _, name := range names {
		tags[RetiredTagPrefix+name] = "true"
	}
	return c.Tag(ctx, q, tags)
}

// RetiredQueue is a queue that a rename has left.
type RetiredQueue struct {
	Address
	Depth Depth
	// Err says why the queue could not be read. It may then be deleted already.
	Err error
}

// Retired reads the queues that [Client.TagRetired] has recorded, unless another resource has taken their names.
// A deleted queue is listed as empty, because dead letters may still have its name.
func (c *Client) Retired(ctx context.Context, q Address) ([]RetiredQueue, error) {
	tags, err := c.allTags(ctx, q)
	if err != nil {
		return nil, err
	}

	var queues []RetiredQueue
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		name, isRecord := strings.CutPrefix(key, RetiredTagPrefix)
		if !isRecord {
			continue
		}

		address := q.Sibling(name)
		live, err := c.Queue(ctx, address)
		switch isReused := err == nil && live.Tags[SuccessorTag] == ""; {
		case errors.Is(err, ErrNotFound):
			queues = append(queues, RetiredQueue{Address: address})
		case !isReused:
			queues = append(queues, RetiredQueue{Address: address, Depth: live.Depth(), Err: err})
		}
	}
	return queues, nil
}

// CheckRetirement refuses to retire a work queue whose backlog does not drain, because it would expire there.
func (c *Client) CheckRetirement(ctx context.Context, q Address) error {
	live, err := c.KnownAttributes(ctx, q)
	if errors.Is(err, ErrNotFound) {
		return nil
	} else if err != nil {
		return err
	}

	// Retries that become due and new messages move the counts only in the other direction.
	drains := func(before, now Depth) bool {
		return now.Visible == 0 || now.Visible < before.Visible || now.InFlight > before.InFlight
	}
	depth, isDraining, err := c.watch(ctx, q, live.Depth(), drains)
	if err != nil || isDraining {
		return err
	}
	return &BacklogError{ARN: q.ARN, Depth: depth}
}

// BacklogError says that a work queue was not renamed because its messages are not consumed.
type BacklogError struct {
	ARN   string
	Depth Depth
}

func (e *BacklogError) Error() string {
	return fmt.Sprintf("%s holds %s, and this backlog does not drain. A rename moves no message, so SQS would delete "+
		"them at the end of their retention. Drain it first, or rename it while its consumers run. "+
		"To lose the messages, set delete_non_empty = true", describeQueue(e.ARN), e.Depth)
}

package sqsadmin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// Queue is the desired state of a queue.
type Queue struct {
	Address
	// Attributes are all managed attributes. An empty value means unset.
	Attributes sqstopology.Attributes
	// Tags is the complete set of desired tags.
	Tags map[string]string
	// DeleteNonEmpty allows lowering the retention of a queue that holds messages.
	DeleteNonEmpty bool
}

// Create creates a queue and waits until it is visible. The result exists is true if the queue exists, even if the wait
// failed. If the name was deleted within the last minute, Create retries until ctx ends. SQS does not say whether it
// created the queue or found a queue with the same attributes. If that matters, check beforehand whether the queue
// exists.
func (c *Client) Create(ctx context.Context, q Queue) (exists bool, err error) {
	if err := c.checkAccount(ctx, false); err != nil {
		return false, err
	}
	in := &sqs.CreateQueueInput{QueueName: aws.String(q.Name), Attributes: q.Attributes.NonEmpty(), Tags: q.Tags}
	var recentlyDeletedErr *types.QueueDeletedRecently
	for start := time.Now(); ; {
		var answer *sqs.CreateQueueOutput
		err := c.retryUnrecognised(ctx, q.ARN, q.Attributes, func(ctx context.Context) (err error) {
			c.tagTimes.Store(q.ARN, time.Now())
			answer, err = c.sqs.CreateQueue(ctx, in)
			return err
		})
		switch {
		case ctx.Err() != nil && recentlyDeletedErr != nil:
			return false, queueError("create", q.ARN, "", recentlyDeletedErr)
		case err == nil:
			// If the credentials belong to another account than the configured account, later requests would use the
			// wrong URL.
			if url := aws.ToString(answer.QueueUrl); accountAndName(url) != accountAndName(q.URL) {
				return false, fmt.Errorf("the provider requested %s, but SQS created %s in the account of the "+
					"credentials. Delete that queue. Then set sqs.account_id to that account, "+
					"or use credentials of the configured account",
					describeQueue(q.ARN), url)
			}
			c.detectEmulator(answer.ResultMetadata)
			if _, err := c.storeDroppedAttributes(ctx, q.Address, in.Attributes); err != nil {
				return true, err
			}
			return true, c.awaitWritten(ctx, q)
		case errors.As(err, new(*types.QueueNameExists)):
			return false, &Error{
				Op: "create", Queue: describeQueue(q.ARN), Reason: reason(err), cause: err,
				Advice: "another client created it at the same time; apply again to compare it with the configuration",
			}
		case !errors.As(err, &recentlyDeletedErr) && sqsapi.Unanswered(err) && c.wasCreated(ctx, q):
			if ctx.Err() != nil {
				return true, fmt.Errorf("%s was created, and then the apply was interrupted: %w", describeQueue(q.ARN), ctx.Err())
			}
			return true, c.awaitWritten(ctx, q)
		case !errors.As(err, &recentlyDeletedErr):
			return false, queueError("create", q.ARN, sqstopology.ActionCreate+" (and "+sqstopology.ActionTag+
				", if there are tags)", err)
		}
		c.cfg.Progressf(ctx, "waiting up to a minute until SQS allows reusing the name of a deleted queue",
			map[string]any{"queue": q.ARN, "waited": time.Since(start).Round(time.Second).String()})
		if sleep.For(ctx, c.timing.recreatePause) != nil {
			return false, queueError("create", q.ARN, "", recentlyDeletedErr)
		}
	}
}

// createCheckTimeout bounds the check for a queue after an unanswered CreateQueue.
const createCheckTimeout = 10 * time.Second

// wasCreated reports whether a queue exists after an unanswered CreateQueue. Without this check, an interrupted apply
// would leave a queue that is not in the state, and the next apply would refuse to create it.
func (c *Client) wasCreated(ctx context.Context, q Queue) bool {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), createCheckTimeout)
	defer cancel()
	live, err := c.Attributes(ctx, q.Address)
	return err == nil && len(sqstopology.DiffAttributes(q.Attributes, live.Attributes)) == 0
}

// accountAndName is the account and the name that a queue's URL ends in.
func accountAndName(url string) string {
	parts := strings.Split(url, "/")
	return strings.Join(parts[max(0, len(parts)-2):], "/")
}

// Update writes the attributes and tags that differ from q, and waits until they are visible.
func (c *Client) Update(ctx context.Context, q Queue) error {
	live, err := c.KnownQueue(ctx, q.Address)
	if err != nil {
		return err
	}
	if err := c.CheckRetention(ctx, q, live); err != nil {
		return err
	}
	changes := q.Attributes.Repair(live.Attributes)
	if len(changes) == 0 && maps.Equal(q.Tags, live.Tags) {
		return nil
	}
	changes, err = c.storeDroppedAttributes(ctx, q.Address, changes)
	if err != nil {
		return err
	}
	if len(changes) > 0 {
		err := c.retryUnrecognised(ctx, q.ARN, changes, func(ctx context.Context) error {
			return c.retryNotFound(ctx, func(ctx context.Context) error {
				_, err := c.sqs.SetQueueAttributes(ctx, &sqs.SetQueueAttributesInput{
					QueueUrl: aws.String(q.URL), Attributes: changes,
				})
				return err
			})
		})
		if err != nil {
			return queueError("set "+strings.Join(slices.Sorted(maps.Keys(changes)), ", ")+" of", q.ARN,
				sqstopology.ActionSetAttributes, err)
		}
	}
	if err := c.updateTags(ctx, q, live.Tags); err != nil {
		return err
	}
	return c.awaitWritten(ctx, q)
}

func (c *Client) updateTags(ctx context.Context, q Queue, live map[string]string) error {
	var obsoleteKeys []string
	for key := range live {
		if _, isWanted := q.Tags[key]; !isWanted {
			obsoleteKeys = append(obsoleteKeys, key)
		}
	}
	changedTags := maps.Clone(q.Tags)
	maps.DeleteFunc(changedTags, func(key, value string) bool {
		have, exists := live[key]
		return exists && have == value
	})
	if len(obsoleteKeys) > 0 {
		slices.Sort(obsoleteKeys)
		err := c.retryNotFound(ctx, func(ctx context.Context) error {
			_, err := c.sqs.UntagQueue(ctx, &sqs.UntagQueueInput{QueueUrl: aws.String(q.URL), TagKeys: obsoleteKeys})
			return err
		})
		if err != nil {
			return queueError("remove tags of", q.ARN, sqstopology.ActionUntag, err)
		}
	}
	if len(changedTags) == 0 {
		return nil
	}
	c.tagTimes.Store(q.ARN, time.Now())
	return c.Tag(ctx, q.Address, changedTags)
}

// Tag adds tags to a queue. It does not wait until they can be read.
func (c *Client) Tag(ctx context.Context, q Address, tags map[string]string) error {
	err := c.retryNotFound(ctx, func(ctx context.Context) error {
		_, err := c.sqs.TagQueue(ctx, &sqs.TagQueueInput{QueueUrl: aws.String(q.URL), Tags: tags})
		return err
	})
	if err != nil {
		return queueError("set tags of", q.ARN, sqstopology.ActionTag, err)
	}
	return nil
}

// awaitWritten waits until reads show the queue's desired state.
func (c *Client) awaitWritten(ctx context.Context, q Queue) error {
	return c.await(ctx, "the changes", q.ARN, func(ctx context.Context) (string, error) {
		live, err := c.Queue(ctx, q.Address)
		switch {
		case errors.Is(err, ErrNotFound):
			return "no such queue", nil
		case err != nil:
			return "", err
		}
		differences := sqstopology.DiffAttributes(q.Attributes, live.Attributes)
		if len(differences) > 0 {
			return differences[0].String(), nil
		}
		// Compare only the desired tags, because other tools may add tags at any time.
		for key, value := range q.Tags {
			if live.Tags[key] != value {
				return fmt.Sprintf("the tags %v", live.Tags), nil
			}
		}
		return "", nil
	})
}

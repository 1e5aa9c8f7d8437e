package sqsadmin

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"golang.org/x/sync/errgroup"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// Address identifies a queue.
type Address struct{ Name, URL, ARN string }

// LiveQueue is a queue as SQS shows it.
type LiveQueue struct {
	// Attributes are all that SQS returns.
	Attributes sqstopology.Attributes
	// Tags are the queue's tags, without ignored tags and AWS's own read-only tags.
	Tags map[string]string
}

// Depth holds the approximate message counts of a queue.
type Depth struct{ Visible, InFlight, Delayed int }

// Total returns the sum of the three counts.
func (d Depth) Total() int { return d.Visible + d.InFlight + d.Delayed }

// Depth returns the queue's approximate message counts.
func (q LiveQueue) Depth() Depth {
	visible, inFlight, delayed := q.Attributes.Messages()
	return Depth{Visible: visible, InFlight: inFlight, Delayed: delayed}
}

// Queue reads a queue; the error is [ErrNotFound] if there is none.
func (c *Client) Queue(ctx context.Context, q Address) (LiveQueue, error) {
	var live LiveQueue
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() (err error) {
		live.Attributes, err = c.attributes(ctx, q)
		return err
	})
	group.Go(func() (err error) {
		live.Tags, err = c.tags(ctx, q)
		return err
	})
	if err := group.Wait(); err != nil {
		return LiveQueue{}, err
	}
	return live, nil
}

// KnownQueue reads a queue that is expected to exist, and retries if SQS reports it missing.
func (c *Client) KnownQueue(ctx context.Context, q Address) (live LiveQueue, err error) {
	err = c.retryNotFound(ctx, func(ctx context.Context) (err error) {
		live, err = c.Queue(ctx, q)
		return err
	})
	return live, err
}

// KnownAttributes is [Client.KnownQueue] without the tags.
func (c *Client) KnownAttributes(ctx context.Context, q Address) (live LiveQueue, err error) {
	err = c.retryNotFound(ctx, func(ctx context.Context) (err error) {
		live, err = c.Attributes(ctx, q)
		return err
	})
	return live, err
}

// Attributes reads a queue without its tags.
func (c *Client) Attributes(ctx context.Context, q Address) (LiveQueue, error) {
	attributes, err := c.attributes(ctx, q)
	return LiveQueue{Attributes: attributes}, err
}

func (c *Client) attributes(ctx context.Context, q Address) (sqstopology.Attributes, error) {
	var answer *sqs.GetQueueAttributesOutput
	err := c.awaitAccess(ctx, q.ARN, func() (err error) {
		answer, err = c.sqs.GetQueueAttributes(ctx, &sqs.GetQueueAttributesInput{
			QueueUrl: aws.String(q.URL), AttributeNames: []types.QueueAttributeName{types.QueueAttributeNameAll},
		})
		return err
	})
	if err != nil {
		return nil, queueError("read", q.ARN, sqstopology.ActionGetAttributes, err)
	}
	attributes := c.attributesOf(answer)
	return attributes, c.loadDroppedAttributes(ctx, q, attributes)
}

// Missing reports whether a queue does not exist. If the queue is missing, it also checks that the caller may read
// attributes and tags, because a queue that is created but unreadable would be tainted in the Terraform state.
func (c *Client) Missing(ctx context.Context, q Address) (bool, LiveQueue, error) {
	live, err := c.Attributes(ctx, q)
	if !errors.Is(err, ErrNotFound) {
		return false, live, err
	}
	_, err = c.tags(ctx, q)
	if err != nil && !errors.Is(err, ErrNotFound) {
		return false, live, err
	}
	return true, live, nil
}

// tags reads the tags that a configuration can manage.
func (c *Client) tags(ctx context.Context, q Address) (map[string]string, error) {
	tags, err := c.allTags(ctx, q)
	maps.DeleteFunc(tags, func(key, _ string) bool {
		isInternal := strings.HasPrefix(key, attributeTagPrefix) || strings.HasPrefix(key, RetiredTagPrefix)
		return isInternal || strings.HasPrefix(key, "aws:") || c.cfg.IgnoreTags.Match(key)
	})
	return tags, err
}

func (c *Client) allTags(ctx context.Context, q Address) (map[string]string, error) {
	var answer *sqs.ListQueueTagsOutput
	err := c.awaitAccess(ctx, q.ARN, func() (err error) {
		answer, err = c.sqs.ListQueueTags(ctx, &sqs.ListQueueTagsInput{QueueUrl: aws.String(q.URL)})
		return err
	})
	if err != nil {
		return nil, queueError("read the tags of", q.ARN, sqstopology.ActionListTags, err)
	}
	// This read confirms the account, because SQS shows tags only to the account that owns the queue.
	c.isAccountUnconfirmed.Store(false)
	return answer.Tags, nil
}

// RedriveSources returns the ARNs of the live queues whose redrive policy targets q.
func (c *Client) RedriveSources(ctx context.Context, q Address) ([]string, error) {
	var arns []string
	pages := sqs.NewListDeadLetterSourceQueuesPaginator(c.sqs, &sqs.ListDeadLetterSourceQueuesInput{QueueUrl: aws.String(q.URL)})
	for pages.HasMorePages() {
		var page *sqs.ListDeadLetterSourceQueuesOutput
		err := c.retryNotFound(ctx, func(ctx context.Context) (err error) {
			page, err = pages.NextPage(ctx)
			return err
		})
		if err != nil {
			return nil, queueError("list the queues that redrive to", q.ARN, sqstopology.ActionListSources, err)
		}
		for _, url := range page.QueueUrls {
			// Read each listed queue, because the list lags: it may include queues that were deleted or now redrive
			// elsewhere.
			var live *sqs.GetQueueAttributesOutput
			err := c.repeatWhileMissing(ctx, func(ctx context.Context) (err error) {
				live, err = c.sqs.GetQueueAttributes(ctx, &sqs.GetQueueAttributesInput{QueueUrl: aws.String(url), AttributeNames: []types.QueueAttributeName{types.QueueAttributeNameAll}})
				return err
			})
			if isMissing(err) {
				continue
			}
			if err != nil {
				return nil, queueError("read a queue that redrives to", q.ARN, sqstopology.ActionGetAttributes, err)
			}
			attributes := c.attributesOf(live)
			if target, _, ok := attributes.RedriveTarget(); ok && target == q.ARN {
				arns = append(arns, attributes.ARN())
			}
		}
	}
	slices.Sort(arns)
	return arns, nil
}

// Names are the names of all queues of the account in the region that start with prefix, in order.
func (c *Client) Names(ctx context.Context, prefix string) ([]string, error) {
	urls, err := c.URLs(ctx, prefix)
	return slices.Sorted(maps.Keys(urls)), err
}

// URLs are the URLs of the queues that [Client.Names] lists, by name.
func (c *Client) URLs(ctx context.Context, prefix string) (map[string]string, error) {
	in := &sqs.ListQueuesInput{MaxResults: aws.Int32(1000)}
	if prefix != "" {
		in.QueueNamePrefix = aws.String(prefix)
	}
	urls := map[string]string{}
	for pages := sqs.NewListQueuesPaginator(c.sqs, in); pages.HasMorePages(); {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return nil, requestError(sqstopology.ActionListQueues, err)
		}
		for _, url := range page.QueueUrls {
			urls[url[strings.LastIndexByte(url, '/')+1:]] = url
		}
	}
	return urls, nil
}

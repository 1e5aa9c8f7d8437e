package sqs

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"golang.org/x/sync/errgroup"

	ops "github.com/redeliver/terraform-provider-redeliver/internal/ops/sqs"
	sqsadmin "github.com/redeliver/terraform-provider-redeliver/internal/sqs/admin"
	sqsapi "github.com/redeliver/terraform-provider-redeliver/internal/sqs/api"
	sqstopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/sqs"
)

// regionState is what an account has in a region, as far as topics are recognised by it.
type regionState struct {
	*ops.Region
	// where has region, account and partition; nothing where no queue was listed, which tells the account.
	where sqstopology.Identity
	// queues and tags are those of the queues that could be read, by name, and urls those of all.
	queues map[string]sqstopology.Attributes
	tags   map[string]map[string]string
	urls   map[string]string
	// unread has the reason for each queue that the credentials may not read.
	unread map[string]string
}

// read reads the queues whose names start with a prefix, and those that they redrive to.
func read(ctx context.Context, region *ops.Region, prefix string) (*regionState, error) {
	v := &regionState{
		Region: region, queues: map[string]sqstopology.Attributes{}, tags: map[string]map[string]string{}, urls: map[string]string{}, unread: map[string]string{},
	}
	if err := v.list(ctx, prefix); err != nil {
		return nil, err
	}
	for names := slices.Collect(maps.Keys(v.urls)); len(names) > 0; {
		if err := v.read(ctx, names); err != nil {
			return nil, err
		}
		var targets []string
		for _, name := range names {
			if target := v.target(name); target != "" && v.urls[target] == "" {
				v.urls[target] = strings.TrimSuffix(v.urls[name], name) + target
				targets = append(targets, target)
			}
		}
		names = targets
	}
	return v, nil
}

// list finds the URLs of queues, which tell the account too.
func (v *regionState) list(ctx context.Context, prefix string) error {
	in := &sqs.ListQueuesInput{MaxResults: aws.Int32(1000)}
	if prefix != "" {
		in.QueueNamePrefix = &prefix
	}
	for pages := sqs.NewListQueuesPaginator(v.Client, in); pages.HasMorePages(); {
		page, err := pages.NextPage(ctx)
		if err != nil {
			advice := ops.Advice(ctx, "", err)
			if denied, _ := sqsapi.Denied(err); denied {
				advice = fmt.Sprintf("the credentials lack %s, or a policy denies it", sqstopology.ActionListQueues)
			}
			if advice != "" {
				advice = "; " + advice
			}
			return fmt.Errorf("listing the queues of region %s: %w%s", v.Name, sqsapi.Said(err), advice)
		}
		for _, url := range page.QueueUrls {
			parts := strings.Split(url, "/")
			if len(parts) < 2 {
				continue
			}
			v.urls[parts[len(parts)-1]] = url
			v.where = sqstopology.Identity{Region: v.Name, Account: parts[len(parts)-2], Partition: sqstopology.PartitionOf(v.Name)}
		}
	}
	return nil
}

// readers is how many queues are read at a time.
const readers = 16

// read reads queues with their tags. A queue that no longer exists is ignored.
func (v *regionState) read(ctx context.Context, names []string) error {
	var mu sync.Mutex
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(readers)
	for _, name := range names {
		address := sqsadmin.Address{Name: name, URL: v.urls[name], ARN: v.where.ARN(name)}
		group.Go(func() error {
			live, err := v.Admin.Queue(ctx, address)
			denied, _ := sqsapi.Denied(err)
			mu.Lock()
			defer mu.Unlock()
			switch {
			case errors.Is(err, sqsadmin.ErrNotFound):
			case denied:
				v.unread[name] = fmt.Sprintf("the credentials cannot read it; allow %s and %s on %s", sqstopology.ActionGetAttributes, sqstopology.ActionListTags, address.ARN)
			case err != nil:
				return err
			default:
				v.queues[name], v.tags[name] = live.Attributes, live.Tags
			}
			return nil
		})
	}
	return group.Wait()
}

// target is the name of the queue that a queue redrives to; "" where it is elsewhere or there is none.
func (v *regionState) target(name string) string {
	arn, _, _ := v.queues[name].RedriveTarget()
	if _, target, err := sqstopology.ParseARN(arn); err == nil && v.where.ARN(target) == arn {
		return target
	}
	return ""
}

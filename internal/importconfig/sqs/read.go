// Package sqs writes Terraform configuration for the topics of an account in a region: read.go reads its queues, find.go recognises
// topics by them, and write.go writes.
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

	"github.com/redeliver/terraform-provider-redeliver/internal/importconfig"
	ops "github.com/redeliver/terraform-provider-redeliver/internal/ops/sqs"
	sqsadmin "github.com/redeliver/terraform-provider-redeliver/internal/sqs/admin"
	sqsapi "github.com/redeliver/terraform-provider-redeliver/internal/sqs/api"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	sqstopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/sqs"
)

// Write recognises the topics of a region by its queues, and writes their configuration.
func Write(ctx context.Context, broker *ops.Broker, o importconfig.Options) (*importconfig.File, error) {
	chosen, err := o.Chosen(sqstopology.Conventions())
	if err != nil {
		return nil, err
	}
	region, err := broker.Region(ctx, "")
	if err != nil {
		return nil, err
	}
	v, err := read(ctx, region, o.Prefix)
	if err != nil {
		return nil, err
	}
	w := &configWriter{v: v, File: importconfig.NewFile()}
	w.Notes = v.unread
	for _, t := range v.topics(chosen, o.Group) {
		if err := w.topic(ctx, t); err != nil {
			return nil, err
		}
		w.Topics = append(w.Topics, t.Topic)
	}
	w.Where, w.Place = "region "+v.Name, map[string]any{"region": v.Name, "account": v.where.Account}
	if v.where.Account != "" {
		w.Where += " of account " + v.where.Account
	}
	return w.File, nil
}

// regionState is what an account has in a region, as far as topics are recognised by it.
type regionState struct {
	*ops.Region
	// where has region, account and partition; nothing where no queue was listed, which tells the account.
	where sqstopology.Identity
	// queues are those that could be read, by name, without their tags, and urls those of all.
	queues map[string]sqstopology.Attributes
	urls   map[string]string
	// unread says what could not, a sentence each.
	unread []string
}

// read reads the queues whose names start with a prefix, and those that they redrive to.
func read(ctx context.Context, region *ops.Region, prefix string) (*regionState, error) {
	v := &regionState{Region: region, queues: map[string]sqstopology.Attributes{}, urls: map[string]string{}}
	if err := v.list(ctx, prefix); err != nil {
		return nil, err
	}
	if err := v.read(ctx, slices.Collect(maps.Keys(v.urls))); err != nil {
		return nil, err
	}
	var targets []string
	for name := range v.queues {
		target := v.target(name)
		if _, listed := v.urls[target]; target != "" && !listed {
			v.urls[target] = strings.TrimSuffix(v.urls[name], name) + target
			targets = append(targets, target)
		}
	}
	return v, v.read(ctx, targets)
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

// read reads queues. What is gone by now is left out, and so is, with a note, what the credentials do not reach.
func (v *regionState) read(ctx context.Context, names []string) error {
	var mu sync.Mutex
	group, ctx := errgroup.WithContext(ctx)
	for _, name := range names {
		q := topology.ManifestQueue{Name: name, URL: v.urls[name], ARN: v.where.ARN(name)}
		group.Go(func() error {
			live, err := v.Attributes(ctx, q)
			denied, _ := sqsapi.Denied(err)
			mu.Lock()
			defer mu.Unlock()
			switch {
			case errors.Is(err, sqsadmin.ErrNotFound):
			case denied:
				v.unread = append(v.unread, err.Error())
			case err != nil:
				return err
			default:
				v.queues[name] = live.Attributes
			}
			return nil
		})
	}
	err := group.Wait()
	slices.Sort(v.unread)
	return err
}

// target is the name of the queue that a queue redrives to; "" where it is elsewhere or there is none.
func (v *regionState) target(name string) string {
	arn, _, _ := v.queues[name].RedriveTarget()
	if _, target, err := sqstopology.ParseARN(arn); err == nil && v.where.ARN(target) == arn {
		return target
	}
	return ""
}

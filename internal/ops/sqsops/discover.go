package sqsops

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology/sqsdiscover"
)

// Discover reads the topics of a region; "" is the configured region.
func (b *Broker) Discover(ctx context.Context, name string) (ops.Discovered, error) {
	if flagRegion := b.access.Region; name != "" && flagRegion != "" && name != flagRegion {
		return ops.Discovered{}, ops.Invalidf("the queue is in region %s, but --region is %s: remove --region",
			name, flagRegion)
	}
	region, err := b.Region(ctx, name)
	if err != nil {
		return ops.Discovered{}, err
	}
	queues, err := region.Read(ctx, b.access.Prefix, false)
	if err != nil {
		return ops.Discovered{}, err
	}
	return discovered(region, queues), nil
}

// find implements [ops.ListDeniedError.Find] with the permissions of the role operator.
func (r *Region) find(ctx context.Context, name string) (ops.Discovered, error) {
	account, err := r.Admin.Account(ctx)
	if err != nil {
		return ops.Discovered{}, err
	}
	queues := sqsdiscover.NewRegion()
	queues.Where = sqstopology.Identity{Region: r.Name, Account: account, Partition: sqstopology.PartitionOf(r.Name)}
	topic, _, _, _ := sqstopology.TopicOf(topology.Redeliver, "", name)
	id := sqstopology.Identity{Topic: cmp.Or(topic, name), FIFO: strings.HasSuffix(name, ".fifo")}
	names := []string{name, id.WorkQueueName(), id.ParkedQueueName()}
	urlOf := func(queue string) string { return queues.Where.URL(queue, r.Admin.Endpoint()) }
	// Ignore an error: the role may list only the sources of a dead-letter queue.
	sources, _ := r.Admin.RedriveSources(ctx, sqsadmin.Address{Name: name, URL: urlOf(name), ARN: queues.Where.ARN(name)})
	for _, arn := range sources {
		_, source, _ := sqstopology.ParseARN(arn)
		names = append(names, source)
	}
	for _, queue := range names {
		queues.URLs[queue] = urlOf(queue)
	}
	err = r.readWithTargets(ctx, queues, false)
	found := discovered(r, queues)
	found.IsPartial = true
	return found, err
}

func discovered(region *Region, queues *sqsdiscover.Region) ops.Discovered {
	found := ops.Discovered{Location: "region " + region.Name, Manifests: queues.Manifests()}
	if account := queues.Where.Account; account != "" {
		found.Location += " of account " + account
	}
	for _, queue := range slices.Sorted(maps.Keys(queues.Unreadable)) {
		unreadable := ops.UnreadableStream{Stream: queue, Reason: fmt.Sprint(queues.Unreadable[queue])}
		found.Unreadable = append(found.Unreadable, unreadable)
	}
	return found
}

var (
	queuePath  = regexp.MustCompile(`/([0-9]{12})/([^/]+)/?$`)
	hostRegion = regexp.MustCompile(`(?:^|\.)([a-z]+(?:-[a-z]+)+-[0-9]+)\.`)
)

// Locate parses a queue's ARN or URL into its region, account and name. The URL's host is never contacted: requests go
// to the configured endpoint.
func Locate(text string) (name ops.Name, ok bool) {
	name.Place.Broker = sqstopology.Name
	if identity, queue, err := sqstopology.ParseARN(text); err == nil {
		name.Place.Scope, name.Account, name.Text = identity.Region, identity.Account, queue
		return name, true
	}
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "https" && u.Scheme != "http" {
		return name, false
	}
	path := queuePath.FindStringSubmatch(u.Path)
	if path == nil {
		return name, false
	}
	name.Account, name.Text = path[1], path[2]
	host := strings.TrimSuffix(strings.ToLower(u.Hostname()), ".")
	if region := hostRegion.FindStringSubmatch(host); region != nil {
		name.Place.Scope = region[1]
	} else if host == "queue.amazonaws.com" || host == "sqs.amazonaws.com" { // the legacy endpoints without a region
		name.Place.Scope = "us-east-1"
	}
	return name, true
}

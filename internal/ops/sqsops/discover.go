package sqsops

import (
	"context"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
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
	found := ops.Discovered{Location: "region " + region.Name, Manifests: queues.Manifests()}
	if account := queues.Where.Account; account != "" {
		found.Location += " of account " + account
	}
	for _, queue := range slices.Sorted(maps.Keys(queues.Unreadable)) {
		found.Notes = append(found.Notes, fmt.Sprintf("queue %q: %s", queue, queues.Unreadable[queue]))
	}
	return found, nil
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

package sqs

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/sqstransport"
	"github.com/redeliver/terraform-provider-redeliver/internal/publisher"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// OpenPublisher returns a publisher for the manifest's topic. It checks that the work queue exists and that the caller
// may send to it, and returns a *redeliver.BindError if not. The context bounds opening only.
//
// Up to ten messages share a request; a message waits at most 2 ms for others. The caller needs what build_iam_policy
// returns for the role publisher.
//
// It does not use cfg.Handler, and only the Logger and WaitForBroker of cfg.Consumer.
func OpenPublisher(ctx context.Context, cfg Config) (redeliver.Publisher, error) {
	doc, err := cfg.sqsManifest()
	if err != nil {
		return nil, fmt.Errorf("opening a publisher: %w", err)
	}
	client, err := cfg.client(ctx, doc)
	if err != nil {
		return nil, fmt.Errorf("opening a publisher: %w", err)
	}
	connect := func(ctx context.Context, m topology.Manifest) (publisher.Transport, error) {
		return sqstransport.OpenSender(ctx, client, m)
	}
	return publisher.Open(ctx, cfg.Manifest, publisher.Settings(cfg.Publisher, cfg.Consumer), connect)
}

// queueURL matches a queue's URL, with its account and name. hostRegion finds the region in a URL of AWS.
var (
	queueURL   = regexp.MustCompile(`^https?://.+/([^/]+)/([\w-]+(?:\.fifo)?)$`)
	hostRegion = regexp.MustCompile(`[/.]sqs(?:-fips)?\.([a-z-]+-\d+)\.|//([a-z-]+-\d+)\.queue\.`)
)

// OpenPublisherTo is [OpenPublisher] for a queue's URL. cfg.Manifest may be empty. The URL's region replaces the
// configured region, but not a configured endpoint. The caller needs only sqs:SendMessage, and access to any KMS key.
// A FIFO queue requires OrderingKey. SQS drops a message that repeats the ID, keys, Type and Body of a recent one.
// Without an ID, the queue's content-based deduplication applies, if it has that.
//
// If a FIFO queue refuses a message because it lacks that deduplication, the publisher sends random ids for a minute. A
// message that fits only without its id is sent without it, and the log says so.
func OpenPublisherTo(ctx context.Context, cfg Config, to redeliver.Destination) (redeliver.Publisher, error) {
	parts := queueURL.FindStringSubmatch(to.Name)
	if parts == nil {
		return nil, fmt.Errorf("opening a publisher: the destination is %q; use a URL such as "+
			"https://sqs.us-east-1.amazonaws.com/123456789012/orders", to.Name)
	}
	own := topology.ManifestOf(cfg.Manifest)
	if found := hostRegion.FindStringSubmatch(to.Name); found != nil {
		own = topology.Manifest{}
		if cfg.Client == nil {
			cfg.Region = found[1] + found[2]
		} else {
			cfg.Client = sqs.New(cfg.Client.Options(), func(o *sqs.Options) { o.Region = found[1] + found[2] })
		}
	}
	client, err := cfg.client(ctx, own)
	if err != nil {
		return nil, fmt.Errorf("opening a publisher: %w", err)
	}
	name, id := parts[2], sqstopology.Identity{Account: parts[1], Region: client.Options().Region}
	queue := topology.ManifestQueue{Name: name, URL: to.Name, ARN: cmp.Or(id.ARN(name), to.Name)}
	m := topology.Manifest{Broker: sqstopology.Name, Topic: name, WorkQueue: queue}
	if strings.HasSuffix(name, ".fifo") {
		m.WorkQueue.Type, m.Sequence = sqstopology.FIFO, &topology.ManifestSequence{}
		// The caller may not read attributes. The sender learns from a refusal if this assumption is wrong.
		m.WorkQueue.Attributes = map[string]string{sqstopology.AttrContentBasedDedup: "true"}
	}
	connect := func(ctx context.Context, m topology.Manifest) (publisher.Transport, error) {
		return sqstransport.OpenSender(ctx, client, m)
	}
	return publisher.OpenTo(ctx, to, m, cfg.Manifest, publisher.Settings(cfg.Publisher, cfg.Consumer), connect)
}

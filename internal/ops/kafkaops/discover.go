package kafkaops

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology/kafkadiscover"
)

// location describes the cluster for display.
func (c *conn) location() string { return "the Kafka cluster at " + c.cfg.Address() }

// readCluster reads the topics and groups that the user may describe. Kafka does not list the others.
func (b *Broker) readCluster(ctx context.Context) (*conn, kafkadiscover.Found, error) {
	c, err := b.connect(ctx)
	if err != nil {
		return nil, kafkadiscover.Found{}, err
	}
	cluster, err := kafkaadmin.ReadCluster(ctx, c.client)
	return c, kafkadiscover.Find(cluster, b.access.Prefix), err
}

// Discover reads the topics of the cluster.
func (b *Broker) Discover(ctx context.Context, _ string) (ops.Discovered, error) {
	c, discovery, err := b.readCluster(ctx)
	if err != nil {
		return ops.Discovered{}, err
	}
	return ops.Discovered{Manifests: discovery.Manifests(), Unlisted: discovery.Plain(), Location: c.location()}, nil
}

// AuditScope audits the Kafka topics that discovery covers.
func (b *Broker) AuditScope(ctx context.Context, _ string) (ops.Audit, error) {
	c, discovery, err := b.readCluster(ctx)
	if err != nil {
		return ops.Audit{}, err
	}
	topics := discovery.Cluster.Topics
	var backlogs []*backlog
	for _, t := range discovery.Topics {
		for _, part := range kafkatopology.Parts(t.Manifest()) {
			if !part.IsFailureQueue() {
				age := kafkatopology.ExpiringAge(kafkatopology.RetentionOf(topics[part.Topic].Configs), part.Wait)
				backlogs = append(backlogs, &backlog{Part: part, ageThreshold: age})
			}
		}
	}
	brokerCount, err := c.measure(ctx, backlogs, time.Now())
	if err != nil {
		return ops.Audit{}, err
	}
	findings := discovery.Audit(brokerCount)
	var unreadable []ops.UnreadableStream
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		if topics[name].Configs == nil {
			unreadable = append(unreadable, ops.UnreadableStream{Stream: name, Reason: kafkaadmin.ConfigsDenied(name).Error()})
		}
	}
	for _, b := range backlogs {
		var oldCount int64
		for _, s := range b.partitionBacklogs {
			oldCount += s.countOld()
		}
		findings = slices.Concat(findings, b.findings(), kafkatopology.AuditBacklog(topics[b.Topic], b.Group, oldCount))
		if offline := b.offlinePartitions(); len(offline) > 0 {
			unreadable = append(unreadable, ops.UnreadableStream{
				Stream: b.Topic, Reason: "it is offline in " + partitionList(offline),
			})
		} else if b.measureErr != nil && !kafkaapi.IsMissing(b.err) {
			unreadable = append(unreadable, ops.UnreadableStream{Stream: b.Topic, Reason: b.measureErr.Error()})
		}
	}
	notes := []string{"Kafka lists only the topics and groups that the user may describe."}

	unreadable = slices.Compact(unreadable)
	audit := ops.NewAudit(len(topics), findings, notes, ops.UnreadableNotes(unreadable))
	audit.Unreadable = unreadable
	return audit, nil
}

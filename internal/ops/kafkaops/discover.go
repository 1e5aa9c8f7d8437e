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

// where is the cluster in words.
func (c *conn) where() string { return "the Kafka cluster at " + c.cfg.Address() }

// find reads the topics and groups that the user may describe. Kafka does not list the others.
func (b *Broker) find(ctx context.Context) (*conn, kafkadiscover.Found, error) {
	c, err := b.connect(ctx)
	if err != nil {
		return nil, kafkadiscover.Found{}, err
	}
	cluster, err := kafkaadmin.ReadCluster(ctx, c.client)
	return c, kafkadiscover.Find(cluster, b.access.Prefix), err
}

// Discover reads the topics of the cluster.
func (b *Broker) Discover(ctx context.Context, _ string) (ops.Discovered, error) {
	c, found, err := b.find(ctx)
	if err != nil {
		return ops.Discovered{}, err
	}
	return ops.Discovered{Manifests: found.Manifests(), Unlisted: found.Plain(), Where: c.where()}, nil
}

// AuditScope audits the Kafka topics that discovery covers.
func (b *Broker) AuditScope(ctx context.Context, _ string) (ops.Audit, error) {
	c, found, err := b.find(ctx)
	if err != nil {
		return ops.Audit{}, err
	}
	topics := found.Cluster.Topics
	var backlogs []*backlog
	for _, t := range found.Topics {
		for _, part := range kafkatopology.Parts(t.Manifest()) {
			if !part.KeepsFailures() {
				age := kafkatopology.ExpiringAge(kafkatopology.RetentionOf(topics[part.Topic].Configs), part.Wait)
				backlogs = append(backlogs, &backlog{Part: part, age: age})
			}
		}
	}
	brokers, err := c.measure(ctx, backlogs, time.Now())
	if err != nil {
		return ops.Audit{}, err
	}
	findings := found.Audit(brokers)
	var unread []ops.Unread
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		if topics[name].Configs == nil {
			unread = append(unread, ops.Unread{Stream: name, Reason: kafkaadmin.ConfigsDenied(name).Error()})
		}
	}
	for _, b := range backlogs {
		var old int64
		for _, s := range b.shares {
			old += s.old()
		}
		findings = slices.Concat(findings, b.findings(), kafkatopology.AuditBacklog(topics[b.Topic], b.Group, old))
		if offline := b.offline(); len(offline) > 0 {
			unread = append(unread, ops.Unread{Stream: b.Topic, Reason: "it is offline in " + partitionList(offline)})
		} else if b.unseen != nil && !kafkaapi.IsMissing(b.err) {
			unread = append(unread, ops.Unread{Stream: b.Topic, Reason: b.unseen.Error()})
		}
	}
	notes := []string{"Kafka lists only the topics and groups that the user may describe."}
	return ops.NewAudit(len(topics), findings, notes, ops.UnreadNotes(slices.Compact(unread))), nil
}

package kafkaadmin

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// Listing holds the Kafka topics and groups of several manifests, which were read together.
type Listing struct {
	client *kgo.Client
	// topics is nil if that read failed. groups lacks the groups that could not be read.
	topics map[string]kafkatopology.Topic
	groups map[string]kafkatopology.Group
}

// ReadListing reads what verifying the manifests needs. It skips discovered manifests. If a read fails, its objects are
// later read one by one, so that each reports its own error.
func ReadListing(ctx context.Context, client *kgo.Client, manifests []topology.Manifest) Listing {
	var topics, groups []string
	for _, m := range manifests {
		if m.Discovery != nil {
			continue
		}
		for _, part := range kafkatopology.Parts(m) {
			topics = append(topics, part.Topic)
			groups = append(groups, part.Group)
		}
	}

	l := Listing{client: client}
	if len(topics) == 0 {
		return l
	}

	slices.Sort(topics)
	if live, err := ReadTopics(ctx, client, slices.Compact(topics)...); err == nil {
		l.topics = live
	}
	l.groups, _ = ReadGroups(ctx, client, groups...)
	return l
}

func (l Listing) topic(ctx context.Context, name string) (t kafkatopology.Topic, found bool, err error) {
	topics := l.topics
	if topics == nil {
		topics, err = ReadTopics(ctx, l.client, name)
	}

	t, found = topics[name]
	return t, found, err
}

func (l Listing) group(ctx context.Context, name string) (kafkatopology.Group, error) {
	if g, found := l.groups[name]; found {
		return g, nil
	}

	groups, err := ReadGroups(ctx, l.client, name)
	return groups[name], err
}

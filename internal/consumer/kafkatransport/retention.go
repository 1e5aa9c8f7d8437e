package kafkatransport

import (
	"context"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

const (
	// retentionInterval is the pause between two reads of a topic's configs.
	retentionInterval = time.Minute
	// A shed record must outlive its wait by a tenth of the retention, and at least by minRetentionMargin. That covers
	// a backlog of due retries, and the difference between two clocks.
	minRetentionMargin = 10 * time.Minute
)

// retention is how long a Kafka topic surely keeps its records. The zero value promises nothing.
type retention struct {
	// isByTime is true if only their age deletes records.
	isByTime bool
	// age is 0 if there is no limit.
	age time.Duration
}

// retentionOf reads a topic's live configs. A service that hides one of them may have any limit.
func retentionOf(configs map[string]string) retention {
	for _, key := range []string{kafkatopology.CleanupPolicy, kafkatopology.RetentionMs, kafkatopology.RetentionBytes} {
		if _, isReported := configs[key]; !isReported {
			return retention{}
		}
	}

	hasSizeLimit := kafkatopology.Limit(configs[kafkatopology.RetentionBytes]) < math.MaxInt64
	return retention{
		isByTime: !hasSizeLimit && !kafkatopology.Compacts(configs),
		age:      kafkatopology.RetentionOf(configs),
	}
}

// keeps reports whether a record can surely be fetched again after the given time.
func (r retention) keeps(record *kgo.Record, until time.Time) bool {
	if !r.isByTime || r.age == 0 {
		return r.isByTime
	}

	margin := max(r.age/10, minRetentionMargin)
	return until.Before(record.Timestamp.Add(r.age - margin))
}

// followRetention keeps a topic's retention up to date, until the session ends. It asks the broker, because the
// manifest knows neither a topic that is managed elsewhere nor a manual edit.
func (m *member) followRetention(topic string) {
	for {
		pause := retentionInterval
		r, err := m.readRetention(topic)
		if err == nil {
			m.s.change(func() { m.retentions[topic] = r })
		} else {
			m.s.b.log.Debug("reading the retention failed; will try again", "kafka_topic", topic, "error", err)
			pause = watchInterval
		}

		if sleep.For(m.s.lifetime, pause) != nil {
			return
		}
	}
}

func (m *member) readRetention(topic string) (retention, error) {
	ctx, cancel := context.WithTimeout(m.s.lifetime, kafkaapi.RequestTimeout)
	defer cancel()

	// Ask for the permission first, because the broker logs each request that it denies.
	var described kadm.ResourceConfig
	_, err := requireTopic(ctx, m.client, topic, kmsg.ACLOperationDescribeConfigs)
	if err == nil {
		described, err = describeConfigs(ctx, m.client, topic)
	}
	if kafkaapi.IsDenied(err) {
		return retention{}, nil
	}

	configs := map[string]string{}
	for _, c := range described.Configs {
		if c.Value != nil {
			configs[c.Key] = *c.Value
		}
	}
	return retentionOf(configs), err
}

func describeConfigs(ctx context.Context, client *kgo.Client, topic string) (kadm.ResourceConfig, error) {
	all, err := kadm.NewClient(client).DescribeTopicConfigs(ctx, topic)
	if err != nil {
		return kadm.ResourceConfig{}, err
	}
	return all.On(topic, func(c *kadm.ResourceConfig) error { return c.Err })
}

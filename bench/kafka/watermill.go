package main

import (
	"context"

	"github.com/IBM/sarama"
	"github.com/ThreeDotsLabs/watermill-kafka/v3/pkg/kafka"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness/contest"
)

// watermillLoop is Watermill's subscriber. It has one unsettled record of each partition, and no setting for more.
func (b *backlog) watermillLoop(ctx context.Context, m *contest.Meter) error {
	group := b.newGroup()
	if err := b.seek(ctx, group, m.Messages); err != nil {
		return err
	}
	cfg := kafka.DefaultSaramaSubscriberConfig()
	cfg.Version = sarama.V4_0_0_0 // Watermill's default is 1.0
	cfg.Consumer.Offsets.AutoCommit.Interval = commitInterval
	subscriber, err := kafka.NewSubscriber(kafka.SubscriberConfig{
		Brokers: b.cluster.Config().Brokers, ConsumerGroup: group, Unmarshaler: kafka.DefaultMarshaler{},
		OverwriteSaramaConfig: cfg,
	}, contest.WatermillLog{})
	if err != nil {
		return err
	}
	defer subscriber.Close()
	return contest.Watermill(ctx, m, subscriber, b.topic, func() error { return b.awaitCommitted(ctx, group) })
}

package nats

import (
	"cmp"
	"context"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/natstransport"
	"github.com/redeliver/terraform-provider-redeliver/internal/publisher"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// OpenPublisher returns a publisher for the manifest's topic. It checks that the stream exists, and returns a
// *redeliver.BindError if not. The context bounds opening only.
//
// Within the stream's duplicate window, a second message with the same ID, subject and body is confirmed and not
// stored. A header Nats-Msg-Id replaces that comparison. RoutingKey is the subject; it may be empty if the topic has
// one subject without wildcards. Delay, OrderingKey and Exchange are refused.
//
// It does not use cfg.Handler, and only the Logger and WaitForBroker of cfg.Consumer.
// The user needs the permissions of the role publisher.
func OpenPublisher(ctx context.Context, cfg Config) (redeliver.Publisher, error) {
	transportCfg, err := cfg.transportConfig(topology.AccessPublisher)
	if err != nil {
		return nil, fmt.Errorf("opening a publisher: %w", err)
	}
	connect := func(ctx context.Context, m topology.Manifest) (publisher.Transport, error) {
		transportCfg.Manifest = m
		return natstransport.OpenSender(ctx, transportCfg)
	}
	return publisher.Open(ctx, cfg.Manifest, publisher.Settings(cfg.Publisher, cfg.Consumer), connect)
}

// OpenPublisherTo is [OpenPublisher] for a subject, which may have wildcards. cfg.Manifest may be empty. A stream must
// store the subject. A subject that starts with "_INBOX" needs a subscriber instead, and its messages are not stored.
// With an empty destination, that holds for every subject that starts with "_", such as a custom inbox.
//
// A subject without a stream fails with redeliver.ErrQueueNotFound, and a full stream with redeliver.ErrRefused. The
// headers Nats-Msg-Id, Nats-TTL, Nats-Incr and Nats-Schedule take effect if the stream allows them. The
// server's other headers, such as Nats-Rollup, need to.BrokerHeaders.
//
// The user needs only to publish to the subject, and to subscribe to its inbox. The inbox prefix is that of the
// manifest's consumer, or "_INBOX" without a manifest. The option nats.CustomInboxPrefix replaces it.
//
// Without a stream, Publish fails after half a second if the subject has no subscriber. A subscriber gets the message
// once, and the call fails with redeliver.ErrUnconfirmed after 2 seconds if that subscriber replies, or else after 15.
//
// A stream that is electing a leader looks the same. The publisher therefore keeps resending if its last confirmed
// message had this subject, or if $JS.API.STREAM.LIST does not rule out a stream. If the user may not publish that
// request, any confirmed message counts, and a publisher's first message can fail during an election.
//
// If the stream does not allow a header such as Nats-TTL, the message is resent with x-redeliver-nats-ttl instead. A
// stream with no_ack stores the message, but Publish fails with redeliver.ErrUnconfirmed after 15 seconds. A message
// that fits only without its id is sent without it, and the log says so. An ID that you set then stays as Nats-Msg-Id,
// which alone decides about duplicates.
func OpenPublisherTo(ctx context.Context, cfg Config, to redeliver.Destination) (redeliver.Publisher, error) {
	subject := cmp.Or(to.Name, ">")
	if err := natstopology.ValidateSubject(subject); err != nil {
		return nil, fmt.Errorf("opening a publisher: %w", err)
	}
	connection := natsapi.Config{URL: cfg.URL, TLS: cfg.TLS, Options: cfg.Options, Name: "redeliver publisher"}
	if own := topology.ManifestOf(cfg.Manifest); own.Broker == natstopology.Name {
		connection.Domain = natstopology.DomainOf(own)
		connection.Inbox = natstopology.InboxPrefix(own.Topic, topology.AccessConsumer)
	}
	queue := topology.ManifestQueue{Name: subject, JetStream: &topology.JetStreamQueue{Subjects: []string{subject}}}
	m := topology.Manifest{Broker: natstopology.Name, Topic: subject, WorkQueue: queue}
	connect := func(ctx context.Context, m topology.Manifest) (publisher.Transport, error) {
		return natstransport.OpenSubjectSender(ctx, natstransport.Config{Manifest: m, Connection: connection}, to)
	}
	return publisher.OpenTo(ctx, to, m, cfg.Manifest, publisher.Settings(cfg.Publisher, cfg.Consumer), connect)
}

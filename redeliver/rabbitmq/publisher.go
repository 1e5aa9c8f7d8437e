package rabbitmq

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/rmqtransport"
	"github.com/redeliver/terraform-provider-redeliver/internal/publisher"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// OpenPublisher connects a publisher to the manifest's topic. It returns a *redeliver.BindError if it
// cannot connect. A missing exchange or permission shows at the first Publish. The context bounds opening only.
//
// Messages are persistent, mandatory and confirmed. The publisher shares a connection, and has up to five channels
// for each exchange under load. Its user needs what build_permissions returns for the role publisher, or for
// delayed_publisher if messages have a delay.
//
// It does not use cfg.Handler or cfg.AcceptLoss, and only the Logger and WaitForBroker of cfg.Consumer.
func OpenPublisher(ctx context.Context, cfg Config) (redeliver.Publisher, error) {
	doc := topology.ManifestOf(cfg.Manifest)
	if doc.Topic == "" {
		return nil, fmt.Errorf("opening a publisher: %w", redeliver.ErrNoManifest)
	}
	cfg.Publisher = publisher.Settings(cfg.Publisher, cfg.Consumer)
	return publisher.Open(ctx, cfg.Manifest, cfg.Publisher, cfg.openSender)
}

// OpenPublisherTo is [OpenPublisher] for an exchange or a queue. cfg.Manifest may be empty. The vhost is the URL's, or
// else the manifest's, or else "/". The user needs only write permission on the exchange, or on amq.default for queues.
// Delay is refused.
//
// A message that reaches no queue fails with redeliver.ErrUnroutable, except with direct reply-to or
// to.AllowNoSubscriber. A missing exchange always fails, and also matches redeliver.ErrExchangeNotFound.
//
// With an alternate exchange or a headers exchange, a message is published if it reaches any queue. An internal
// exchange or a topic permission gives redeliver.ErrPermission, and the messages in flight with other keys are resent.
func OpenPublisherTo(ctx context.Context, cfg Config, to redeliver.Destination) (redeliver.Publisher, error) {
	if to.Exchange != "" && to.Name != "" {
		return nil, errors.New("opening a publisher: the destination has both Name and Exchange; set only one")
	}
	m := topology.Manifest{
		Broker: rmqtopology.Name, Topic: cmp.Or(to.Exchange, to.Name, "amq.default"),
		WorkQueue: topology.ManifestQueue{Name: to.Name}, Bindings: []topology.ManifestBinding{{Exchange: to.Exchange}},
	}
	if u, err := url.Parse(cfg.URL); err == nil { // connecting reports an invalid URL
		m.VHost = cmp.Or(strings.TrimPrefix(u.Path, "/"), topology.ManifestOf(cfg.Manifest).VHost, "/")
	}
	cfg.Publisher = publisher.Settings(cfg.Publisher, cfg.Consumer)
	return publisher.OpenTo(ctx, to, m, cfg.Manifest, cfg.Publisher, cfg.openSender)
}

func (cfg Config) openSender(ctx context.Context, m topology.Manifest) (publisher.Transport, error) {
	cfg.Consumer.Logger = cfg.Publisher.Logger // the connection logs there
	broker, err := cfg.newBroker(m, m.WorkQueue)
	if err != nil {
		return nil, err
	}
	return rmqtransport.OpenSender(ctx, broker, m)
}

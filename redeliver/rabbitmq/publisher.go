package rabbitmq

import (
	"context"
	"fmt"
	"time"

	transport "github.com/redeliver/terraform-provider-redeliver/internal/consumer/rabbitmq"
	"github.com/redeliver/terraform-provider-redeliver/internal/publisher"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// OpenPublisher connects a publisher to the manifest's topic. It tries once, and returns a *redeliver.BindError if it
// cannot connect. A missing exchange or permission shows at the first Publish. The context bounds opening only.
//
// Messages are persistent, mandatory and confirmed. The publisher shares a connection, and has up to five channels
// for each exchange under load. Its user needs what build_permissions returns for the role publisher, or for
// delayed_publisher if messages have a delay.
//
// It does not use cfg.Handler or cfg.AcceptLoss, and only the Logger of cfg.Consumer.
func OpenPublisher(ctx context.Context, cfg Config) (redeliver.Publisher, error) {
	doc := cfg.Manifest.Contract()
	if doc.Topic == "" {
		return nil, fmt.Errorf("opening a publisher: %w", redeliver.ErrNoManifest)
	}
	broker, err := cfg.broker(doc, doc.WorkQueue)
	if err != nil {
		return nil, fmt.Errorf("opening a publisher: %w", err)
	}
	sender, err := transport.OpenSender(ctx, broker)
	if err != nil {
		return nil, fmt.Errorf("opening a publisher: %w", err)
	}
	return publisher.New(doc, cfg.Publisher, sender, time.Now), nil
}

package rmqadmin

import (
	"context"
	"errors"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// ExchangeReader is a [Client] or a [View].
type ExchangeReader interface {
	Exchange(ctx context.Context, vhost, name string) (LiveExchange, error)
}

// IsMigrating reports whether a queue has an unfinished migration: the exchange through which a migration reroutes the
// queue's messages still exists. After an error, the caller must conclude nothing from a missing queue: its messages
// may be in another queue.
func IsMigrating(ctx context.Context, src ExchangeReader, vhost, queue string) (bool, error) {
	switchExchange, err := src.Exchange(ctx, vhost, rmqtopology.Queue{Name: queue}.Migrating().Switch)
	switch {
	case errors.Is(err, ErrNotFound):
		return false, nil
	case err != nil:
		return false, fmt.Errorf("cannot check whether a migration of queue %q was interrupted: %w. Nothing was changed. "+
			"Try again when the broker is reachable", queue, err)
	}
	_, hasBegun := rmqtopology.OldArguments(switchExchange.Arguments)
	return hasBegun, nil
}

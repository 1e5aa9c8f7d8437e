package handlers

import (
	"context"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Click is the body of a message.
type Click struct {
	ID  string `json:"id"`
	URL string `json:"url"`
}

// InsertClicks returns the Consumer and Handler fields of a broker's Config. insert must skip ids that it already has.
func InsertClicks(insert func(context.Context, []Click) error) (redeliver.Config, redeliver.Handler) {
	handle := func(ctx context.Context, items []redeliver.Item[Click]) ([]redeliver.Outcome, error) {
		rows := make([]Click, len(items))
		for i, item := range items {
			rows[i] = item.Value
		}
		if err := insert(ctx, rows); err != nil {
			return nil, err // the library splits the batch to find the rows that fail
		}
		return redeliver.AckAll(len(items)), nil
	}
	return redeliver.Config{Batch: redeliver.BatchConfig{Size: 100}}, redeliver.JSONBatch(handle)
}

package ops

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer/jsonl"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// ErrIncomplete says that an export ran to its end, but the broker did not deliver every message.
var ErrIncomplete = errors.New("the export is incomplete")

// Export writes the matching messages as JSON Lines and leaves them in the queue. [Peeked.Matched] is how many were
// written. After an error the export is incomplete, and its last line says so, unless the queue was not read at all.
func Export(ctx context.Context, t Topic, role topology.Role, o PeekOptions, to io.Writer) (Peeked, error) {
	w := jsonl.NewWriter(to)
	o.Each = func(msg *Message) error {
		if err := w.Write(msg.Record()); err != nil {
			return fmt.Errorf("writing message %q: %w", msg.ID, err)
		}
		return nil
	}
	got, err := t.Peek(ctx, role, o)
	switch {
	case err != nil && got.Scanned == 0:
		return got, err
	case err == nil && got.Missed > 0:
		err = fmt.Errorf("%w: %s", ErrIncomplete, got.Coverage())
	case err == nil && got.Consumers > 0:
		err = fmt.Errorf("%w: the queue has another consumer", ErrIncomplete)
		got.Notes = append(got.Notes, "another consumer or scan may have had messages; export again when it has stopped.")
	}
	if failed := w.Close(err); err == nil && failed != nil {
		err = fmt.Errorf("writing the last message: %w", failed)
	}
	return got, err
}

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

// The formats of an export. Only JSON Lines keeps messages exactly, and can be imported.
const (
	FormatJSONL = "jsonl"
	FormatCSV   = "csv"
)

// ExportFunc is [Export] or its counterpart for another format.
type ExportFunc func(context.Context, Topic, topology.Role, PeekOptions, io.Writer) (PeekResult, error)

// ExportAs returns the function that exports in a format.
func ExportAs(format string) (ExportFunc, error) {
	switch format {
	case FormatJSONL:
		return Export, nil
	case FormatCSV:
		return exportCSV, nil
	}
	return nil, Invalidf("format %.60q is not known: use jsonl or csv", format)
}

// Export writes the matching messages as JSON Lines and leaves them in the queue. [PeekResult.Matched] is how many were
// written. After an error the export is incomplete, and its last line says so. If the error comes before any message
// was read, nothing is written.
func Export(ctx context.Context, t Topic, role topology.Role, o PeekOptions, to io.Writer) (PeekResult, error) {
	w := jsonl.NewWriter(to)
	return export(ctx, t, role, o, func(msg *Message) error { return w.Write(msg.Record()) }, w.Close)
}

func exportCSV(ctx context.Context, t Topic, role topology.Role, o PeekOptions, to io.Writer) (PeekResult, error) {
	w := &csvWriter{out: to}
	return export(ctx, t, role, o, w.write, w.close)
}

func export(
	ctx context.Context, t Topic, role topology.Role, o PeekOptions, write func(*Message) error, end func(error) error,
) (PeekResult, error) {
	o.Each = func(msg *Message) error {
		if err := write(msg); err != nil {
			return fmt.Errorf("writing message %q: %w", msg.ID, err)
		}
		return nil
	}
	result, err := t.Peek(ctx, role, o)
	switch {
	case err != nil && result.Scanned == 0:
		return result, err
	case err == nil && result.Missed > 0:
		err = fmt.Errorf("%w: %s", ErrIncomplete, result.Coverage())
	case err == nil && result.Consumers > 0:
		err = fmt.Errorf("%w: the queue has another consumer", ErrIncomplete)
		result.Notes = append(result.Notes,
			"another consumer or scan may have had messages; export again when it has stopped.")
	}
	if closeErr := end(err); err == nil && closeErr != nil {
		err = fmt.Errorf("writing the last message: %w", closeErr)
	}
	return result, err
}

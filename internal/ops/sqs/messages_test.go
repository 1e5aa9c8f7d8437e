package sqs

import (
	"context"
	"errors"
	"strings"
	"testing"
)

// TestCaused: an error says why its run has ended, and what else went wrong.
func TestCaused(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancelCause(t.Context())
	interrupted := errors.New("Ctrl-C")
	other := errors.New("the task may go on")
	if err := caused(ctx, other); !errors.Is(err, other) {
		t.Error(err)
	}
	cancel(interrupted)
	for _, err := range []error{ctx.Err(), errors.Join(ctx.Err(), nil)} {
		if got := caused(ctx, err); !errors.Is(got, interrupted) || strings.Contains(got.Error(), "canceled") {
			t.Error(got)
		}
	}
	if got := caused(ctx, errors.Join(ctx.Err(), other)); !errors.Is(got, interrupted) || !errors.Is(got, other) {
		t.Error(got)
	}
	if got := caused(ctx, nil); got != nil {
		t.Error(got)
	}
}

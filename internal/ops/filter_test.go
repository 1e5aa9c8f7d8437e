package ops

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// TestExpressionWithoutEnd: an expression that takes too long on a message ends the run, and is asked of no other message.
func TestExpressionWithoutEnd(t *testing.T) {
	t.Parallel()
	ctx, end := context.WithCancelCause(t.Context())
	defer end(nil)
	f := Filters{Where: "let a = 1..900000; all(1..300, {let x = #; all(a, # + x > 0)})"}
	want, err := f.Filter(ctx, end)
	if err != nil {
		t.Fatal(err)
	}
	msg := &Message{DeadMessage: redeliver.DeadMessage{Message: redeliver.Message{ID: "m1"}}}
	first, second := want(msg), want(msg)
	if first || second || !errors.Is(context.Cause(ctx), errEvaluationTimeout) || f.evalErrors.Failed != 0 {
		t.Errorf("%v, %d misfits", context.Cause(ctx), f.evalErrors.Failed)
	}
	if text := context.Cause(ctx).Error(); !strings.Contains(text, `message "m1"`) || !strings.Contains(text, "longer than 3s") {
		t.Error(text)
	}
}

func TestIDSelectsByThePublishersIDToo(t *testing.T) {
	t.Parallel()
	msg := new(Message)
	msg.ID, msg.Headers = "assigned", map[string]any{redeliver.MessageIDHeader: "order-7"}
	for id, want := range map[string]bool{"assigned": true, "order-7": true, "order-8": false} {
		f := Filters{IDs: []string{id}}
		if filter, err := f.Filter(t.Context(), nil); err != nil || filter(msg) != want || f.MatchedNoID() == want {
			t.Errorf("--id %s: want %t (%v)", id, want, err)
		}
	}
}

package ops

import (
	"context"
	"errors"
	"strings"
	"testing"
)

func TestOnlyATimeoutIsPutOnOneLine(t *testing.T) {
	t.Parallel()

	risks := errors.Join(errors.New("the source may lose messages"), errors.New("the target is full"))
	if got := ExplainTimeout(risks); got.Error() != risks.Error() {
		t.Errorf("a refusal became %q", got)
	}

	timeout := ExplainTimeout(errors.Join(context.DeadlineExceeded, errors.New("the channel is closed")))
	if strings.Contains(timeout.Error(), "\n") || !errors.Is(timeout, context.DeadlineExceeded) {
		t.Errorf("a timeout became %q", timeout)
	}
}

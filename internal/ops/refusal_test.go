package ops

import (
	"context"
	"errors"
	"testing"
)

func TestOnlyAnUnansweredCheckForRefusalsIsReported(t *testing.T) {
	t.Parallel()
	for err, want := range map[error]int{nil: 0, errors.New("NOPERM"): 0, context.DeadlineExceeded: 1} {
		var s Status
		s.ReportRefusal("", err)
		if len(s.Unchecked) != want || len(s.NeedsAttention) > 0 {
			t.Errorf("after %v: %+v", err, s)
		}
	}
}

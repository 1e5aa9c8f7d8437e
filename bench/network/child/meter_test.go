package child

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// play handles these messages, of which 0 and 1 fail and six are healthy.
func play(t *testing.T, numbers ...int) (result Result) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		m := newMeter(Job{
			Messages: 8, Failing: 2, BodySize: NumberDigits,
			Work: time.Millisecond, WarmUp: time.Second, Time: time.Second, StallTime: time.Second,
		})

		for _, number := range numbers {
			err := m.handle(fmt.Appendf(nil, "%0*d", NumberDigits, number))
			if hasFailed := err != nil; hasFailed != (number < 2) {
				t.Errorf("message %d returned %v", number, err)
			}
		}
		result = <-m.result
	})
	return result
}

func TestMeasurementFollowsTheLastFailure(t *testing.T) {
	t.Parallel()
	got := play(t, 0, 2, 3, 4, 1, 5, 6, 7)
	if got.Handled != 3 || got.Succeeded != 6 || got.Rate() != 1000 {
		t.Errorf("got %+v, want 3 of 6 messages measured, at 1,000 a second", got)
	}
}

func TestRunEndsWithAFailure(t *testing.T) {
	t.Parallel()
	if got := play(t, 0, 2, 3, 4, 5, 6, 7, 1); got.IsStalled || got.Succeeded != 6 {
		t.Errorf("got %+v, want 6 successes and no stall", got)
	}
}

func TestStalledConsumerHasNoRate(t *testing.T) {
	t.Parallel()
	if got := play(t, 0, 1, 2, 3, 4, 5); !got.IsStalled || got.Rate() != 0 {
		t.Errorf("got %+v, want a stall and the rate 0", got)
	}
}

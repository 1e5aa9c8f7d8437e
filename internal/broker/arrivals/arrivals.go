// Package arrivals finds out whether a queue still gets messages. A count cannot show that, because a queue whose
// consumers keep up is empty. The package knows no broker.
package arrivals

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// QuietPeriod is how long a queue must get no message before it counts as idle.
const QuietPeriod = 10 * time.Second

// readsPerPeriod is high for a broker that shows a message only while its handler runs. It is a prime, so that the
// reads do not keep step with a publisher's timer.
const readsPerPeriod = 97

// ErrStillArriving says that a queue's publishers have not stopped.
var ErrStillArriving = errors.New("messages still arrive")

// Reading is what a broker shows of a queue's last message.
type Reading struct {
	// Position changes with every message.
	Position string
	// Age is the time since that message. It is 0 if the broker does not tell.
	Age time.Duration
}

// Never is the reading of a queue that is missing, or that has had no message lately.
var Never = Reading{Age: QuietPeriod}

// AwaitQuiet returns once a queue has had no message for the period, which an idle queue shows in one reading.
// Publishers get one period to stop, because the same apply may be stopping them. For a message after that, the error
// is [ErrStillArriving].
func AwaitQuiet(ctx context.Context, period time.Duration, read func(context.Context) (Reading, error)) error {
	start := time.Now()
	last, err := read(ctx)
	if err != nil {
		return err
	}

	// Count from now, so that a slow read is not taken for silence. The age is negative if another clock is ahead.
	quietAt := time.Now().Add(period - max(0, last.Age))
	for time.Now().Before(quietAt) {
		if err := sleep.For(ctx, period/readsPerPeriod); err != nil {
			return fmt.Errorf("waiting for the publishers to stop: %w; raise timeouts.delete, or apply again", err)
		}

		next, err := read(ctx)
		switch {
		case err != nil:
			return err
		case next.Position == last.Position:
		case time.Since(start) > period:
			return ErrStillArriving
		default:
			last = next
			quietAt = time.Now().Add(period)
		}
	}
	return nil
}

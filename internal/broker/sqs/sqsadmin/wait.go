package sqsadmin

import (
	"context"
	"fmt"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// consistentReads is how many reads in a row must show a write before it counts as visible.
const consistentReads = 3

// await polls until several reads in a row show a write, or ctx ends. The function check returns "" if the write is
// visible, and otherwise describes the stale state that it read. Each stale read is logged.
func (c *Client) await(
	ctx context.Context, change, arn string, check func(context.Context) (staleState string, err error),
) error {
	start, pause, freshReads := time.Now(), c.timing.initialPause, 0
	for {
		staleState, err := check(ctx)
		switch {
		case err != nil:
			return err
		case staleState == "":
			freshReads++
			if freshReads == consistentReads {
				return nil
			}
			pause = c.timing.initialPause
		default:
			freshReads = 0
			c.cfg.Progressf(ctx, "waiting until SQS shows "+change, map[string]any{
				"queue": arn, "waited": time.Since(start).Round(time.Second).String(), "sees": staleState,
			})
		}
		if err := sleep.For(ctx, pause); err != nil {
			if staleState == "" {
				staleState = "inconsistent reads"
			}
			return fmt.Errorf("SQS accepted the request but does not show %s of %s after %s (it shows %s): %w; "+
				"raise timeouts, or apply again later",
				change, describeQueue(arn), time.Since(start).Round(time.Second), staleState, err)
		}
		pause = min(pause*3/2, c.timing.maxPause)
	}
}

package sqsadmin

import (
	"context"
	"fmt"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
)

// consistentReads is how many reads in a row must show a write before it counts as visible.
const consistentReads = 3

// await polls until several reads in a row show a write, or ctx ends. check returns "" if the write is visible, and
// otherwise describes what it read. Each stale read is logged.
func (c *Client) await(
	ctx context.Context, what, arn string, check func(context.Context) (instead string, err error),
) error {
	start, pause, seen := time.Now(), c.pace.first, 0
	for {
		instead, err := check(ctx)
		switch {
		case err != nil:
			return err
		case instead == "":
			seen++
			if seen == consistentReads {
				return nil
			}
			pause = c.pace.first
		default:
			seen = 0
			c.cfg.Progressf(ctx, "waiting until SQS shows "+what, map[string]any{"queue": arn, "waited": time.Since(start).Round(time.Second).String(), "sees": instead})
		}
		if err := sleep.For(ctx, pause); err != nil {
			if instead == "" {
				instead = "inconsistent reads"
			}
			return fmt.Errorf("SQS accepted the request but does not show %s of %s after %s (it shows %s): %w; "+
				"raise timeouts, or apply again later",
				what, object(arn), time.Since(start).Round(time.Second), instead, err)
		}
		pause = min(pause*3/2, c.pace.longest)
	}
}

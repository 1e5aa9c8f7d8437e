package consumer

import "github.com/redeliver/terraform-provider-redeliver/internal/retrying"

// pauses says who has paused the consumer.
func (c *Consumer) pauses() (pauses []retrying.Pause) {
	if c.paused {
		pauses = append(pauses, retrying.Pause{By: retrying.ByManifest})
	}
	return pauses
}

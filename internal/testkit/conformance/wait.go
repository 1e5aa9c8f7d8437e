package conformance

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Observable is a consumer of any broker.
type Observable interface {
	Stats() redeliver.Stats
	Health() redeliver.Health
}

// WaitForStats waits until a consumer's statistics satisfy a condition.
func WaitForStats(t *testing.T, c Observable, condition func(redeliver.Stats) bool) {
	t.Helper()
	testkit.WaitFor(t, func() (bool, string) {
		stats := c.Stats()
		return condition(stats), fmt.Sprintf("%+v, health %+v", stats, c.Health())
	})
}

// WaitForHealth waits until a consumer has a status, with a reason or an error that contains the given text.
func WaitForHealth(t *testing.T, c Observable, status redeliver.HealthStatus, reason string) {
	t.Helper()
	testkit.WaitFor(t, func() (bool, string) {
		h := c.Health()
		ok := h.Status == status && strings.Contains(fmt.Sprint(h.Reasons, h.Errors), reason)
		return ok, fmt.Sprintf("health is %+v, want %s: %s", h, status, reason)
	})
}

package sqsops

import (
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
)

// timeCases have the number of selected and undecided messages, of four that were published two hours ago and have
// just failed.
var timeCases = map[string]struct {
	filters             ops.Filters
	selected, undecided int
	// selectedIfKnown applies if the time of failure is known.
	selectedIfKnown int
}{
	"newer, in between":  {ops.Filters{NewerThan: "10m"}, 0, 4, 4},
	"older, in between":  {ops.Filters{OlderThan: "1h"}, 0, 4, 0},
	"newer, before":      {ops.Filters{NewerThan: "3h"}, 4, 0, 4},
	"older, before":      {ops.Filters{OlderThan: "3h"}, 0, 0, 0},
	"older than now":     {ops.Filters{OlderThan: "2100-01-01T00:00:00Z"}, 4, 0, 4},
	"included":           {ops.Filters{OlderThan: "1h", IncludeUndecided: true}, 4, 0, 0},
	"age in between":     {ops.Filters{Where: `age > duration("1h")`}, 0, 4, 0},
	"age before":         {ops.Filters{Where: `age < duration("3h")`}, 4, 0, 4},
	"age in a range":     {ops.Filters{Where: `duration("30m") < age && age < duration("1h")`}, 0, 4, 0},
	"age outside of one": {ops.Filters{Where: `!(duration("30m") < age && age < duration("1h"))`}, 0, 4, 4},
	"age or body":        {ops.Filters{Where: `age > duration("1h") || body != ""`}, 4, 0, 4},
}

func (a *account) expectPurge(filters ops.Filters, selected, undecided int) {
	a.t.Helper()
	filter, err := filters.Filter(a.t.Context(), nil)
	if err != nil {
		a.t.Fatal(err)
	}

	r, err := a.named("orders").Purge(a.t.Context(), dead, ops.PurgeOptions{Filter: filter})
	left := len(a.Messages("dlq" + a.suffix))
	if err != nil || r.Messages != selected || r.Undecided != undecided || left != 4-selected {
		a.t.Errorf("%d left: %+v, %v", left, r, err)
	}
}

func TestTimeOfPublishingIsALowerBound(t *testing.T) {
	t.Parallel()
	for name, c := range timeCases {
		t.Run(name+", redriven", func(t *testing.T) {
			inAccount(t, "", func(_ *testing.T, a *account) {
				_, redrive := a.aboutToFail(4)
				time.Sleep(2 * time.Hour)
				redrive()
				a.expectPurge(c.filters, c.selected, c.undecided)
			})
		})
		t.Run(name+", sent", func(t *testing.T) {
			inAccount(t, "", func(_ *testing.T, a *account) {
				for range 4 {
					a.send("dlq", "order", sentByConsumer(time.Now()))
				}
				a.expectPurge(c.filters, c.selectedIfKnown, 0)
			})
		})
	}
}

// A FIFO queue gives a redriven message a new time.
func TestTimeOfFailureOnFIFO(t *testing.T) {
	inAccount(t, ".fifo", func(_ *testing.T, a *account) {
		a.fail("orders", "o", 4, nil)
		time.Sleep(2 * time.Hour)
		a.expectPurge(ops.Filters{OlderThan: "1h"}, 4, 0)
	})
}

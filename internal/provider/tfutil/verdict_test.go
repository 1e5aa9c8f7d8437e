package tfutil

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/terraform-plugin-go/tfprotov6"
)

// planHazards plans a queue with a hazard for each number, and returns the errors with the numbers of their queues.
func planHazards(t *testing.T, isStrict bool, order []int) (errors []string) {
	t.Helper()
	withWorkers(t, len(order), func(tf *terraform) {
		tf.run.isStrict = isStrict

		var plans sync.WaitGroup
		for _, i := range order {
			ctx, done := tf.run.waiter.Request(tf.t.Context(), "queue", []byte{byte(i)})
			plans.Go(func() {
				defer done()
				hazard := tf.run.HazardDiagnostic(fmt.Sprint("cause ", i%2), "")
				warning := &tfprotov6.Diagnostic{Severity: tfprotov6.DiagnosticSeverityWarning, Summary: hazard.Summary()}

				for _, d := range tf.run.waiter.FailForHazards(ctx, []*tfprotov6.Diagnostic{warning}) {
					if d.Severity == tfprotov6.DiagnosticSeverityError {
						tf.mu.Lock()
						errors = append(errors, fmt.Sprint(d.Summary, " at ", i))
						tf.mu.Unlock()
					}
				}
			})
			synctest.Wait()
			time.Sleep(time.Millisecond)
		}
		plans.Wait()
	})
	return errors
}

func TestAStrictPlanFailsAtTheSameResource(t *testing.T) {
	t.Parallel()
	for seed := range uint64(20) {
		order := rand.New(rand.NewPCG(seed, 0)).Perm(40)

		if got, want := planHazards(t, true, order), []string{"cause 0 at 0", "cause 1 at 0"}; !slices.Equal(got, want) {
			t.Errorf("in the order %v, the errors are %q, want %q", order, got, want)
		}
		if got := planHazards(t, false, order); len(got) > 0 {
			t.Errorf("without strict, the errors are %q", got)
		}
	}
}

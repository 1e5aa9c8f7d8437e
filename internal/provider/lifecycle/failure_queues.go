package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// ErrNoFailureQueue is wrapped by the error about a missing dead-letter or parked queue. Its text is the advice at the
// end of that error.
var ErrNoFailureQueue = errors.New("take the name from the queue's resource, so that the queue is created first")

// AwaitFailureQueues waits for dead-letter and parked queues that the same apply may be creating.
func AwaitFailureQueues(ctx context.Context, names []string, check func(name string) error) error {
	deadline := time.Now().Add(tfutil.FailureQueueWait)
	for _, name := range names {
		for {
			isPastDeadline := time.Now().After(deadline)
			err := check(name)
			if err == nil {
				break
			}
			if isPastDeadline || !errors.Is(err, ErrNoFailureQueue) || sleep.For(ctx, 100*time.Millisecond) != nil {
				return err
			}
		}
	}
	return nil
}

// RefuseMissingFailureQueues refuses the dead-letter and parked queues that neither the plan nor the server has.
func (r *Run) RefuseMissingFailureQueues(ctx context.Context, a Asker, names []string, check func(name string) error) {
	for _, name := range names {
		isPlanned := func() bool { return r.Claims.Has(name, tfutil.Creates|tfutil.Keeps) || r.IsInState(name) }
		if isPlanned() {
			continue
		}

		if err := check(name); errors.Is(err, ErrNoFailureQueue) {
			r.Expect(ctx, a.diags, a.subject, isPlanned, func(_ context.Context, diags *diag.Diagnostics) {
				diags.AddError(fmt.Sprintf("Stream %q does not exist", name),
					topology.Sentence(err)+" Apply will refuse to write the topic without it.")
			})
		}
	}
}

// WarnOfUnmanagedTopic warns if the plan destroys a dead-letter or parked queue whose topic exists on the server but is
// not in this Terraform state. The parameter key identifies the topic in r.Claims, which records the actions that each
// resource plans.
func (r *Run) WarnOfUnmanagedTopic(ctx context.Context, stream, topic, key string, diags *diag.Diagnostics) {
	isManaged := func() bool { return r.IsInState(key) || r.Claims.Has(key, tfutil.Keeps|tfutil.Destroys) }

	subject := fmt.Sprintf("%s %q", r.Store, stream)
	r.Expect(ctx, diags, subject, isManaged, func(_ context.Context, diags *diag.Diagnostics) {
		diags.AddWarning(fmt.Sprintf("%s %q may still be in use", r.capitalizedStore(), stream),
			fmt.Sprintf("Topic %q exists on the server. Ignore this if the plan destroys that topic too. If its consumers "+
				"still send failed messages to this %s, those messages stay in the topic and are redelivered.", topic, r.Store))
	})
}

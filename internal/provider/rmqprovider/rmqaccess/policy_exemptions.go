package rmqaccess

import (
	"context"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/definitions"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/impact"
)

// The keys of [exemptions] in the private state.
const (
	certainQueuesKey  = "excused_queues"
	renamedQueuesKey  = "renamed_queues"
	presumedQueuesKey = "presumed_queues"
	sharedQueuesKey   = "shared_queues"
	guardedQueuesKey  = "guarded_queues"
)

// exemptions are the queues that may discard messages after a policy's delete. The plan passes them to the apply. Only
// certain queues may lose their dead-letter route: the others can outlast an apply that fails.
type exemptions struct {
	// certain queues are destroyed by the same plan, or were idle in the plan of a full destroy.
	certain []string
	// renamed queues have their traffic until another resource moves it.
	renamed []string
	// presumed queues were not settled yet. The plan has passed, so it destroys them or gives them another policy. The
	// apply waits for that, and then exempts only those that are idle.
	presumed []string
	// shared has certain queues of any policy, for [rmqchange.DestroyedQueues].
	shared []string
	// guarded are the certain and shared queues whose topics refuse their delete while messages arrive.
	guarded []rmqchange.Object
}

// certainKeys returns the keys of the certain queues. The name "" stands for the policy's exchanges.
func (e *exemptions) certainKeys(vhost string) (keys []string) {
	for _, queue := range e.certain {
		if queue != "" {
			keys = append(keys, tfutil.ObjectKey("queue", vhost, queue))
		}
	}
	return keys
}

func (e *exemptions) byKey() map[string]*[]string {
	return map[string]*[]string{
		certainQueuesKey: &e.certain, renamedQueuesKey: &e.renamed, presumedQueuesKey: &e.presumed,
		sharedQueuesKey: &e.shared,
	}
}

func (e *exemptions) store(ctx context.Context, private tfutil.PrivateState, diags *diag.Diagnostics) {
	for key, queues := range e.byKey() {
		tfutil.StoreList(ctx, private, key, *queues, diags)
	}
	tfutil.StoreList(ctx, private, guardedQueuesKey, e.guarded, diags)
}

func loadExemptions(ctx context.Context, private tfutil.PrivateState) (e exemptions) {
	for key, queues := range e.byKey() {
		*queues = tfutil.Load[[]string](ctx, private, key)
	}
	e.guarded = tfutil.Load[[]rmqchange.Object](ctx, private, guardedQueuesKey)
	return e
}

// covers reports whether a risk of the kind [impact.Discards] is exempt. isBusy is from [busyQueues].
func (e *exemptions) covers(risk impact.Risk, isBusy map[string]bool) bool {
	switch {
	case slices.Contains(e.certain, risk.Queue):
		return true
	case risk.LosesRoute:
		return false
	case slices.Contains(e.renamed, risk.Queue):
		return true
	default:
		return slices.Contains(e.presumed, risk.Queue) && !isBusy[risk.Queue]
	}
}

// busyQueues says which queues have messages or consumers.
func busyQueues(live definitions.Snapshot) map[string]bool {
	isBusy := map[string]bool{}
	for _, q := range live.Queues {
		hasMessages := q.Messages != nil && *q.Messages > 0
		hasConsumers := q.Consumers != nil && *q.Consumers > 0
		isBusy[q.Name] = hasMessages || hasConsumers
	}
	return isBusy
}

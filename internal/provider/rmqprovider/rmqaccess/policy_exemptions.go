package rmqaccess

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/definitions"
)

// The keys of [exemptions] in the private state.
const (
	certainQueuesKey  = "excused_queues"
	presumedQueuesKey = "presumed_queues"
)

// exemptions are the queues that may discard messages after a policy's delete. The plan passes them to the apply.
type exemptions struct {
	// certain queues are destroyed by the same plan, or were idle in the plan of a full destroy.
	certain []string
	// presumed queues were not planned yet. The plan has passed, so it destroys them or gives them another policy. The
	// apply waits for that, and then exempts only those that are idle.
	presumed []string
}

func (e exemptions) store(ctx context.Context, private tfutil.PrivateState, diags *diag.Diagnostics) {
	for key, queues := range map[string][]string{certainQueuesKey: e.certain, presumedQueuesKey: e.presumed} {
		text, _ := json.Marshal(queues) // strings always encode
		diags.Append(private.SetKey(ctx, key, text)...)
	}
}

func loadExemptions(ctx context.Context, private tfutil.PrivateState) (e exemptions) {
	for key, queues := range map[string]*[]string{certainQueuesKey: &e.certain, presumedQueuesKey: &e.presumed} {
		text, _ := private.GetKey(ctx, key)
		_ = json.Unmarshal(text, queues) // without the key, no queue is exempt
	}
	return e
}

// of returns the exempt queues of a live vhost.
func (e exemptions) of(live definitions.Snapshot) []string {
	isBusy := busyQueues(live)
	idle := slices.DeleteFunc(slices.Clone(e.presumed), func(queue string) bool { return isBusy[queue] })
	return slices.Concat(e.certain, idle)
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

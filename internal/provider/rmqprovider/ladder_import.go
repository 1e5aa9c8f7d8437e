package rmqprovider

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// importDelays fills in a ladder's delays and hold queues from its import id. If the convention names hold queues by
// position instead of by delay, only the user knows the delay of a missing queue. That queue then shows as drift, and
// an update creates it.
func (r *holdLadderResource) importDelays(ctx context.Context, m *holdLadderModel, text string) error {
	if text == "" || m.isCustom() {
		return nil
	}
	delays := strings.Split(text, ",")
	for i, delay := range delays {
		delays[i] = strings.TrimSpace(delay)
	}
	m.Delays = tfutil.StringList(delays...)
	objects, err := m.objects(ctx, r.role, nil)
	m.Queues = holdRefList(objects.HoldRefs())
	return err
}

// warnOfGap warns of hold queues that an import leaves out, because an earlier tier is missing and its delay is
// unknown.
func warnOfGap(m *holdLadderModel, queues []rmqtopology.Queue, refs []rmqtopology.HoldRef, diags *diag.Diagnostics) {
	id := m.identityOf(m.Topic)
	skippedQueues := id.Unrecognised(queues, refs)
	if len(skippedQueues) == 0 {
		return
	}
	delays := append(tfutil.DurationTexts(tierDelays(refs)), missingDelay)
	for _, name := range skippedQueues {
		q := queues[slices.IndexFunc(queues, func(q rmqtopology.Queue) bool { return q.Name == name })]
		if ttl, ok := q.Arguments[rmqtopology.ArgMessageTTL].(int64); ok {
			delays = append(delays, topology.FormatDuration(time.Duration(ttl)*time.Millisecond))
		}
	}
	diags.AddWarning(fmt.Sprintf("Hold queue %q is not imported", skippedQueues[0]),
		fmt.Sprintf("In vhost %q topic %q has more hold queues after a gap in the ladder: %s. The delay of the missing queue is unknown. "+
			"Import with this id, replacing %s with that delay, and the next apply creates the queue:\n  %s", id.VHost,
			id.Topic, topology.QuotedList(skippedQueues), missingDelay,
			m.idOf(id.Topic).WithParam("delays", strings.Join(delays, ","))))
}

// missingDelay is a placeholder for a delay that the user must supply.
const missingDelay = "MISSING"

// tierDelays returns the delay of each tier's first hold queue.
func tierDelays(refs []rmqtopology.HoldRef) (delays []time.Duration) {
	for _, ref := range refs {
		if ref.Shard == 0 {
			delays = append(delays, ref.Delay)
		}
	}
	return delays
}

// importCustomLadder fills in a ladder that is being imported with convention = "custom". Such a ladder is one named
// hold queue. It returns false if there is no such queue.
func (r *holdLadderResource) importCustomLadder(
	ctx context.Context, admin rmqchange.BrokerReader, m *holdLadderModel,
) (bool, error) {
	live, err := rmqchange.ReadArguments(ctx, admin, m.VHost.ValueString(), []string{m.Name.ValueString()})
	if err != nil || len(live) == 0 {
		return false, err
	}
	q, err := m.importCustom(ctx, r.Runtime, m, topology.RoleHold)
	if err == nil && q.Delay == 0 {
		err = fmt.Errorf("queue %q has no message TTL, so it is not a hold queue; import it as a dead-letter queue or a topic", q.Name)
	}
	m.Delays = tfutil.DurationList(q.Delay)
	m.Queues = holdRefList([]rmqtopology.HoldRef{{Name: q.Name, Delay: q.Delay}})
	return true, err
}

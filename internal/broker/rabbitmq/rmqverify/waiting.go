package rmqverify

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
)

// checkStuckDeadLetters finds queues whose messages wait to be dead-lettered to a missing target. A quorum queue that
// dead-letters at least once keeps them and tries again, every three minutes: they are neither ready nor unacked, and
// only the total counts them.
func (v *verification) checkStuckDeadLetters(objects rmqtopology.Objects) {
	for i := range v.report.Objects {
		o := &v.report.Objects[i]
		if o.Kind != verify.Queue || o.Messages == nil {
			continue
		}
		stuckCount := o.Messages.Total - o.Messages.Ready - o.Messages.Unacknowledged
		queueIndex := slices.IndexFunc(objects.Queues, func(q rmqtopology.Queue) bool { return q.Name == o.Name })
		if stuckCount <= 0 || queueIndex < 0 {
			continue
		}
		target := v.missingTarget(objects.Queues[queueIndex], objects)
		if target == "" {
			continue
		}
		o.Status = verify.Drifted
		o.Differences = append(o.Differences, topology.Difference{
			Key: verify.KeyWaiting, Want: "0", Live: strconv.FormatInt(stuckCount, 10), Meaning: topology.ChangesBehaviour,
			Explanation: fmt.Sprintf("No consumer receives the messages that are being dead-lettered to %s, which does "+
				"not exist. RabbitMQ tries again every few minutes.", target),
			Cause: fmt.Sprintf("The queue has %s in that state.", plural.Messages(stuckCount)),
		})
	}
}

// missingTarget names the missing exchange, queue or binding on a queue's dead-letter route. It returns "" if none is
// known to be missing.
func (v *verification) missingTarget(q rmqtopology.Queue, objects rmqtopology.Objects) string {
	exchange, hasRoute := q.Arguments[rmqtopology.ArgDeadLetterExchange].(string)
	key, _ := q.Arguments[rmqtopology.ArgDeadLetterKey].(string)
	isMissing := func(kind verify.Kind, name string) bool {
		return slices.ContainsFunc(v.report.Objects, func(o verify.Object) bool { return o.Kind == kind && o.Name == name && o.Status == verify.Missing })
	}
	switch {
	case !hasRoute:
		return ""
	case exchange != "" && isMissing(verify.Exchange, exchange):
		return fmt.Sprintf("exchange %q", exchange)
	case isMissing(verify.Queue, key):
		return fmt.Sprintf("queue %q", key)
	}
	for _, b := range objects.Bindings {
		if b.Source == exchange && b.RoutingKey == key && isMissing(verify.Binding, b.Describe()) {
			return fmt.Sprintf("queue %q through a binding of exchange %q", b.Destination, exchange)
		}
	}
	return ""
}

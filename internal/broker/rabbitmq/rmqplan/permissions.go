package rmqplan

import (
	"cmp"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// bindingDenied refuses a binding that the provider's user may not create.
func bindingDenied(vhost string, b rmqtopology.Binding) topology.Finding {
	return newRefusal(fmt.Sprintf("The provider's user may not bind to exchange %q", b.Source),
		fmt.Sprintf("Apply would fail to bind %q to it in vhost %q. Give the user the read permission on %q, and the "+
			"write permission on %[1]q.", b.Destination, vhost, b.Source))
}

// newDeadLetterers returns the queues that apply declares with a dead-letter exchange, one for each exchange.
func (r Resource) newDeadLetterers() []rmqtopology.Queue {
	var queues []rmqtopology.Queue
	seen := map[string]bool{}
	for _, q := range r.Objects.Queues {
		exchange, hasExchange := q.Arguments[rmqtopology.ArgDeadLetterExchange].(string)
		if hasExchange && !seen[exchange] && r.isDeclared(q) {
			queues = append(queues, q)
			seen[exchange] = true
		}
	}
	return queues
}

// checkDeadLetterPermissions refuses a queue whose dead-letter exchange the provider's user may not write to.
func (r Resource) checkDeadLetterPermissions(f Facts) Findings {
	var found Findings
	for _, q := range f.DeniedDeadLetterers {
		// An adopted queue is not declared.
		if _, exists := f.Queues.Value[q.Name]; exists && r.isNew(q) {
			continue
		}

		exchange, _ := q.Arguments[rmqtopology.ArgDeadLetterExchange].(string)
		exchange = cmp.Or(exchange, rmqtopology.DefaultExchange)
		found = append(found, newRefusal(fmt.Sprintf("The provider's user may not write to exchange %q", exchange),
			fmt.Sprintf("Apply would fail to declare queue %q in vhost %q. RabbitMQ requires the write permission on a "+
				"queue's dead-letter exchange. Add %q to the user's write pattern.", q.Name, r.VHost, exchange)))
	}
	return found
}

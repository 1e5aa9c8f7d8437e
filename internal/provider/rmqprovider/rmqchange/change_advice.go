package rmqchange

import (
	"context"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/migration"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// policyAdvice gathers the facts for [rmqplan.Step.PolicyAdvice].
func policyAdvice(ctx context.Context, view *rmqadmin.View, vhost string, s rmqplan.Step, queues []string) string {
	policies, err := view.Policies(ctx, vhost)
	live, found, _ := view.FindQueue(ctx, vhost, s.From)
	if err != nil || !found {
		return ""
	}
	return s.PolicyAdvice(vhost, live.Arguments, queues, policies)
}

// AlternateAdvice returns the Terraform code of a policy that gives an exchange its first alternate exchange. It
// returns "" for other edits.
func (rt *Runtime) AlternateAdvice(ctx context.Context, want rmqadmin.LiveExchange) string {
	const key = rmqtopology.ArgAlternateExchange
	view := rt.Admin.View()
	alternate, _ := want.Arguments[key].(string)
	want.Arguments = want.Arguments.Clone()
	delete(want.Arguments, key)
	live, err := view.Exchange(ctx, want.VHost, want.Name)
	policies, listErr := view.Policies(ctx, want.VHost)
	if err != nil || listErr != nil || ExchangeDiffers(live, want) {
		return ""
	}
	return rmqplan.AlternateAdvice(want.VHost, want.Name, alternate, policies)
}

// consumersOf returns who consumes the queue of a step that pauses consumers.
func (rt *Runtime) consumersOf(ctx context.Context, vhost string, s rmqplan.Step) rmqplan.Consumers {
	client, err := rt.ReachableClient()
	if err != nil || !s.PausesConsumers() {
		return rmqplan.NoConsumers
	}
	count, err := client.ConsumerCount(ctx, vhost, s.From)
	if count == 0 && err == nil {
		return rmqplan.NoConsumers
	}
	live, _ := client.Queue(ctx, vhost, s.From) // the checks report errors
	switch {
	case count == 0 && len(live.ConsumerDetails) == 0:
		return rmqplan.NoConsumers
	case migration.AllConsumersRequeue(live):
		return rmqplan.RequeueingConsumers
	default:
		return rmqplan.OtherConsumers
	}
}

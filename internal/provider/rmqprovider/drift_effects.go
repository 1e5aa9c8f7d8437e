package rmqprovider

import (
	"fmt"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// A plan shows a deleted object like a new one, and a changed exchange like an edit. Only a refresh can tell them
// apart, so it states the effect.

func warnOfDeleted(kind, name, vhost string, absence topology.Finding, diags *diag.Diagnostics) {
	detail := fmt.Sprintf("%s In vhost %q %s %q is missing.", absence.Effect, vhost, strings.ToLower(kind), name)
	tfutil.WarnOfDeletion(fmt.Sprintf("%s %q", kind, name), detail, diags)
}

func warnOfChangedExchange(name, vhost string, differences []topology.Difference, diags *diag.Diagnostics) {
	if len(differences) > 0 {
		diags.AddWarning(fmt.Sprintf("Exchange %q was changed outside Terraform", name),
			fmt.Sprintf("In vhost %q this has changed:\n%s", vhost, rmqplan.DescribeDifferences(differences)))
	}
}

// warnOfDeletedQueues reports the queues of a state that the broker lacks.
func (l *lifecycle) warnOfDeletedQueues(state queueModel, liveArgs byQueue, diags *diag.Diagnostics) {
	m := state.part()
	effect := rmqtopology.MissingQueueEffect(topology.Convention(m.Convention.ValueString()), l.role)

	for _, name := range state.queueNames() {
		if liveArgs[name] == nil {
			warnOfDeleted("Queue", name, m.VHost.ValueString(), effect, diags)
		}
	}
}

// liveRoutes is what a refresh has found of a resource's objects.
type liveRoutes struct {
	// exchanges have the form of the state: the name, and any differences in parentheses.
	exchanges []string
	bindings  []rmqtopology.Binding
	queues    byQueue
}

// warnOfRouteDrift reports missing bindings, and missing or changed exchanges. It leaves out a binding that was
// deleted with one of the resource's queues or exchanges.
func (m *partModel) warnOfRouteDrift(want rmqtopology.Objects, live liveRoutes, diags *diag.Diagnostics) {
	vhost := m.VHost.ValueString()
	convention := topology.Convention(m.Convention.ValueString())

	isDeleted := map[string]bool{}
	for _, e := range want.Exchanges {
		properties, found := e.FindInState(live.exchanges)
		warnOfChangedExchange(e.Name, vhost, rmqtopology.DiffExchange(e.Properties(), properties), diags)

		if !found {
			isDeleted[e.Name] = true
			warnOfDeleted("Exchange", e.Name, vhost, rmqtopology.MissingExchangeEffect(convention), diags)
		}
	}

	for _, b := range rmqplan.SubtractBindings(want.Bindings, live.bindings) {
		lacksQueue := b.DestinationType != rmqtopology.BindingToExchange && live.queues[b.Destination] == nil
		if !isDeleted[b.Source] && !lacksQueue {
			warnOfDeleted("Binding", b.Describe(), vhost, want.MissingBindingEffect(convention, b), diags)
		}
	}
}

// warnOfDeletedSharedRoute reports a topic's own binding to a dead-letter or parked queue of another topic.
func (m *topicModel) warnOfDeletedSharedRoute(b rmqtopology.Binding, diags *diag.Diagnostics) {
	targets := rmqtopology.Objects{Queues: []rmqtopology.Queue{
		{Role: topology.RoleDeadLetter, Name: m.DeadLetterQueue.ValueString()},
		{Role: topology.RoleParked, Name: m.ParkedQueue.ValueString()},
	}}

	effect := targets.MissingBindingEffect(topology.Convention(m.Convention.ValueString()), b)
	warnOfDeleted("Binding", b.Describe(), m.VHost.ValueString(), effect, diags)
}

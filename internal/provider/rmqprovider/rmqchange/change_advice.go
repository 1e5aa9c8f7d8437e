package rmqchange

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/migration"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/plural"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// warnOfDefaultExchange warns if publishers may be using the default exchange to reach a work queue that a step
// deletes.
func (rt *Runtime) warnOfDefaultExchange(ctx context.Context, vhost string, s rmqplan.Step, diags *diag.Diagnostics) {
	if s.Role != topology.RoleWork || s.Options.AllowDefaultExchangeLoss || s.Options.Discard {
		return
	}
	// Ignore an error, because the apply watches the queue for such messages anyway.
	n, _ := rt.RabbitMQ.Client.PublishedByName(ctx, vhost)
	if n == 0 {
		return
	}
	diags.AddWarning(fmt.Sprintf("Queue %q may get messages through the default exchange", s.From),
		fmt.Sprintf("Clients have published %d %s by queue name in vhost %q in the last ten minutes. RabbitMQ does not "+
			"say to which queues. Apply watches this queue for some seconds, and fails without deleting it if such a "+
			"message arrives. A rarer publisher can lose a message while the queue does not exist.",
			n, plural.Of(int(n), "message", "messages"), vhost)+rt.policyAdvice(ctx, vhost, s, []string{s.From}))
}

// policyAdvice returns the Terraform code of a policy that has the step's effect on these queues without recreating
// them. It returns "" if there is no such policy.
func (rt *Runtime) policyAdvice(ctx context.Context, vhost string, s rmqplan.Step, queues []string) string {
	view, q := rt.RabbitMQ.Client.View(), s.Queue()
	policies, err := view.Policies(ctx, vhost)
	live, found, _ := view.FindQueue(ctx, vhost, s.From)
	if err != nil || !found || s.Kind != rmqplan.Update || s.Role == topology.RoleHold {
		return ""
	}
	p := q.EquivalentPolicy(live.Arguments, queues, policies)
	if p == nil {
		return ""
	}
	extraLines := ""
	if len(rmqtopology.LossyArguments(topology.Redeliver, p.MergeWithArguments(q.Arguments))) > 0 {
		extraLines = "    allow_message_loss = true # the queue drops messages at this limit\n"
	}
	return formatPolicyAdvice(vhost, "limits_"+q.Name, *p, extraLines)
}

// AlternateAdvice returns the Terraform code of a policy that gives an exchange its first alternate exchange. It
// returns "" for other edits.
func (rt *Runtime) AlternateAdvice(ctx context.Context, want rmqadmin.LiveExchange) string {
	const key = rmqtopology.ArgAlternateExchange
	view, alternate := rt.RabbitMQ.Client.View(), want.Arguments[key]
	want.Arguments = want.Arguments.Clone()
	delete(want.Arguments, key)
	live, err := view.Exchange(ctx, want.VHost, want.Name)
	policies, listErr := view.Policies(ctx, want.VHost)
	if err != nil || listErr != nil || ExchangeDiffers(live, want) {
		return ""
	}
	p := rmqtopology.Policy{
		Name: want.Name + "-alternate", Pattern: "^" + regexp.QuoteMeta(want.Name) + "$", ApplyTo: "exchanges",
		Definition: topology.Arguments{},
	}
	if matches := routes.New(routes.VHost{Policies: policies}).ExchangePolicies(want.Name); len(matches) > 0 {
		p.Definition, p.Priority = matches[0].Definition.Clone(), matches[0].Priority+1
	}
	p.Definition[key] = alternate
	return formatPolicyAdvice(want.VHost, "alternate_"+want.Name, p,
		"    # If this configuration binds a queue to the alternate exchange, list that resource in depends_on.\n")
}

// formatPolicyAdvice formats a policy as a Terraform resource block that ends with extraLines.
func formatPolicyAdvice(vhost, label string, p rmqtopology.Policy, extraLines string) string {
	var text strings.Builder
	fmt.Fprintf(&text, `
A policy makes this edit without recreating anything. Revert the edit, and add or update this resource:
  resource "redeliver_rabbitmq_policy" %q {
    vhost    = %s
    name     = %s
    pattern  = %s
    apply_to = %q
    priority = %d
    definition = {
`, invalidLabelChars.ReplaceAllString(label, "_"), hclValue(vhost), hclValue(p.Name), hclValue(p.Pattern), p.ApplyTo,
		p.Priority)
	definition := p.Definition.Canonical()
	for _, key := range slices.Sorted(maps.Keys(definition)) {
		fmt.Fprintf(&text, "      %s = %s\n", hclValue(key), escapeTemplates.Replace(definition[key]))
	}
	return text.String() + "    }\n" + extraLines + "  }"
}

var (
	invalidLabelChars = regexp.MustCompile(`[^\w-]`)
	// escapeTemplates escapes HCL's template sequences, so that a JSON value is a valid HCL literal.
	escapeTemplates = strings.NewReplacer("${", "$${", "%{", "%%{")
)

func hclValue(text string) string { return escapeTemplates.Replace(topology.CanonicalJSON(text)) }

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

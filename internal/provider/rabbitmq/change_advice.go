package rabbitmq

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/journal"
	"github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/migration"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	rmqtopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/rabbitmq"
)

// describePause says how long a step pauses the queue's consumers. It returns "" if there are none.
func (rt *Runtime) describePause(ctx context.Context, vhost string, s journal.Step) string {
	client, err := rt.asker()
	if err != nil || s.Options.Discard || s.Role == topology.RoleHold {
		return ""
	}
	if consumers, _ := client.ConsumerCount(ctx, vhost, s.From); consumers == 0 { // the checks report errors
		return ""
	}
	text := "\nConsumers pause for up to 20 seconds, plus the time to finish running handlers and to move a backlog."
	waits := "apply repeats that pause, and lets messages flow in between. After a quarter of timeouts.update, it " +
		"pauses them until the wait ends"
	if s.Kind == journal.Move {
		text, waits = "\nConsumers pause until they subscribe to the new queue.", "apply waits for it"
	}
	if live, _ := client.Queue(ctx, vhost, s.From); !migration.ConsumersRelease(live) {
		text += " Some consumers are other clients or older releases. While one keeps a message unacknowledged, such as " +
			"for a retry, " + waits + "."
	}
	return text
}

// warnOfDefaultExchange warns if publishers may be using the name of a work queue that a step deletes.
func (rt *Runtime) warnOfDefaultExchange(ctx context.Context, vhost string, s journal.Step, diags *diag.Diagnostics) {
	if s.Role != topology.RoleWork || s.Options.AllowDefaultExchangeLoss || s.Options.Discard {
		return
	}
	n, _ := rt.RabbitMQ.Client.PublishedByName(ctx, vhost) // the apply watches the queue in any case
	if n == 0 {
		return
	}
	diags.AddWarning(fmt.Sprintf("Queue %q may get messages through the default exchange", s.From),
		fmt.Sprintf("Clients have published %d %s by queue name in vhost %q in the last ten minutes. RabbitMQ does not "+
			"say to which queues. Apply watches this queue for some seconds, and fails without deleting it if such a "+
			"message arrives. A rarer publisher can lose a message while the queue does not exist.",
			n, plural(int(n), "message", "messages"), vhost)+rt.policyAdvice(ctx, vhost, s, []string{s.From}))
}

// policyAdvice prints the policy that makes a step's edit on these queues without recreating them, or returns "".
func (rt *Runtime) policyAdvice(ctx context.Context, vhost string, s journal.Step, queues []string) string {
	view, q := rt.RabbitMQ.Client.View(), s.Queue()
	policies, err := view.Policies(ctx, vhost)
	live, found, _ := view.FindQueue(ctx, vhost, s.From)
	if err != nil || !found || s.Kind != journal.Update || s.Role == topology.RoleHold {
		return ""
	}
	p := q.PolicyInstead(live.Arguments, queues, policies)
	if p == nil {
		return ""
	}
	var text strings.Builder
	fmt.Fprintf(&text, `
A policy makes this edit without recreating the queue. Revert the edit, and add or update this resource:
  resource "redeliver_rabbitmq_policy" %q {
    vhost    = %s
    name     = %s
    pattern  = %s
    apply_to = "queues"
    priority = %d
    definition = {
`, "limits_"+notInLabels.ReplaceAllString(q.Name, "_"), hclValue(vhost), hclValue(p.Name), hclValue(p.Pattern),
		p.Priority)
	definition := p.Definition.Canonical()
	for _, key := range slices.Sorted(maps.Keys(definition)) {
		fmt.Fprintf(&text, "      %s = %s\n", hclValue(key), escapeTemplates.Replace(definition[key]))
	}
	text.WriteString("    }\n")
	if len(rmqtopology.Dropping(topology.Redeliver, p.Over(q.Arguments))) > 0 {
		text.WriteString("    allow_message_loss = true # the queue drops messages at this limit\n")
	}
	return text.String() + "  }"
}

var (
	notInLabels = regexp.MustCompile(`[^\w-]`)
	// escapeTemplates turns JSON into HCL.
	escapeTemplates = strings.NewReplacer("${", "$${", "%{", "%%{")
)

func hclValue(text string) string { return escapeTemplates.Replace(topology.CanonicalJSON(text)) }

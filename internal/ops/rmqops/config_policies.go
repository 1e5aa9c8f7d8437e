package rmqops

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/hcl/v2/hclwrite"
	"github.com/zclconf/go-cty/cty"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops/importconfig"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// policySkipReason returns the reason why no policy resource can manage a policy, or "".
func policySkipReason(p rmqtopology.Policy) string {
	policyText := p.Name + p.Pattern + topology.CanonicalJSON(p.Definition)
	switch {
	case p.Operator:
		return "the provider does not manage operator policies"
	case isQueueOwnedPolicy(p):
		return "it belongs to a queue's resource"
	case len(p.Definition) == 0:
		return "it has no settings"
	case importconfig.Text(policyText).AsString() != policyText:
		return "Terraform would change its text to Unicode form NFC"
	}
	return ""
}

// isQueueOwnedPolicy reports whether a policy's name shows that the provider created it for a single queue, as part of
// that queue's resource.
func isQueueOwnedPolicy(p rmqtopology.Policy) bool {
	return !p.Operator && strings.HasPrefix(p.Name, rmqtopology.OwnPolicyName(""))
}

// writeLimits writes the attributes for the limits in a queue's own policy.
func writeLimits(body *hclwrite.Body, role topology.Role, limits topology.Arguments) {
	for _, key := range slices.Sorted(maps.Keys(limits)) {
		number, _ := limits[key].(int64)

		value := cty.NumberIntVal(number)
		if key == rmqtopology.ArgMessageTTL {
			value = importconfig.Text(rmqtopology.FormatTTL(number))
		}
		body.SetAttributeValue(rmqtopology.LimitAttributes(role)[key], value)
	}
}

func (w *configWriter) policyLabel(name string) string {
	if w.policyLabels[name] == "" {
		w.policyLabels[name] = w.LabelOf("policy", name)
	}
	return w.policyLabels[name]
}

// writeDependsOn writes a resource's depends_on attribute: the given dependencies, and the policies that match its
// queues. Terraform then plans those policies first, so the resource's plan can take their changes into account.
func (w *configWriter) writeDependsOn(
	body *hclwrite.Body, queues []rmqtopology.Queue, dependencies ...hclwrite.Tokens,
) {
	var labels []string
	for _, q := range queues {
		for _, p := range q.OtherPolicies(w.policies.Policies(q.Name), "") {
			if policySkipReason(p) == "" {
				labels = append(labels, w.policyLabel(p.Name))
			}
		}
	}
	slices.Sort(labels)
	for _, label := range slices.Compact(labels) {
		dependencies = append(dependencies, hclwrite.TokensForTraversal(importconfig.Traversal(typePolicy, label)))
	}
	if len(dependencies) > 0 {
		body.SetAttributeRaw("depends_on", multilineList(dependencies))
	}
}

// writePolicies writes all policies, or only the policies that the configuration's queues depend on.
func (w *configWriter) writePolicies(includeAll bool) {
	sorted := slices.SortedFunc(slices.Values(w.index.Policies), func(a, b rmqtopology.Policy) int {
		return strings.Compare(a.Name, b.Name)
	})
	for _, p := range sorted {
		switch reason := policySkipReason(p); {
		case isQueueOwnedPolicy(p):
			queue := strings.TrimPrefix(p.Name, rmqtopology.OwnPolicyName(""))
			if !w.isManaged[destination{name: queue}] {
				w.skipPolicy(p, fmt.Sprintf("it belongs to queue %q, which is not imported", queue))
			}
		case reason != "":
			w.skipPolicy(p, reason)
		case includeAll || w.policyLabels[p.Name] != "":
			w.writePolicy(p)
		default:
			w.skipPolicy(p, "it matches no imported queue; add custom to --convention")
		}
	}
}

func (w *configWriter) skipPolicy(p rmqtopology.Policy, reason string) {
	w.Notes = append(w.Notes, fmt.Sprintf("%s is skipped: %s", p, reason))
}

func (w *configWriter) writePolicy(p rmqtopology.Policy) {
	body := w.Import(
		typePolicy,
		w.policyLabel(p.Name),
		importconfig.EscapeID(w.index.VHost)+"/"+importconfig.EscapeID(p.Name),
	)
	body.SetAttributeValue("name", importconfig.Text(p.Name))
	body.SetAttributeValue("vhost", importconfig.Text(w.index.VHost))
	body.SetAttributeValue("pattern", importconfig.Text(p.Pattern))
	if p.ApplyTo != "all" {
		importconfig.SetText(body, "apply_to", p.ApplyTo)
	}
	if p.Priority != 0 {
		body.SetAttributeValue("priority", cty.NumberIntVal(int64(p.Priority)))
	}
	w.writeArguments(body, "definition", p.Definition)
}

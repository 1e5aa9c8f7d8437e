package rmqplan

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// AlternateAdvice returns the Terraform code of a policy that gives an exchange an alternate exchange.
func AlternateAdvice(vhost, exchange, alternate string, policies []rmqtopology.Policy) string {
	p := rmqtopology.Policy{
		Name: exchange + "-alternate", Pattern: "^" + regexp.QuoteMeta(exchange) + "$", ApplyTo: "exchanges",
		Definition: topology.Arguments{},
	}
	if matches := routes.New(routes.VHost{Policies: policies}).ExchangePolicies(exchange); len(matches) > 0 {
		p.Definition, p.Priority = matches[0].Definition.Clone(), matches[0].Priority+1
	}
	p.Definition[rmqtopology.ArgAlternateExchange] = alternate
	return formatPolicyAdvice(vhost, "alternate_"+exchange, p,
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

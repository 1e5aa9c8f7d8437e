package rmqadmin

import (
	"context"
	"errors"
	"fmt"
	"html"
	"net/http"
	"slices"
	"strings"

	rabbithole "github.com/michaelklishin/rabbit-hole/v3"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/definitions"
)

type wirePolicy struct {
	Name       string             `json:"name"`
	Pattern    string             `json:"pattern"`
	ApplyTo    string             `json:"apply-to"`
	Priority   int                `json:"priority"`
	Definition topology.Arguments `json:"definition"`
}

// maxConcurrentPolicyWrites is how many policies are written at the same time. For each write the broker compares every
// queue of the vhost with every policy. It handles writes serially, so concurrent requests would time out.
const maxConcurrentPolicyWrites = 1

func describePolicy(name string) string { return fmt.Sprintf("policy %q", name) }

// PutPolicy creates or updates a policy, but not an operator policy. When it returns, the matching queues have the new
// settings. It needs the user tag "policymaker".
func (c *Client) PutPolicy(ctx context.Context, vhost string, p rmqtopology.Policy) (err error) {
	x := c.newCall(ctx, opCreate, object{kindPolicy, p.Name}, vhost)
	if p.Operator {
		return fmt.Errorf("cannot create operator policy %q in vhost %q as a policy", p.Name, vhost)
	}
	p = p.On(c.cachedBroker().Version)
	if err := acquire(ctx, c.policyWrites); err != nil {
		return x.newError(nil, 0, err)
	}
	defer release(c.policyWrites)
	defer func() { c.view.onPolicyWritten(vhost, p.Name, &p, err) }()
	return x.finish(x.api().PutPolicy(vhost, p.Name, rabbithole.Policy{
		Vhost: vhost, Name: p.Name, Pattern: p.Pattern, ApplyTo: p.ApplyTo, Priority: p.Priority, Definition: rabbithole.PolicyDefinition(p.Definition),
	}))
}

// DeletePolicy deletes a policy, which may be gone already. It needs the user tag "policymaker".
func (c *Client) DeletePolicy(ctx context.Context, vhost, name string) (err error) {
	x := c.newCall(ctx, opDelete, object{kindPolicy, name}, vhost)
	if err := acquire(ctx, c.policyWrites); err != nil {
		return x.newError(nil, 0, err)
	}
	defer release(c.policyWrites)
	defer func() { c.view.onPolicyWritten(vhost, name, nil, err) }()
	return ignoreNotFound(x.finish(x.api().DeletePolicy(vhost, name)))
}

// MayWritePolicies reports whether the user has a tag that allows writing policies. The broker is asked once.
func (c *Client) MayWritePolicies(ctx context.Context) (bool, error) {
	tags, err := c.view.userTags.value(ctx)
	return slices.Contains(tags, "policymaker") || slices.Contains(tags, "administrator"), err
}

// Policies lists the policies of a vhost, and its operator policies after them. Every user with the tag "management"
// and a permission in the vhost may see both, so that a refusal is an error like any other. Treating it as "no
// policies" would hide dead-letter routes.
//
// It lists the queues too if policies may tie. That list is current, while a single queue's statistics lag by some
// seconds (measured on 3.10 and 4.3).
func (c *Client) Policies(ctx context.Context, vhost string) ([]rmqtopology.Policy, error) {
	policies, err := c.listPolicies(ctx, vhost)
	if err != nil || !rmqtopology.MayTie(policies) {
		return policies, err
	}

	queues, _ := c.Queues(ctx, vhost) // without the list, a tie stays undecided
	reports := map[string]rmqtopology.Report{}
	for _, q := range queues {
		reports[q.Name] = rmqtopology.Report{Policy: q.Policy, OperatorPolicy: q.OperatorPolicy}
	}

	for i, p := range policies {
		policies[i] = p.WithReports(reports)
	}
	return policies, nil
}

func (c *Client) listPolicies(ctx context.Context, vhost string) ([]rmqtopology.Policy, error) {
	var out []rmqtopology.Policy
	for _, isOperator := range []bool{false, true} {
		name, path := "the policies", "policies"
		if isOperator {
			name, path = "the operator policies", "operator-policies"
		}
		response, err := get[[]wirePolicy](c.newCall(ctx, opList, object{name: name}, vhost), nil, path, vhost)
		if err != nil {
			return nil, err
		}
		for _, w := range response {
			out = append(out, rmqtopology.Policy{
				Name: w.Name, Pattern: w.Pattern, ApplyTo: w.ApplyTo, Priority: w.Priority, Definition: w.Definition,
				Operator: isOperator,
			}.On(c.cachedBroker().Version).Compiled(definitions.ReadPattern))
		}
	}
	return out, nil
}

// ValidatePolicy returns the reasons why RabbitMQ would refuse a policy, or "". It writes nothing: the request has an
// invalid priority, and RabbitMQ lists every mistake in its answer (measured on 3.10 and 4.3).
func (c *Client) ValidatePolicy(ctx context.Context, vhost string, p rmqtopology.Policy) (refusal string, err error) {
	body := struct {
		wirePolicy
		Priority string `json:"priority"`
	}{wirePolicy{Name: p.Name, Pattern: p.Pattern, ApplyTo: p.ApplyTo, Definition: p.Definition}, "invalid"}
	err = put(ctx, c, object{kindPolicy, p.Name}, body, "policies", vhost, p.Name)
	var apiErr *Error
	if !errors.As(err, &apiErr) || apiErr.Status != http.StatusBadRequest {
		return "", err
	}
	var reasons []string
	for line := range strings.Lines(strings.ReplaceAll(html.UnescapeString(apiErr.Reason), "\n ", " ")) {
		line = strings.Join(strings.Fields(line), " ")
		if line != "" && line != "Validation failed" && !strings.HasPrefix(line, "priority ") {
			reasons = append(reasons, line)
		}
	}
	return strings.NewReplacer(`<<"`, `"`, `">>`, `"`).Replace(strings.Join(reasons, "; ")), nil
}

package provider

import (
	"context"

	"github.com/hashicorp/terraform-plugin-framework/function"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
)

// policyDigestFunction computes the digest that consumers report for a manifest.
type policyDigestFunction struct{}

func newPolicyDigestFunction() function.Function { return policyDigestFunction{} }

func (policyDigestFunction) Metadata(_ context.Context, _ function.MetadataRequest, resp *function.MetadataResponse) {
	resp.Name = "policy_digest"
}

func (policyDigestFunction) Definition(
	_ context.Context, _ function.DefinitionRequest, resp *function.DefinitionResponse,
) {
	resp.Definition = function.Definition{
		Summary: "The digest that consumers report while they use a manifest",
		MarkdownDescription: "Computes 12 hexadecimal digits from the whole manifest, including its retry policy and a " +
			"pause. Consumers report the same digest in their health and in the metric `redeliver_policy_info`.",
		Parameters: []function.Parameter{
			function.StringParameter{Name: "manifest", MarkdownDescription: "The `manifest` of a topic."},
		},
		Return: function.StringReturn{},
	}
}

func (policyDigestFunction) Run(ctx context.Context, req function.RunRequest, resp *function.RunResponse) {
	var text string
	if resp.Error = req.Arguments.Get(ctx, &text); resp.Error != nil {
		return
	}
	manifest, err := brokers.All.Decode([]byte(text))
	if err != nil {
		resp.Error = argumentError(0, err)
		return
	}
	resp.Error = resp.Result.Set(ctx, manifest.PolicyDigest())
}

package provider

import (
	"context"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/function"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

var iamPolicyAttrTypes = map[string]attr.Type{"document": types.StringType, "notes": types.ListType{ElemType: types.StringType}}

// buildIAMPolicyFunction computes the least-privilege IAM policy for a role on an SQS topic.
var buildIAMPolicyFunction = providerFunction{
	name: "build_iam_policy", run: buildIAMPolicy,
	definition: function.Definition{
		Summary: "The least-privilege IAM policy for a role on an Amazon SQS topic",
		MarkdownDescription: "Computes an identity-based IAM policy from a manifest and a role. The result is an object with `document`, " +
			"the policy as JSON, and `notes`, which explains what it allows and omits. By default a consumer cannot send messages. " +
			"If a queue has its own KMS key, the policy allows use of that key. For several topics, use " +
			"[`combine_permissions`](combine_permissions.md): two results for one role repeat their `Sid`s, which IAM refuses.",
		Parameters: []function.Parameter{
			function.StringParameter{Name: "manifest", MarkdownDescription: "The `manifest` of a topic on SQS."},
			function.StringParameter{Name: "role", MarkdownDescription: "`consumer`, " +
				"`lambda` (a consumer on AWS Lambda), `publisher`, " +
				"`delayed_publisher` (a publisher that also delays messages) or `operator`."},
		},
		Return: function.ObjectReturn{AttributeTypes: iamPolicyAttrTypes},
	},
}

func buildIAMPolicy(ctx context.Context, args function.ArgumentsData) (attr.Value, *function.FuncError) {
	manifest, role, argErr := manifestAndRole(ctx, args, sqstopology.Name)
	if argErr != nil {
		return nil, argErr
	}
	document, notes, err := sqstopology.IAMPolicy(manifest, role)
	if err != nil {
		return nil, argumentError(1, err)
	}
	return types.ObjectValueMust(iamPolicyAttrTypes, map[string]attr.Value{
		"document": types.StringValue(document), "notes": tfutil.StringList(notes...),
	}), nil
}

package provider

import (
	"cmp"
	"context"
	"errors"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/function"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

var iamPolicyAttrTypes = map[string]attr.Type{"document": types.StringType, "notes": types.ListType{ElemType: types.StringType}}

// buildIAMPolicyFunction computes the least-privilege IAM policy for a role on an SQS or MSK topic.
var buildIAMPolicyFunction = providerFunction{
	name: "build_iam_policy", run: buildIAMPolicy,
	definition: function.Definition{
		Summary: "The least-privilege IAM policy for a role on a topic on Amazon SQS or MSK",
		MarkdownDescription: "Computes an identity-based IAM policy from a manifest and a role. The result is an object with `document`, " +
			"the policy as JSON, and `notes`, which explains what it allows and omits. " +
			"If a queue has its own KMS key, the policy allows use of that key. " +
			"For several topics on SQS, use " +
			"[`combine_permissions`](combine_permissions.md): two results for one role repeat their `Sid`s, which IAM refuses.",
		Parameters: []function.Parameter{
			function.StringParameter{Name: "manifest", MarkdownDescription: "The `manifest` of a topic on SQS or Kafka."},
			function.StringParameter{Name: "role", MarkdownDescription: "`consumer`, " +
				"`lambda` (a consumer on AWS Lambda), `publisher`, " +
				"`delayed_publisher` (a publisher that also delays messages) or `operator`."},
		},
		VariadicParameter: function.StringParameter{Name: "cluster", MarkdownDescription: "For a topic on Kafka, " +
			"the ARN of its MSK cluster. Without it, the policy allows these topics and groups on every cluster."},
		Return: function.ObjectReturn{AttributeTypes: iamPolicyAttrTypes},
	},
}

func buildIAMPolicy(ctx context.Context, args function.ArgumentsData) (attr.Value, *function.FuncError) {
	var clusters []string
	manifest, role, argErr := manifestAndRole(ctx, args, sqstopology.Name, kafkatopology.Name)
	if argErr = cmp.Or(argErr, args.GetArgument(ctx, 2, &clusters)); argErr != nil {
		return nil, argErr
	}
	g, err := brokers.All.Grant(manifest, role)
	switch broker, _ := brokers.All.Find(manifest.Broker); {
	case err != nil:
		return nil, argumentError(1, err)
	case broker.IAMGrant != nil && len(clusters) < 2:
		const anyCluster = "arn:*:kafka:*:*:cluster/*/*"
		g, err = broker.IAMGrant(append(clusters, anyCluster)[0], g.For...)
	case len(clusters) > 0:
		err = errors.New("there are too many arguments: only a topic on Kafka takes a cluster, and only one")
	}
	if err != nil {
		return nil, argumentError(2, err)
	}
	return types.ObjectValueMust(iamPolicyAttrTypes, map[string]attr.Value{
		"document": types.StringValue(g.Policy), "notes": tfutil.StringList(g.Notes...),
	}), nil
}

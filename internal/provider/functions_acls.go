package provider

import (
	"context"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/function"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

var aclType = types.ObjectType{AttrTypes: map[string]attr.Type{
	"resource_type": types.StringType, "resource_name": types.StringType, "operation": types.StringType,
}}

// buildACLsFunction computes the minimum ACLs that a role needs on a Kafka topic.
var buildACLsFunction = providerFunction{
	name: "build_acls", run: buildACLs,
	definition: function.Definition{
		Summary: "The least-privilege ACLs for a role on an Apache Kafka topic",
		MarkdownDescription: "Computes a list of ACLs from a manifest and a role. Each has a `resource_type` (`Topic` or " +
			"`Group`), a `resource_name` and an `operation`. Add each as an `Allow` ACL with the pattern type `Literal`. " +
			"For several topics, use [`combine_permissions`](combine_permissions.md).",
		Parameters: []function.Parameter{
			function.StringParameter{Name: "manifest", MarkdownDescription: "The `manifest` of a topic on Kafka."},
			function.StringParameter{Name: "role", MarkdownDescription: "`consumer`, `publisher` or `operator`."},
		},
		Return: function.ListReturn{ElementType: aclType},
	},
}

func buildACLs(ctx context.Context, args function.ArgumentsData) (attr.Value, *function.FuncError) {
	manifest, role, argErr := manifestAndRole(ctx, args, kafkatopology.Name)
	if argErr != nil {
		return nil, argErr
	}
	acls, err := kafkatopology.ACLs(manifest, role)
	if err != nil {
		return nil, argumentError(1, err)
	}
	elements := make([]attr.Value, len(acls))
	for i, acl := range acls {
		elements[i] = types.ObjectValueMust(aclType.AttrTypes, map[string]attr.Value{
			"resource_type": types.StringValue(acl.ResourceType), "resource_name": types.StringValue(acl.ResourceName),
			"operation": types.StringValue(acl.Operation),
		})
	}
	return types.ListValueMust(aclType, elements), nil
}

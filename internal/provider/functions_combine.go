package provider

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/function"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
)

var combinedAttrTypes = map[string]attr.Type{
	"configure": types.StringType, "write": types.StringType, "read": types.StringType, "document": types.StringType,
	"notes": types.ListType{ElemType: types.StringType},
}

// combinePermissionsFunction computes one user's permissions on several topics.
var combinePermissionsFunction = providerFunction{
	name: "combine_permissions", run: combinePermissions,
	definition: function.Definition{
		Summary: "The minimum permissions of a service with several topics or roles",
		MarkdownDescription: "Computes one user's permissions on topics of one broker. For RabbitMQ, the result has the " +
			"patterns `configure`, `write` and `read`, and the topics must share a vhost. For the other brokers it has " +
			"`document`: an IAM policy for Amazon SQS, a user's `permissions` for NATS and a list of ACLs for Kafka, each as " +
			"JSON, or the rules for `ACL SETUSER` on Redis. `notes` lists caveats.",
		Parameters: []function.Parameter{function.ListParameter{
			Name: "grants", MarkdownDescription: "Each topic's `manifest`, and the service's `roles` on it.",
			ElementType: types.ObjectType{AttrTypes: map[string]attr.Type{
				"manifest": types.StringType, "roles": types.ListType{ElemType: types.StringType},
			}},
		}},
		Return: function.ObjectReturn{AttributeTypes: combinedAttrTypes},
	},
}

// topicRoles is an element of the parameter grants.
type topicRoles struct {
	Manifest string                `tfsdk:"manifest"`
	Roles    []topology.AccessRole `tfsdk:"roles"`
}

func combinePermissions(ctx context.Context, args function.ArgumentsData) (attr.Value, *function.FuncError) {
	var topics []topicRoles
	if err := args.Get(ctx, &topics); err != nil {
		return nil, err
	}
	g, err := combine(topics)
	if err != nil {
		return nil, argumentError(0, err)
	}
	return types.ObjectValueMust(combinedAttrTypes, map[string]attr.Value{
		"configure": tfutil.OptionalText(g.Configure), "write": tfutil.OptionalText(g.Write),
		"read": tfutil.OptionalText(g.Read), "document": tfutil.OptionalText(g.Policy + g.Rules),
		"notes": tfutil.StringList(g.Notes...),
	}), nil
}

func combine(topics []topicRoles) (topology.Grant, error) {
	var grants []topology.Grant
	for _, topic := range topics {
		m, err := brokers.All.Decode([]byte(topic.Manifest))
		if err != nil {
			return topology.Grant{}, err
		}
		for _, role := range topic.Roles {
			g, err := brokers.All.Grant(m, role)
			if err != nil {
				return g, err
			}
			grants = append(grants, g)
		}
	}
	switch grants = brokers.All.Combine(grants); len(grants) {
	case 0:
		return topology.Grant{}, errors.New("the list has no role: name at least one topic and one role")
	case 1:
		return grants[0], nil
	}
	a, b := grants[0].For[0].Manifest, grants[1].For[0].Manifest
	return topology.Grant{}, fmt.Errorf("topic %q is %s, and topic %q is %s: call the function once for each",
		a.Topic, brokers.All.Location(a), b.Topic, brokers.All.Location(b))
}

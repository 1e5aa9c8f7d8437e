package rmqprovider

import (
	"context"

	"github.com/hashicorp/terraform-plugin-framework/action"
	"github.com/hashicorp/terraform-plugin-framework/datasource"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqaccess"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqconfig"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Runtime is the state that the resources of one Terraform plan or apply share.
type Runtime = rmqconfig.Runtime

// Service is RabbitMQ's part of the provider.
func Service() tfutil.Service {
	return tfutil.Service{
		Name: "rabbitmq", Schema: rmqconfig.Schema,
		Configure: func(ctx context.Context, object types.Object, s tfutil.Setup) (any, diag.Diagnostics) {
			rt := rmqconfig.NewRuntime(s.NewRun())
			return rt, rt.ConfigureRabbitMQ(ctx, object, s.Getenv, s.Version)
		},
		Resources: []func() resource.Resource{
			func() resource.Resource { return newTopicResource() },
			func() resource.Resource { return newHoldLadderResource() },
			func() resource.Resource { return newFailureQueueResource(topology.RoleDeadLetter) },
			func() resource.Resource { return newFailureQueueResource(topology.RoleParked) },
			func() resource.Resource { return newExchangeResource() },
			func() resource.Resource { return newBindingResource() },
			rmqaccess.NewVHostResource, rmqaccess.NewUserResource, rmqaccess.NewPermissionsResource, rmqaccess.NewPolicyResource,
		},
		DataSources:   []func() datasource.DataSource{newQueueDataSource, newTopologyDataSource},
		ListResources: listResources(),
		Actions:       []func() action.Action{newReplayAction},
	}
}

package provider

import (
	"context"

	"github.com/hashicorp/terraform-plugin-framework/action"
	"github.com/hashicorp/terraform-plugin-framework/datasource"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"
)

// rabbitMQService is RabbitMQ's part of the provider.
func rabbitMQService() Service {
	return Service{
		Name: "rabbitmq", Schema: rabbitMQSchema,
		Configure: func(ctx context.Context, object types.Object, s Setup) (any, diag.Diagnostics) {
			rt := newRuntime(newRun(s.Convention, s.ConsumerGroup))
			rt.rabbitMQ.statistics = s.Statistics
			return rt, rt.configureRabbitMQ(ctx, object, s.Getenv, s.Version)
		},
		Resources: []func() resource.Resource{
			newTopicResource, newHoldLadderResource, newDeadLetterQueueResource, newParkedQueueResource, newExchangeResource, newBindingResource,
		},
		DataSources:   []func() datasource.DataSource{newQueueDataSource, newTopologyDataSource},
		ListResources: listResources(),
		Actions:       []func() action.Action{newReplayAction},
	}
}

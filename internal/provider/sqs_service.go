package provider

import (
	"context"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"
)

// sqsService is Amazon SQS's part of the provider.
func sqsService() Service {
	return Service{
		Name: "sqs", Schema: sqsSchema,
		Configure: func(ctx context.Context, object types.Object, s Setup) (any, diag.Diagnostics) {
			rt := &sqsRuntime{run: newRun(s.Convention, s.ConsumerGroup)}
			return rt, rt.configureSQS(ctx, object, s.Version)
		},
		Resources:     []func() resource.Resource{newSQSTopicResource, newSQSDeadLetterQueueResource, newSQSParkedQueueResource},
		ListResources: sqsListResources(),
	}
}

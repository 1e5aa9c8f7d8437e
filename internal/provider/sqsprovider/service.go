package sqsprovider

import (
	"context"

	"github.com/hashicorp/terraform-plugin-framework/datasource"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// Service is Amazon SQS's part of the provider.
func Service() tfutil.Service {
	return tfutil.Service{
		Name: "sqs", Schema: configSchema,
		Configure: func(_ context.Context, object types.Object, s tfutil.Setup) (any, diag.Diagnostics) {
			rt := &runtime{
				Run:            s.NewRun(),
				liveAttributes: map[string]sqstopology.Attributes{}, plannedAttributes: map[string]sqstopology.Attributes{},
				storedAttributes: map[string]sqstopology.Attributes{},
				shortenedQueues:  map[string]bool{},
				isDestroy:        s.IsDestroy,
				kmsKeys:          map[string]plannedKey{},
				deadLetterChecks: map[string][]deadLetterCheck{}, failureQueueNames: map[failureQueueKey]string{},
			}
			return rt, rt.configure(object, s)
		},
		Resources: []func() resource.Resource{
			func() resource.Resource { return newTopicResource() },
			func() resource.Resource { return newFailureQueueResource(topology.RoleDeadLetter) },
			func() resource.Resource { return newFailureQueueResource(topology.RoleParked) },
		},
		DataSources:   []func() datasource.DataSource{newQueueDataSource, newTopologyDataSource},
		ListResources: listResources(),
	}
}

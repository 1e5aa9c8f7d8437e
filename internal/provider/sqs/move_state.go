package sqs

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/resource"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// The source of a moved block: the end of the AWS provider's address in any registry, and its queue resource.
const (
	awsProvider = "/aws"
	awsQueue    = "aws_sqs_queue"
)

var (
	_ resource.ResourceWithMoveState = (*topicResource)(nil)
	_ resource.ResourceWithMoveState = (*failureQueueResource)(nil)
)

func (r *topicResource) MoveState(context.Context) []resource.StateMover {
	return mover(topology.RoleWork, topicForm, r.imported)
}

func (r *failureQueueResource) MoveState(context.Context) []resource.StateMover {
	return mover(r.role, failureQueueForm, r.imported)
}

// mover turns the state of an aws_sqs_queue into that of an import; the next refresh reads the rest from SQS. A move
// cannot see the configuration, so it chooses the custom convention, which the plan can change to any other in place.
func mover[Model any](role topology.Role, form tfutil.IdentityForm, imported func(importedQueue) *Model) []resource.StateMover {
	return []resource.StateMover{{StateMover: func(ctx context.Context, req resource.MoveStateRequest, resp *resource.MoveStateResponse) {
		if req.SourceTypeName != awsQueue || !strings.HasSuffix(req.SourceProviderAddress, awsProvider) || req.SourceRawState == nil {
			return // Terraform reports that the move is not supported
		}
		var source struct {
			ARN string `json:"arn"`
		}
		var queue importedQueue
		err := json.Unmarshal(req.SourceRawState.JSON, &source)
		if err == nil {
			queue, err = queueAt(source.ARN, role, topology.Names{Convention: topology.Custom})
		}
		if err != nil {
			tfutil.AddError(&resp.Diagnostics, "Could not move the state",
				fmt.Errorf("the state of the %s names no queue: %w. Use a removed block with destroy = false and an import block instead", awsQueue, err))
			return
		}
		resp.Diagnostics.Append(resp.TargetState.Set(ctx, imported(queue))...)
		form.Identify(ctx, &resp.TargetState, resp.TargetIdentity, &resp.Diagnostics)
	}}}
}

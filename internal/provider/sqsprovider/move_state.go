package sqsprovider

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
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

func (r *topicResource) MoveState(context.Context) []resource.StateMover {
	return stateMovers(topology.RoleWork, topicForm, r.importedState)
}

func (r *failureQueueResource) MoveState(context.Context) []resource.StateMover {
	return stateMovers(r.role, failureQueueForm, r.importedState)
}

// stateMovers turns the state of an aws_sqs_queue into that of an import; the next refresh reads the rest from SQS. A
// move cannot see the configuration, so it chooses the custom convention, which the plan can change to any other in
// place.
func stateMovers[Model any](
	role topology.Role, form tfutil.IdentityForm, importedState func(importedQueue) *Model,
) []resource.StateMover {
	return []resource.StateMover{{StateMover: func(ctx context.Context, req resource.MoveStateRequest, resp *resource.MoveStateResponse) {
		isAWS := strings.HasSuffix("/"+req.SourceProviderAddress, awsProvider) // OpenTofu 1.11 sends only "aws"
		if req.SourceTypeName != awsQueue || !isAWS || req.SourceRawState == nil {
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
		resp.Diagnostics.Append(resp.TargetState.Set(ctx, importedState(queue))...)
		resp.Diagnostics.Append(resp.TargetPrivate.SetKey(ctx, movedKey, []byte("true"))...)
		form.SetIdentity(ctx, &resp.TargetState, resp.TargetIdentity, &resp.Diagnostics)
	}}}
}

// movedKey marks, in the private state, a resource that was an aws_sqs_queue.
const movedKey = "moved"

// isMoving reports whether this run moves the resource.
func isMoving(ctx context.Context, private tfutil.PrivateState) bool {
	marker, _ := private.GetKey(ctx, movedKey)
	return marker != nil && tfutil.IsImporting(ctx, private)
}

const useURLAdvice = "This resource's id is an ARN, but the id of an aws_sqs_queue is a URL. " +
	"Change each reference such as queue_url = X.id to X.url before you apply. " +
	"Otherwise Terraform replaces an aws_sqs_queue_policy, " +
	"which removes the access policy and then fails."

// warnOfMove warns of the references that a move breaks, and of the tags that a move or an import removes.
func (p *resourcePlan) warnOfMove(ctx context.Context, private tfutil.PrivateState) {
	if p.state == nil || !tfutil.WasImported(ctx, private) || p.rt.Applying.Load() {
		return
	}
	name, diags := p.state.queueName(), &p.resp.Diagnostics
	if isMoving(ctx, private) {
		diags.AddWarning("A moved queue's id is no longer its URL",
			fmt.Sprintf("Queue %q moves here. %s", name, useURLAdvice))
	}
	droppedTags := p.state.TagsAll.Elements()
	for key := range p.plan.TagsAll.Elements() {
		delete(droppedTags, key)
	}
	if len(droppedTags) > 0 && !p.plan.TagsAll.IsUnknown() {
		diags.AddWarning(fmt.Sprintf("Queue %q loses tags", name),
			fmt.Sprintf("The configuration lacks the tags %s, so apply removes them. The AWS provider's default_tags do "+
				"not apply here. To keep the tags, add them to tags, or to this provider's sqs.default_tags.",
				topology.QuotedList(slices.Sorted(maps.Keys(droppedTags)))))
	}
}

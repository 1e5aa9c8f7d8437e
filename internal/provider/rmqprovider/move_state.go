package rmqprovider

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/tfsdk"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// The resources of the community provider for RabbitMQ (cyrilgdn/rabbitmq) that a moved block may name as the source.
const (
	communityProviderSuffix = "/rabbitmq" // the suffix of its address, in any registry and namespace
	communityQueue          = "rabbitmq_queue"
	communityExchange       = "rabbitmq_exchange"
	communityBinding        = "rabbitmq_binding"
)

// communityState has the attributes that identify an object in the community provider's state.
type communityState struct {
	Name            string            `json:"name"`
	VHost           string            `json:"vhost"`
	Settings        []communityArgs   `json:"settings"`
	Source          string            `json:"source"`
	Destination     string            `json:"destination"`
	DestinationType string            `json:"destination_type"`
	RoutingKey      string            `json:"routing_key"`
	Arguments       map[string]string `json:"arguments"`
	ArgumentsJSON   string            `json:"arguments_json"`
}

// communityArgs has arguments in both of the community provider's forms. Only the JSON form keeps their types.
type communityArgs struct {
	Arguments     map[string]string `json:"arguments"`
	ArgumentsJSON string            `json:"arguments_json"`
}

func (a communityArgs) arguments() (topology.Arguments, error) {
	args := topology.Arguments{}
	for key, value := range a.Arguments {
		args[key] = value
	}
	if a.ArgumentsJSON != "" {
		if err := json.Unmarshal([]byte(a.ArgumentsJSON), &args); err != nil {
			return nil, fmt.Errorf("its arguments_json cannot be read: %w", err)
		}
	}
	return args, nil
}

// stateMovers returns the state mover for one resource type of the community provider. Like an import, it keeps only
// the object's identity. The refresh that follows reads the rest from the broker.
func stateMovers(
	sourceType string, target resource.ResourceWithImportState, form tfutil.IdentityForm,
	importIDOf func(communityState) (string, error),
) []resource.StateMover {
	return []resource.StateMover{{StateMover: func(ctx context.Context, req resource.MoveStateRequest, resp *resource.MoveStateResponse) {
		// OpenTofu 1.11 sends only the last part of the address.
		if req.SourceTypeName != sourceType || !strings.HasSuffix("/"+req.SourceProviderAddress, communityProviderSuffix) {
			// Leave the response empty, so that Terraform reports the source as unsupported.
			return
		}
		var source communityState
		err := errors.New("there is none")
		if req.SourceRawState != nil {
			err = json.Unmarshal(req.SourceRawState.JSON, &source)
		}
		var importID string
		if err == nil {
			importID, err = importIDOf(source)
		}
		if err != nil {
			rmqchange.AddBrokerError(&resp.Diagnostics, "Could not move the state", fmt.Errorf("state of %s %q: %w.\nInstead, "+
				"use a removed block with destroy = false for the old resource and an import block for the new one", sourceType,
				source.Name, err))
			return
		}
		importResp := resource.ImportStateResponse{
			State: tfsdk.State{Raw: resp.TargetState.Raw, Schema: resp.TargetState.Schema},
		}
		target.ImportState(ctx, resource.ImportStateRequest{ID: importID}, &importResp)
		resp.Diagnostics.Append(importResp.Diagnostics...)
		if resp.Diagnostics.HasError() {
			return
		}
		resp.TargetState = importResp.State
		form.SetIdentity(ctx, &resp.TargetState, resp.TargetIdentity, &resp.Diagnostics)
	}}}
}

// queueIDGuesser returns a function that guesses a queue's topic and convention from its name and arguments, because a
// moved block cannot state them. The plan then corrects a wrong guess to the configured values with an in-place update.
func queueIDGuesser(role topology.Role) func(communityState) (string, error) {
	return func(source communityState) (string, error) {
		var args topology.Arguments
		if len(source.Settings) > 0 {
			var err error
			if args, err = source.Settings[0].arguments(); err != nil {
				return "", err
			}
		}
		id, ok := rmqtopology.GuessIdentity(role, source.VHost, source.Name, args)
		if !ok || role == topology.RoleHold {
			id = rmqtopology.Identity{Topic: source.Name, VHost: source.VHost, Convention: topology.Custom}
		}
		return idOf(id, "").String(), nil
	}
}

func (r *topicResource) MoveState(context.Context) []resource.StateMover {
	return stateMovers(communityQueue, r, topicIdentity, queueIDGuesser(topology.RoleWork))
}

func (r *failureQueueResource) MoveState(context.Context) []resource.StateMover {
	return stateMovers(communityQueue, r, failureQueueIdentity, queueIDGuesser(r.role))
}

func (r *holdLadderResource) MoveState(context.Context) []resource.StateMover {
	return stateMovers(communityQueue, r, ladderIdentity, queueIDGuesser(topology.RoleHold))
}

func (r *exchangeResource) MoveState(context.Context) []resource.StateMover {
	return stateMovers(communityExchange, r, exchangeIdentity, func(source communityState) (string, error) {
		return tfutil.ImportID{Segments: []string{source.VHost, source.Name}}.String(), nil
	})
}

func (r *bindingResource) MoveState(context.Context) []resource.StateMover {
	return stateMovers(communityBinding, r, bindingIdentity, func(source communityState) (string, error) {
		args, err := communityArgs{source.Arguments, source.ArgumentsJSON}.arguments()
		return rmqchange.BindingID(source.VHost, rmqtopology.Binding{
			Source: source.Source, Destination: source.Destination, DestinationType: source.DestinationType,
			RoutingKey: source.RoutingKey, Arguments: args,
		}), err
	})
}

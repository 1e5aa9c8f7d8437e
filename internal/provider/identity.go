package provider

import (
	"context"

	"github.com/hashicorp/terraform-plugin-framework/resource"
)

var (
	vhostPart   = identityPart{"vhost", "The virtual host."}
	topicForm   = identityForm{segments: []identityPart{vhostPart, {"name", "The topic's name."}}, params: inTopic}
	ladderForm  = identityForm{segments: []identityPart{vhostPart, {"topic", "The topic's name."}}, params: inTopic}
	deadEndForm = identityForm{
		segments: ladderForm.segments,
		params:   []identityPart{inTopic[0], inTopic[1], {"name", "The queue's name, where it is not the one that the convention derives from the topic."}},
	}
	exchangeForm = identityForm{segments: []identityPart{vhostPart, {"name", "The exchange's name."}}}
	bindingForm  = identityForm{
		segments: []identityPart{vhostPart, {"source", "The exchange that messages come from."}, {"destination_type", "What the destination is: queue or exchange."}, {"destination", "The queue or exchange that messages go to."}},
		params:   []identityPart{{"routing_key", "The routing key. Defaults to the empty one."}, {"arguments", "The binding's arguments, as a JSON object. Defaults to none."}},
	}
)

var (
	_ resource.ResourceWithIdentity = (*topicResource)(nil)
	_ resource.ResourceWithIdentity = (*holdLadderResource)(nil)
	_ resource.ResourceWithIdentity = (*deadEndResource)(nil)
	_ resource.ResourceWithIdentity = (*exchangeResource)(nil)
	_ resource.ResourceWithIdentity = (*bindingResource)(nil)
)

func (*topicResource) IdentitySchema(_ context.Context, _ resource.IdentitySchemaRequest, resp *resource.IdentitySchemaResponse) {
	resp.IdentitySchema = topicForm.schema()
}

func (*holdLadderResource) IdentitySchema(_ context.Context, _ resource.IdentitySchemaRequest, resp *resource.IdentitySchemaResponse) {
	resp.IdentitySchema = ladderForm.schema()
}

func (*deadEndResource) IdentitySchema(_ context.Context, _ resource.IdentitySchemaRequest, resp *resource.IdentitySchemaResponse) {
	resp.IdentitySchema = deadEndForm.schema()
}

func (*exchangeResource) IdentitySchema(_ context.Context, _ resource.IdentitySchemaRequest, resp *resource.IdentitySchemaResponse) {
	resp.IdentitySchema = exchangeForm.schema()
}

func (*bindingResource) IdentitySchema(_ context.Context, _ resource.IdentitySchemaRequest, resp *resource.IdentitySchemaResponse) {
	resp.IdentitySchema = bindingForm.schema()
}

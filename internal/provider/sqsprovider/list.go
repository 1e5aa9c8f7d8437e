package sqsprovider

import (
	"context"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/list"
	"github.com/hashicorp/terraform-plugin-framework/list/schema"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/tfsdk"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// listResource lists an account's resources of one type in a region, for terraform query. It recognises queues by a
// convention's names, even if Terraform did not create them.
type listResource struct {
	rt      *runtime
	managed tfutil.ManagedResource
	// description is the text for the documentation.
	description string
	role        topology.Role
}

var _ list.ListResourceWithConfigure = (*listResource)(nil)

type sqsListModel struct {
	NamePrefix    types.String `tfsdk:"name_prefix"`
	Convention    types.String `tfsdk:"convention"`
	ConsumerGroup types.String `tfsdk:"consumer_group"`
}

// listResources returns the list resources for SQS.
func listResources() []func() list.ListResource {
	newList := func(managed tfutil.ManagedResource, role topology.Role, description string) func() list.ListResource {
		description += " Queues are recognised by their names alone."
		return func() list.ListResource {
			return &listResource{managed: managed, role: role, description: description}
		}
	}
	return []func() list.ListResource{
		newList(newTopicResource(), topology.RoleWork, "Lists the topics in an account and region: "+
			"queues that have a dead-letter or parked queue named by the convention."),
		newList(newFailureQueueResource(topology.RoleDeadLetter), topology.RoleDeadLetter,
			"Lists the dead-letter queues in an account "+
				"and region that are named by the convention."),
		newList(newFailureQueueResource(topology.RoleParked), topology.RoleParked,
			"Lists the parked queues in an account and "+
				"region that are named by the convention."),
	}
}

func (l *listResource) Metadata(ctx context.Context, req resource.MetadataRequest, resp *resource.MetadataResponse) {
	l.managed.Metadata(ctx, req, resp)
}

func (l *listResource) Configure(ctx context.Context, req resource.ConfigureRequest, resp *resource.ConfigureResponse) {
	tfutil.RuntimeOf(req.ProviderData, &l.rt, &resp.Diagnostics)
	l.managed.Configure(ctx, req, resp)
}

func (l *listResource) ListResourceConfigSchema(_ context.Context, _ list.ListResourceSchemaRequest, resp *list.ListResourceSchemaResponse) {
	resp.Schema = schema.Schema{MarkdownDescription: l.description, Attributes: map[string]schema.Attribute{
		"name_prefix": schema.StringAttribute{Optional: true, MarkdownDescription: "Lists only queues whose names start with " +
			"this prefix. SQS returns at most 1,000 queues per request, so a prefix saves requests."},
		"convention": schema.StringAttribute{
			Optional: true, Validators: tfutil.OneOf(sqstopology.Conventions()),
			MarkdownDescription: "The naming convention to match. Defaults to the provider's.",
		},
		"consumer_group": schema.StringAttribute{
			Optional: true, MarkdownDescription: "The consumer group to match, under the `shove` convention. Defaults to the provider's.",
		},
	}}
}

func (l *listResource) List(ctx context.Context, req list.ListRequest, stream *list.ListResultsStream) {
	var diags diag.Diagnostics
	queues := l.find(ctx, req.Config, &diags)
	stream.Results = tfutil.ListResults(ctx, req, l.managed, queues, diags)
}

// find returns the account's queues whose names match the convention and role.
func (l *listResource) find(ctx context.Context, config tfsdk.Config, diags *diag.Diagnostics) []tfutil.Listed {
	var m sqsListModel
	diags.Append(config.Get(ctx, &m)...)
	if diags.HasError() {
		return nil
	}
	naming := emptyQueueModel()
	naming.Convention, naming.ConsumerGroup = m.Convention, m.ConsumerGroup
	loc, ok := l.rt.locateForRead(ctx, diags)
	if !ok || !naming.applyDefaults(l.rt, nil) {
		if !diags.HasError() {
			tfutil.AddError(diags, "Could not list", errConfigUnknown)
		}
		return nil
	}
	if naming.isCustom() {
		diags.AddError("Could not list", "Lists recognise queues by their names, and the custom convention derives none. Set another convention in the list, or run redeliver import-config --sqs.")
		return nil
	}
	names, err := loc.client.Names(ctx, m.NamePrefix.ValueString())
	tfutil.AddError(diags, "Could not list", err)
	if err != nil {
		return nil
	}
	var queues []tfutil.Listed
	for _, name := range names {
		topic, role, fifo, ok := sqstopology.TopicOf(topology.Convention(naming.Convention.ValueString()),
			naming.ConsumerGroup.ValueString(), name)
		if !ok || role != l.role {
			continue
		}
		queue := naming
		queue.FIFO = types.BoolValue(fifo)
		if id := queue.identityOf(types.StringValue(topic)); role == topology.RoleWork &&
			!slices.Contains(names, id.DeadLetterQueueName()) && !slices.Contains(names, id.ParkedQueueName()) {
			continue // nothing suggests that this queue is part of a topic
		}
		queues = append(queues, tfutil.Listed{
			ImportID: formatImportID(types.StringValue(loc.scope.ARN(name)), queue.importParams()), DisplayName: name,
		})
	}
	return queues
}

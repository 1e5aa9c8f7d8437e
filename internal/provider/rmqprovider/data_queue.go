package rmqprovider

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/datasource"
	"github.com/hashicorp/terraform-plugin-framework/datasource/schema"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// queueDataSource reads any live queue, including queues that Terraform does not manage.
type queueDataSource struct{ dataSource }

var _ datasource.DataSourceWithConfigure = (*queueDataSource)(nil)

func newQueueDataSource() datasource.DataSource { return &queueDataSource{} }

type queueDataModel struct {
	VHost              types.String `tfsdk:"vhost"`
	Name               types.String `tfsdk:"name"`
	Type               types.String `tfsdk:"type"`
	Durable            types.Bool   `tfsdk:"durable"`
	AutoDelete         types.Bool   `tfsdk:"auto_delete"`
	Exclusive          types.Bool   `tfsdk:"exclusive"`
	State              types.String `tfsdk:"state"`
	Arguments          types.Map    `tfsdk:"arguments"`
	EffectiveArguments types.Map    `tfsdk:"effective_arguments"`
	Policy             types.String `tfsdk:"policy"`
	OperatorPolicy     types.String `tfsdk:"operator_policy"`
	OverriddenBy       types.List   `tfsdk:"overridden_by"`
	Messages           types.Object `tfsdk:"messages"`
	Consumers          types.Int64  `tfsdk:"consumers"`
}

func (*queueDataSource) Metadata(_ context.Context, _ datasource.MetadataRequest, resp *datasource.MetadataResponse) {
	resp.TypeName = tfutil.TypeName + "_rabbitmq_queue"
}

func (*queueDataSource) Schema(_ context.Context, _ datasource.SchemaRequest, resp *datasource.SchemaResponse) {
	resp.Schema = schema.Schema{
		MarkdownDescription: "Reads any queue: its arguments, applied policies, message counts and consumer count. " +
			"It fails if the queue does not exist. To check whether a topic's queues exist, use " +
			"`redeliver_rabbitmq_topology`." + readTimingNote,
		Attributes: map[string]schema.Attribute{
			"vhost": schema.StringAttribute{
				Optional: true, Computed: true, Validators: tfutil.VHostValidators(),
				MarkdownDescription: "The virtual host. Defaults to the provider's `rabbitmq.vhost`.",
			},
			"name":        schema.StringAttribute{Required: true, MarkdownDescription: "The queue's name."},
			"type":        schema.StringAttribute{Computed: true, MarkdownDescription: "The queue's type, such as `quorum` or `classic`."},
			"durable":     schema.BoolAttribute{Computed: true, MarkdownDescription: "Whether the queue survives a restart of the broker."},
			"auto_delete": schema.BoolAttribute{Computed: true, MarkdownDescription: "Whether the broker deletes the queue when its last consumer leaves."},
			"exclusive":   schema.BoolAttribute{Computed: true, MarkdownDescription: "Whether the queue is exclusive to one connection and is deleted when that connection closes."},
			"state": schema.StringAttribute{
				Computed: true,
				MarkdownDescription: "The queue's state: `running` if it is healthy, or a state such as `down` or `minority` if it is unavailable. " +
					"Null if the broker reports none.",
			},
			"arguments": schema.MapAttribute{
				Computed: true, ElementType: types.StringType,
				MarkdownDescription: "The arguments that the queue was declared with, as canonical JSON, by name.",
			},
			"effective_arguments": schema.MapAttribute{
				Computed: true, ElementType: types.StringType,
				MarkdownDescription: "The effective arguments: `arguments`, combined with the policy and operator policy keys that affect messages.",
			},
			"policy":          schema.StringAttribute{Computed: true, MarkdownDescription: "The name of the policy that applies to the queue, or null."},
			"operator_policy": schema.StringAttribute{Computed: true, MarkdownDescription: "The name of the operator policy that applies to the queue, or null."},
			"overridden_by":   overridesAttribute("The arguments that a policy sets or overrides, and the policy responsible for each."),
			"messages":        messagesAttribute(),
			"consumers": schema.Int64Attribute{
				Computed: true,
				MarkdownDescription: "The number of consumers. Without the user tag `monitoring`, it comes from statistics and " +
					"can be 10 seconds old. Null if the broker keeps no statistics.",
			},
		},
	}
}

func (d *queueDataSource) Read(ctx context.Context, req datasource.ReadRequest, resp *datasource.ReadResponse) {
	var m queueDataModel
	resp.Diagnostics.Append(req.Config.Get(ctx, &m)...)
	if resp.Diagnostics.HasError() {
		return
	}
	view, ok := d.view(&resp.Diagnostics)
	if !ok {
		return
	}
	if m.VHost.IsNull() {
		m.VHost = d.Runtime.DefaultVHost
	}
	vhost, name := m.VHost.ValueString(), m.Name.ValueString()
	live, err := view.Queue(ctx, vhost, name)
	if errors.Is(err, rmqadmin.ErrNotFound) && !errors.Is(err, rmqadmin.ErrVHostGone) {
		resp.Diagnostics.AddAttributeError(path.Root("name"), "There is no such queue",
			fmt.Sprintf("Vhost %q has no queue %q. Correct name or vhost, or take name from the resource that creates the queue. "+
				"To check whether a topic's queues exist, use the data source redeliver_rabbitmq_topology.", vhost, name))
		return
	}
	if err == nil {
		err = m.setComputed(ctx, view, live)
	}
	rmqchange.AddBrokerError(&resp.Diagnostics, "Could not read the queue", err)
	if err == nil {
		resp.Diagnostics.Append(resp.State.Set(ctx, &m)...)
	}
}

// setComputed sets the computed attributes from the live queue.
func (m *queueDataModel) setComputed(ctx context.Context, view *rmqadmin.View, live rmqadmin.LiveQueue) error {
	vhost, name := m.VHost.ValueString(), m.Name.ValueString()
	policies, err := view.Policies(ctx, vhost)
	if err != nil {
		return err
	}
	depths, err := view.Depths(ctx, vhost, []string{name})
	if err != nil {
		return err
	}
	switch consumers, err := view.Consumers(ctx, vhost, name); {
	case err == nil:
		m.Consumers = types.Int64Value(int64(len(consumers)))
	case !errors.Is(err, rmqadmin.ErrNoStatistics):
		return err
	}
	queue := rmqtopology.Queue{Name: name, Type: live.Type, Arguments: live.Arguments}
	effects := queue.Effects(policies, live.Policy)
	arguments := live.Arguments.Canonical()
	effectiveArgs := maps.Clone(arguments)
	for _, e := range effects {
		effectiveArgs[e.Key] = e.Effective
	}
	m.Type, m.State = types.StringValue(string(live.Type)), tfutil.OptionalText(live.State)
	m.Durable, m.AutoDelete, m.Exclusive = types.BoolValue(live.Durable), types.BoolValue(live.AutoDelete), types.BoolValue(live.Exclusive)
	m.Arguments, m.EffectiveArguments = tfutil.StringMap(arguments), tfutil.StringMap(effectiveArgs)
	for _, p := range queue.Policies(policies, live.Policy) {
		if p.Operator {
			m.OperatorPolicy = types.StringValue(p.Name)
		} else {
			m.Policy = types.StringValue(p.Name)
		}
	}

	explained := slices.Concat(queue.JudgeEffects(effects))
	slices.SortFunc(explained, func(a, b rmqtopology.Effect) int { return strings.Compare(a.Key, b.Key) })
	m.OverriddenBy = overridesOf(queue.Name, explained)
	m.Messages = messagesOf(&depths[0])
	return nil
}

package rmqprovider

import (
	"context"

	"github.com/hashicorp/terraform-plugin-framework/datasource"
	"github.com/hashicorp/terraform-plugin-framework/datasource/schema"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqverify"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// topologyDataSource compares a manifest with the live broker.
type topologyDataSource struct{ dataSource }

var _ datasource.DataSourceWithConfigure = (*topologyDataSource)(nil)

func newTopologyDataSource() datasource.DataSource { return &topologyDataSource{} }

type topologyDataModel struct {
	Manifest types.String  `tfsdk:"manifest"`
	VHost    types.String  `tfsdk:"vhost"`
	Topic    types.String  `tfsdk:"topic"`
	InOrder  types.Bool    `tfsdk:"in_order"`
	Objects  []objectModel `tfsdk:"objects"`
	Unseen   types.List    `tfsdk:"unseen"`
	Warnings types.List    `tfsdk:"warnings"`

	AcknowledgeWarnings types.Set `tfsdk:"acknowledge_warnings"`
}

type objectModel struct {
	Kind         string              `tfsdk:"kind"`
	Name         string              `tfsdk:"name"`
	Role         types.String        `tfsdk:"role"`
	Status       string              `tfsdk:"status"`
	Differences  []tfutil.Difference `tfsdk:"differences"`
	OverriddenBy types.List          `tfsdk:"overridden_by"`
	Consumers    types.Int64         `tfsdk:"consumers"`
	Messages     types.Object        `tfsdk:"messages"`
}

func (*topologyDataSource) Metadata(_ context.Context, _ datasource.MetadataRequest, resp *datasource.MetadataResponse) {
	resp.TypeName = tfutil.TypeName + "_rabbitmq_topology"
}

func (*topologyDataSource) Schema(_ context.Context, _ datasource.SchemaRequest, resp *datasource.SchemaResponse) {
	text := func(description string) schema.Attribute {
		return schema.StringAttribute{Computed: true, MarkdownDescription: description}
	}
	resp.Schema = schema.Schema{
		MarkdownDescription: "Checks the broker for drift from a topic's manifest: every queue, exchange and binding. " +
			"A `check` block can assert `in_order`, even in a configuration that manages none of the queues. The data source changes nothing, " +
			"and needs only the `management` tag and read permission. An object that the user cannot see is `unknown`, never missing, " +
			"and `unseen` gives the reason." + readTimingNote,
		Attributes: map[string]schema.Attribute{
			"acknowledge_warnings": tfutil.AcknowledgeAttribute(),
			"manifest": schema.StringAttribute{
				Required:            true,
				MarkdownDescription: "The manifest, as JSON: the `manifest` of a `redeliver_rabbitmq_topic`, or a saved copy read with `file(...)`.",
			},
			"vhost": text("The virtual host that the manifest names."),
			"topic": text("The topic that the manifest describes."),
			"in_order": schema.BoolAttribute{
				Computed:            true,
				MarkdownDescription: "Whether every object exists and matches the manifest. An `unknown` object makes it `false`.",
			},
			"objects": schema.ListNestedAttribute{
				Computed: true, MarkdownDescription: "Every object that the manifest needs: exchanges, queues, then bindings.",
				NestedObject: schema.NestedAttributeObject{Attributes: map[string]schema.Attribute{
					"kind": text("The object's kind: `queue`, `exchange` or `binding`."),
					"name": text("The name of the queue or exchange. For a binding, `SOURCE -> DESTINATION (ROUTING_KEY)`."),
					"role": text("The queue's role: `work`, `hold`, `dead_letter` or `parked`. A binding has the role of its queue. " +
						"Null if the object belongs to no single queue."),
					"status": text("`present` (matches the manifest), `missing`, " +
						"`drifted` (differs in a way that affects messages) or `unknown` (not visible to this user)."),
					"differences": schema.ListNestedAttribute{
						Computed: true, MarkdownDescription: "The differences from the manifest. A hold queue with consumers differs in `consumers`.",
						NestedObject: schema.NestedAttributeObject{Attributes: map[string]schema.Attribute{
							"key":  text("The argument or property."),
							"want": text("The manifest's value as canonical JSON, or null if it has none."),
							"live": text("The broker's value as canonical JSON, or null if it has none."),
							"meaning": text("`changes_behaviour`, `unknown_argument` (the effect is unknown), " +
								"`equal_in_effect` or `not_stated` (the manifest leaves it to the queue's resource). The last two are not drift."),
							"explanation": text("The effect on messages."),
						}},
					},
					"overridden_by": overridesAttribute("The policies that override the queue's arguments in a way that the manifest does not allow."),
					"consumers": schema.Int64Attribute{
						Computed:            true,
						MarkdownDescription: "The queue's number of consumers. Null for other objects, or if it is unknown.",
					},
					"messages": messagesAttribute(),
				}},
			},
			"warnings": schema.ListAttribute{
				Computed: true, ElementType: types.StringType,
				MarkdownDescription: "Risks that are not drift, such as a dead-letter queue that drops messages at its delivery limit. They do not affect `in_order`.",
			},
			"unseen": schema.ListAttribute{
				Computed: true, ElementType: types.StringType,
				MarkdownDescription: "The objects and details that this user cannot see, with the reason for each.",
			},
		},
	}
}

func (d *topologyDataSource) Read(ctx context.Context, req datasource.ReadRequest, resp *datasource.ReadResponse) {
	var m topologyDataModel
	resp.Diagnostics.Append(req.Config.Get(ctx, &m)...)
	if resp.Diagnostics.HasError() {
		return
	}
	manifest, err := tfutil.DecodeManifest(m.Manifest.ValueString(), rmqtopology.Name)
	if err != nil {
		resp.Diagnostics.AddAttributeError(path.Root("manifest"), "Invalid manifest", topology.Sentence(err))
		return
	}
	view, ok := d.view(&resp.Diagnostics)
	if !ok {
		return
	}
	report, err := rmqverify.Manifest(ctx, view, manifest)
	rmqchange.AddBrokerError(&resp.Diagnostics, "Could not compare the manifest with the broker", err)
	if err != nil {
		return
	}

	report.Acknowledge(tfutil.StringsOf(ctx, m.AcknowledgeWarnings))
	m.VHost, m.Topic, m.InOrder = types.StringValue(report.VHost), types.StringValue(report.Topic),
		types.BoolValue(report.AllPresent())
	m.Objects = make([]objectModel, len(report.Objects))
	for i, o := range report.Objects {
		m.Objects[i] = objectModel{
			Kind: string(o.Kind), Name: o.Name, Role: tfutil.OptionalText(string(o.Role)), Status: string(o.Status),
			Differences: tfutil.DifferencesOf(o.Differences), OverriddenBy: overridesOf(o.Name, o.OverriddenBy),
			Messages: messagesOf((*rmqadmin.Depth)(o.Messages)),
		}
		if o.Consumers != nil {
			m.Objects[i].Consumers = types.Int64Value(int64(*o.Consumers))
		}
	}
	m.Unseen, m.Warnings = tfutil.StringList(report.Unseen...), tfutil.StringList(report.Warnings()...)
	resp.Diagnostics.Append(resp.State.Set(ctx, &m)...)
}

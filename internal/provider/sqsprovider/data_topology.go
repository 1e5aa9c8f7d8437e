package sqsprovider

import (
	"context"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/datasource"
	"github.com/hashicorp/terraform-plugin-framework/datasource/schema"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// topologyDataSource compares a manifest with the live queues.
type topologyDataSource struct{ dataSource }

var _ datasource.DataSourceWithConfigure = (*topologyDataSource)(nil)

func newTopologyDataSource() datasource.DataSource { return &topologyDataSource{} }

type topologyDataModel struct {
	Manifest types.String  `tfsdk:"manifest"`
	Topic    types.String  `tfsdk:"topic"`
	InOrder  types.Bool    `tfsdk:"in_order"`
	Objects  []objectModel `tfsdk:"objects"`
	Unseen   []string      `tfsdk:"unseen"`
	Warnings []string      `tfsdk:"warnings"`

	AcknowledgeWarnings types.Set `tfsdk:"acknowledge_warnings"`
}

type objectModel struct {
	Kind        string              `tfsdk:"kind"`
	Name        string              `tfsdk:"name"`
	Role        string              `tfsdk:"role"`
	Status      string              `tfsdk:"status"`
	Differences []tfutil.Difference `tfsdk:"differences"`
	Messages    *messagesModel      `tfsdk:"messages"`
}

func (*topologyDataSource) Metadata(_ context.Context, _ datasource.MetadataRequest, resp *datasource.MetadataResponse) {
	resp.TypeName = tfutil.TypeName + "_sqs_topology"
}

func (*topologyDataSource) Schema(_ context.Context, _ datasource.SchemaRequest, resp *datasource.SchemaResponse) {
	resp.Schema = schema.Schema{
		MarkdownDescription: "Compares a topic's manifest with its queues on Amazon SQS, as `redeliver verify` does. " +
			"A `check` block can assert `in_order`, even in a configuration that owns none of the queues. " +
			"It needs only `sqs:GetQueueAttributes`." + readTimeNote,
		Attributes: map[string]schema.Attribute{
			"acknowledge_warnings": tfutil.AcknowledgeAttribute(),
			"manifest": schema.StringAttribute{
				Required:            true,
				MarkdownDescription: "The `manifest` of a `redeliver_sqs_topic`, as JSON. Its queues must be in the provider's region and account.",
			},
			"topic": computedText("The topic that the manifest describes."),
			"in_order": schema.BoolAttribute{
				Computed: true, MarkdownDescription: "Whether every queue exists and matches the manifest. A queue that is `unknown` makes it `false`.",
			},
			"objects": schema.ListNestedAttribute{
				Computed: true, MarkdownDescription: "The manifest's queues, the work queue first.",
				NestedObject: schema.NestedAttributeObject{Attributes: map[string]schema.Attribute{
					"kind":   computedText("Always `queue`."),
					"name":   computedText("The queue's name."),
					"role":   computedText("The queue's role: `work`, `dead_letter` or `parked`."),
					"status": computedText("`present`, `missing`, `drifted`, or `unknown` if the credentials may not read the queue."),
					"differences": schema.ListNestedAttribute{
						Computed: true, MarkdownDescription: "How the queue differs from the manifest.",
						NestedObject: schema.NestedAttributeObject{Attributes: map[string]schema.Attribute{
							"key": computedText("The attribute's SQS name, or `redrive_target` if the " +
								"dead-letter queue is missing."),
							"want":        computedText("The value that the manifest needs. Null if it should not be set."),
							"live":        computedText("The queue's value. Null if it is not set."),
							"meaning":     computedText("Always `changes_behaviour`."),
							"explanation": computedText("The effect on messages, in one sentence."),
						}},
					},
					"messages": messagesAttribute(),
				}},
			},
			"warnings": schema.ListAttribute{
				Computed: true, ElementType: types.StringType,
				MarkdownDescription: "Risks that are not drift, such as a `custom` topic's dead-letter queue with a short retention. They do not affect `in_order`.",
			},
			"unseen": schema.ListAttribute{
				Computed: true, ElementType: types.StringType, MarkdownDescription: "The queues that the credentials may not read, each with the reason.",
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
	manifest, err := tfutil.DecodeManifest(m.Manifest.ValueString(), sqstopology.Name)
	if err != nil {
		resp.Diagnostics.AddAttributeError(path.Root("manifest"), "Invalid manifest", topology.Sentence(err))
		return
	}
	loc, ok := d.locate(ctx, &resp.Diagnostics)
	if !ok {
		return
	}
	report, err := sqsadmin.Verify(ctx, loc.readManifestQueue, manifest)
	tfutil.AddError(&resp.Diagnostics, "Could not compare the manifest with SQS", err)
	if err != nil {
		return
	}

	report.Acknowledge(tfutil.StringsOf(ctx, m.AcknowledgeWarnings))
	m.Topic, m.InOrder = types.StringValue(report.Topic), types.BoolValue(report.AllPresent())
	m.Unseen, m.Warnings = append([]string{}, report.Unseen...), append([]string{}, report.Warnings()...)
	for _, o := range report.Objects {
		m.Objects = append(m.Objects, objectOf(o))
	}
	resp.Diagnostics.Append(resp.State.Set(ctx, &m)...)
}

// readManifestQueue reads a queue at the provider's endpoint, whatever URL the manifest has.
func (loc location) readManifestQueue(ctx context.Context, q topology.ManifestQueue) (sqsadmin.LiveQueue, error) {
	address := loc.address(q.Name)
	if address.ARN != q.ARN {
		return sqsadmin.LiveQueue{}, fmt.Errorf("the manifest has queue %s, but the provider uses region %s of account "+
			"%s; use a provider for the queue's region and account (provider = redeliver.ALIAS)",
			q.ARN, loc.scope.Region, loc.scope.Account)
	}
	return loc.client.KnownAttributes(ctx, address)
}

func objectOf(o verify.Object) objectModel {
	m := objectModel{Kind: string(o.Kind), Name: o.Name, Role: string(o.Role), Status: string(o.Status)}
	m.Differences = tfutil.DifferencesOf(o.Differences)
	if o.Messages != nil {
		m.Messages = messagesOf(o.Messages.Total, o.Messages.Ready, o.Messages.Unacknowledged)
	}
	return m
}

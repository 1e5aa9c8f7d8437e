package sqsprovider

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/datasource"
	"github.com/hashicorp/terraform-plugin-framework/datasource/schema"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// queueDataSource reads any queue of the provider's region and account.
type queueDataSource struct{ dataSource }

var _ datasource.DataSourceWithConfigure = (*queueDataSource)(nil)

func newQueueDataSource() datasource.DataSource { return &queueDataSource{} }

type queueDataModel struct {
	Name            types.String   `tfsdk:"name"`
	ARN             types.String   `tfsdk:"arn"`
	URL             types.String   `tfsdk:"url"`
	FIFO            types.Bool     `tfsdk:"fifo"`
	Attributes      types.Map      `tfsdk:"attributes"`
	Tags            types.Map      `tfsdk:"tags"`
	DeadLetterQueue types.String   `tfsdk:"dead_letter_queue"`
	MaxReceiveCount types.Int64    `tfsdk:"max_receive_count"`
	Messages        *messagesModel `tfsdk:"messages"`
}

func (*queueDataSource) Metadata(_ context.Context, _ datasource.MetadataRequest, resp *datasource.MetadataResponse) {
	resp.TypeName = tfutil.TypeName + "_sqs_queue"
}

func (*queueDataSource) Schema(_ context.Context, _ datasource.SchemaRequest, resp *datasource.SchemaResponse) {
	resp.Schema = schema.Schema{
		MarkdownDescription: "Reads the attributes, tags, dead-letter queue and message counts of any queue on Amazon " +
			"SQS. A missing queue is an error. It needs `sqs:GetQueueAttributes` and `sqs:ListQueueTags`." + readTimeNote,
		Attributes: map[string]schema.Attribute{
			"name": schema.StringAttribute{Required: true, MarkdownDescription: "The queue's name, with the suffix `.fifo` if it is a FIFO queue."},
			"arn":  computedText("The queue's ARN."),
			"url":  computedText("The queue's URL."),
			"fifo": schema.BoolAttribute{Computed: true, MarkdownDescription: "Whether it is a FIFO queue."},
			"attributes": schema.MapAttribute{
				Computed: true, ElementType: types.StringType, MarkdownDescription: "The queue's attributes under their SQS " +
					"names, with policies as canonical JSON.",
			},
			"tags": schema.MapAttribute{
				Computed: true, ElementType: types.StringType, MarkdownDescription: "The queue's tags, without AWS's own and those in the provider's `sqs.ignore_tags`.",
			},
			"dead_letter_queue": computedText("The name of the queue that its redrive policy targets. Null without a redrive policy."),
			"max_receive_count": schema.Int64Attribute{
				Computed: true, MarkdownDescription: "How often a message is received before SQS moves it to the dead-letter queue. Null without a redrive policy.",
			},
			"messages": messagesAttribute(),
		},
	}
}

func (d *queueDataSource) Read(ctx context.Context, req datasource.ReadRequest, resp *datasource.ReadResponse) {
	var m queueDataModel
	resp.Diagnostics.Append(req.Config.Get(ctx, &m)...)
	if resp.Diagnostics.HasError() {
		return
	}
	loc, ok := d.locate(ctx, &resp.Diagnostics)
	if !ok {
		return
	}
	address := loc.address(m.Name.ValueString())
	if _, _, err := sqstopology.ParseARN(address.ARN); err != nil {
		resp.Diagnostics.AddAttributeError(path.Root("name"), "Invalid queue name",
			fmt.Sprintf("%q is not the name of a queue. Use the name alone, not a URL or an ARN.", address.Name))
		return
	}
	live, err := loc.client.KnownQueue(ctx, address)
	if errors.Is(err, sqsadmin.ErrNotFound) {
		resp.Diagnostics.AddAttributeError(path.Root("name"), "There is no such queue",
			fmt.Sprintf("Region %s of account %s has no queue %q. "+
				"Correct the name, or take it from the resource that creates the queue.",
				loc.scope.Region, loc.scope.Account, address.Name))
		return
	}
	tfutil.AddError(&resp.Diagnostics, "Could not read the queue", err)
	if err != nil {
		return
	}
	m.ARN, m.URL, m.FIFO = types.StringValue(address.ARN), types.StringValue(address.URL), types.BoolValue(live.Attributes.FIFO())
	m.Attributes, m.Tags = tfutil.StringMap(live.Attributes.Managed()), tfutil.StringMap(live.Tags)
	if arn, count, redrives := live.Attributes.RedriveTarget(); redrives {
		_, target, _ := sqstopology.ParseARN(arn)
		m.DeadLetterQueue, m.MaxReceiveCount = tfutil.OptionalText(target), types.Int64Value(int64(count))
	}
	depth := live.Depth()
	m.Messages = messagesOf(int64(depth.Total()), int64(depth.Visible), int64(depth.InFlight))
	resp.Diagnostics.Append(resp.State.Set(ctx, &m)...)
}

package sqsprovider

import (
	"context"

	"github.com/hashicorp/terraform-plugin-framework/datasource"
	"github.com/hashicorp/terraform-plugin-framework/datasource/schema"
	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
)

// readTimeNote ends the description of a data source.
const readTimeNote = "\n\nTerraform reads it during the plan, " +
	"or during the apply if it depends on a resource with pending changes."

// dataSource is embedded by every SQS data source.
type dataSource struct{ rt *runtime }

func (d *dataSource) Configure(_ context.Context, req datasource.ConfigureRequest, resp *datasource.ConfigureResponse) {
	tfutil.RuntimeOf(req.ProviderData, &d.rt, &resp.Diagnostics)
}

// locate returns the provider's region and account, with their client.
func (d *dataSource) locate(ctx context.Context, diags *diag.Diagnostics) (location, bool) {
	place, err := d.rt.locate(ctx)
	tfutil.AddError(diags, "Could not read from SQS", err)
	return place, err == nil
}

func computedText(description string) schema.Attribute {
	return schema.StringAttribute{Computed: true, MarkdownDescription: description}
}

// messagesModel is how many messages a queue holds, under the same names as on RabbitMQ.
type messagesModel struct {
	Total          int64 `tfsdk:"total"`
	Ready          int64 `tfsdk:"ready"`
	Unacknowledged int64 `tfsdk:"unacknowledged"`
	Delayed        int64 `tfsdk:"delayed"`
}

func messagesOf(total, ready, unacknowledged int64) *messagesModel {
	return &messagesModel{Total: total, Ready: ready, Unacknowledged: unacknowledged, Delayed: total - ready - unacknowledged}
}

func messagesAttribute() schema.Attribute {
	count := func(description string) schema.Attribute {
		return schema.Int64Attribute{Computed: true, MarkdownDescription: description}
	}
	return schema.SingleNestedAttribute{
		Computed: true, MarkdownDescription: "How many messages the queue holds. SQS's counts are approximate and can lag by a minute.",
		Attributes: map[string]schema.Attribute{
			"total":          count("All messages."),
			"ready":          count("Messages that can be received."),
			"unacknowledged": count("Messages in flight, including those that wait for a retry."),
			"delayed":        count("Messages that were sent with a delay that has not ended."),
		},
	}
}

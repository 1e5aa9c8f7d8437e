package rabbitmq

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework-validators/float64validator"
	"github.com/hashicorp/terraform-plugin-framework-validators/int64validator"
	"github.com/hashicorp/terraform-plugin-framework/action"
	"github.com/hashicorp/terraform-plugin-framework/action/schema"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/schema/validator"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/migration"
	rabbitmqtransfer "github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	rmqtopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/rabbitmq"
	"github.com/redeliver/terraform-provider-redeliver/internal/transfer"
)

// The queues of a topic that can be replayed, as the Go library calls them.
const (
	replayDead   = "dead_letter_queue"
	replayParked = "parked_queue"
)

// replayAction moves what was set aside of a topic back to it.
type replayAction struct{ configured }

var _ action.ActionWithConfigure = (*replayAction)(nil)

func newReplayAction() action.Action { return &replayAction{} }

type replayModel struct {
	Manifest   types.String  `tfsdk:"manifest"`
	From       types.String  `tfsdk:"from"`
	Limit      types.Int64   `tfsdk:"limit"`
	Rate       types.Float64 `tfsdk:"rate"`
	DryRun     types.Bool    `tfsdk:"dry_run"`
	KeepCount  types.Bool    `tfsdk:"keep_count"`
	AcceptLoss types.Bool    `tfsdk:"accept_loss"`
}

func (*replayAction) Metadata(_ context.Context, _ action.MetadataRequest, resp *action.MetadataResponse) {
	resp.TypeName = tfutil.TypeName + "_rabbitmq_replay"
}

func (*replayAction) Schema(_ context.Context, _ action.SchemaRequest, resp *action.SchemaResponse) {
	resp.Schema = schema.Schema{
		MarkdownDescription: "Moves the messages of a topic's dead-letter or parked queue back to the work queue. " +
			"A message is removed only after the broker has routed and confirmed its copy. " +
			"Each run handles at most as many messages as the queue had at the start, so a message that fails again is not replayed twice.\n\n" +
			"The action is safe to interrupt; invoke it again to resume. Messages in flight may be duplicated, and the report says so. " +
			"After Ctrl-C, Terraform 1.15 prints \"Apply complete\" even if messages remain.\n\n" +
			"Do not replay while the work queue is being migrated (`on_argument_change`). The action publishes through the default exchange, " +
			"so messages that arrive just before the queue is deleted are lost.\n\nThe action needs the provider's `rabbitmq.amqp_endpoints`, " +
			"read permission on the queue and write permission on the target exchange. " +
			"The `operator` role of `build_permissions` has both permissions.",
		Attributes: map[string]schema.Attribute{
			"manifest": schema.StringAttribute{
				Required:            true,
				MarkdownDescription: "The topic's manifest, as JSON: the `manifest` of a `redeliver_rabbitmq_topic`.",
			},
			"from": schema.StringAttribute{
				Optional: true, Validators: tfutil.OneOf([]string{replayDead, replayParked}),
				MarkdownDescription: "The queue to replay: `" + replayDead + "` (the default) or `" + replayParked + "`.",
			},
			"limit": schema.Int64Attribute{
				Optional: true, Validators: []validator.Int64{int64validator.AtLeast(1)},
				MarkdownDescription: "The maximum number of messages to replay. Defaults to the queue's depth at the start.",
			},
			"rate": schema.Float64Attribute{
				Optional: true, Validators: []validator.Float64{float64validator.AtLeast(0.001)},
				MarkdownDescription: "The maximum number of messages to replay per second. Unlimited by default.",
			},
			"dry_run": schema.BoolAttribute{
				Optional: true,
				MarkdownDescription: "Report what would be replayed, without replaying it. Each message is fetched and requeued, " +
					"which counts as a delivery on a quorum queue before RabbitMQ 4.3; see `accept_loss`. Defaults to `false`.",
			},
			"accept_loss": schema.BoolAttribute{
				Optional: true,
				MarkdownDescription: "Replay from a quorum queue whose delivery limit is low or unreadable, " +
					"or to a work queue whose length limit would drop messages. The broker drops a requeued message that exceeds the delivery limit, " +
					"for example after a dry run, failure or interruption. Defaults to `false`.",
			},
			"keep_count": schema.BoolAttribute{
				Optional: true,
				MarkdownDescription: "Keep each message's retry count and age. Otherwise both are reset, " +
					"and the headers that record the failure are kept. Defaults to `false`.",
			},
		},
	}
}

func (a *replayAction) Configure(ctx context.Context, req action.ConfigureRequest, resp *action.ConfigureResponse) {
	a.configure(ctx, req.ProviderData, &resp.Diagnostics)
}

func (a *replayAction) Invoke(ctx context.Context, req action.InvokeRequest, resp *action.InvokeResponse) {
	var m replayModel
	if resp.Diagnostics.Append(req.Config.Get(ctx, &m)...); resp.Diagnostics.HasError() {
		return
	}
	options, ok := a.options(ctx, &m, &resp.Diagnostics)
	if !ok {
		return
	}
	tell := func(format string, args ...any) {
		resp.SendProgress(action.InvokeProgressEvent{Message: fmt.Sprintf(format, args...)})
	}
	verb := "replaying"
	if options.DryRun {
		verb = "scanning (dry run)"
	}
	tell("%s queue %q", verb, options.Source)
	options.Progress = func(r transfer.Report) { tell("queue %q: %s", options.Source, r) }
	report, err := rabbitmqtransfer.Move(ctx, options)
	for _, f := range report.Failures {
		resp.Diagnostics.AddWarning("Messages were not replayed",
			fmt.Sprintf("%d messages remain in queue %q. The first has id %q: %s", f.Count, options.Source, f.MessageID, tfutil.Sentence(rabbitmqtransfer.Advise(f.Err))))
	}
	loss := "Nothing is lost"
	if m.AcceptLoss.ValueBool() {
		loss = "Requeued messages may have been dropped (accept_loss)"
	}
	if errors.Is(err, rmqtopology.ErrMayLose) {
		AddBrokerError(&resp.Diagnostics, "Could not replay", fmt.Errorf("%w; or set accept_loss", err))
	} else if err != nil {
		AddBrokerError(&resp.Diagnostics, "The replay ended early",
			fmt.Errorf("replaying queue %q: %w.\nProgress: %s. %s. Invoke the action again to resume", options.Source, rabbitmqtransfer.Advise(err), report, loss))
	}
}

// options are what is moved where.
func (a *replayAction) options(ctx context.Context, m *replayModel, diags *diag.Diagnostics) (rabbitmqtransfer.Options, bool) {
	manifest, err := brokers.All.Decode([]byte(m.Manifest.ValueString()))
	if err == nil {
		err = brokers.All.Require(manifest, rmqtopology.Name)
	}
	if err != nil {
		diags.AddAttributeError(path.Root("manifest"), "Invalid manifest", tfutil.Sentence(err))
		return rabbitmqtransfer.Options{}, false
	}
	from, what := manifest.DeadLetter, "dead-letter queue"
	if m.From.ValueString() == replayParked {
		from, what = manifest.Parked, "parked queue"
	}
	if from == nil {
		diags.AddAttributeError(path.Root("from"), "There is nothing to replay", fmt.Sprintf("The manifest of topic %q has no %s.", manifest.Topic, what))
		return rabbitmqtransfer.Options{}, false
	}
	client, err := a.rt.Admin()
	if err == nil {
		err = a.rt.RabbitMQ.unreachable
	}
	if AddBrokerError(diags, "Could not replay", err); err != nil {
		return rabbitmqtransfer.Options{}, false
	}
	broker, err := migration.Broker(client, manifest.VHost)
	if AddBrokerError(diags, "Could not replay", err); err != nil {
		return rabbitmqtransfer.Options{}, false
	}
	options := rabbitmqtransfer.Replay(manifest, rabbitmqtransfer.Options{
		Dial: broker.Dial, Source: from.Name, Own: rabbitmqtransfer.Own(manifest), Limit: int(m.Limit.ValueInt64()), Rate: m.Rate.ValueFloat64(), DryRun: m.DryRun.ValueBool(),
	}, m.KeepCount.ValueBool())
	if !m.AcceptLoss.ValueBool() {
		options.RouteChecked = client.View().ReplaysSafely(ctx, manifest)
		options = rabbitmqtransfer.Guarded(manifest, from.ManifestQueue, options, func(q topology.ManifestQueue) rmqtopology.Deliveries {
			known, err := client.View().Deliveries(ctx, manifest.VHost, q)
			AddBrokerError(diags, "Could not read the queue's limits", err)
			return known
		})
	}
	return options, !diags.HasError()
}

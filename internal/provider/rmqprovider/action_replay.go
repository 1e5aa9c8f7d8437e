package rmqprovider

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework-validators/float64validator"
	"github.com/hashicorp/terraform-plugin-framework-validators/int64validator"
	"github.com/hashicorp/terraform-plugin-framework/action"
	"github.com/hashicorp/terraform-plugin-framework/action/schema"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/schema/validator"
	"github.com/hashicorp/terraform-plugin-framework/types"
	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/migration"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqtransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqconfig"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// The queues of a topic that can be replayed, as the Go library calls them.
const (
	replayDead   = "dead_letter_queue"
	replayParked = "parked_queue"
)

// replayAction moves a topic's dead-lettered or parked messages back to it.
type replayAction struct{ rmqconfig.Base }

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
			"The action refuses a work queue that is being migrated (`on_argument_change`), or whose length limit would drop " +
			"messages. Do not start a migration during a replay.\n\nThe action needs the provider's `rabbitmq.amqp_endpoints`, " +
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
					"or copied to the back of the queue if it is near a low delivery limit. Defaults to `false`.",
			},
			"accept_loss": schema.BoolAttribute{
				Optional: true,
				MarkdownDescription: "Replay even if that may lose messages. The action still stops when the work queue has " +
					"its maximum number of messages, and fails if it detects a loss. Defaults to `false`.",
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
	a.Attach(ctx, req.ProviderData, &resp.Diagnostics)
}

func (a *replayAction) Invoke(ctx context.Context, req action.InvokeRequest, resp *action.InvokeResponse) {
	var m replayModel
	resp.Diagnostics.Append(req.Config.Get(ctx, &m)...)
	if resp.Diagnostics.HasError() {
		return
	}
	manifest, source, ok := m.source(&resp.Diagnostics)
	if !ok {
		return
	}
	queue, err := a.open(ctx, manifest, source)
	rmqchange.AddBrokerError(&resp.Diagnostics, "Could not replay", err)
	if err != nil {
		return
	}
	sendProgress := func(format string, args ...any) {
		resp.SendProgress(action.InvokeProgressEvent{Message: fmt.Sprintf(format, args...)})
	}
	verb := "replaying"
	if m.DryRun.ValueBool() {
		verb = "scanning (dry run)"
	}
	sendProgress("%s queue %q", verb, source.Name)
	target := transfer.Target{Replay: true, KeepCount: m.KeepCount.ValueBool(), AcceptLoss: m.AcceptLoss.ValueBool()}
	report, err := queue.Run(ctx, target, rmqtransfer.Selection{
		Limit: int(m.Limit.ValueInt64()), Rate: m.Rate.ValueFloat64(), DryRun: m.DryRun.ValueBool(),
		Own: func(d *amqp091.Delivery) bool {
			failure := rmqtopology.LatestFailure(amqp.PlainHeaders(d.Headers), d.Body, manifest.Headers)
			return manifest.Owns(failure.In(manifest).Queue)
		},
		Progress: func(r transfer.Report) { sendProgress("queue %q: %s", source.Name, r) },
	})
	diagnoseReplay(&resp.Diagnostics, source.Name, report, err)
}

// diagnoseReplay reports a replay's side effects, failures and losses.
func diagnoseReplay(diags *diag.Diagnostics, queue string, report transfer.Report, err error) {
	spelling := transfer.Spelling{transfer.ChooseRoute: "choose a target with the redeliver command"}
	for _, f := range report.Failures {
		diags.AddWarning("Messages were not replayed", fmt.Sprintf("%d messages remain in queue %q. The first has id %q: %s",
			f.Count, queue, f.MessageID, topology.Sentence(spelling.Err(rmqtransfer.Advise(f.Err)))))
	}
	lossText, notes := "Nothing is lost", strings.Join(report.Warnings, "\n")
	if report.Lost > 0 {
		lossText = "Some messages are lost"
		diags.AddError("The replay lost messages", fmt.Sprintf("Queue %q: %s.\n%s", queue, report, notes))
	} else if notes != "" {
		diags.AddWarning("The replay had side effects", fmt.Sprintf("Queue %q: %s", queue, notes))
	}
	if err == nil && report.Missed > 0 {
		err = errors.New(report.Advice)
	}
	if errors.Is(err, rmqtopology.ErrMayLose) {
		rmqchange.AddBrokerError(diags, "Could not replay", fmt.Errorf("%w; or set accept_loss", err))
	} else if err != nil {
		rmqchange.AddBrokerError(diags, "The replay ended early", fmt.Errorf("replaying queue %q: %w.\nProgress: %s. %s. "+
			"Invoke the action again to resume", queue, rmqtransfer.Advise(err), report, lossText))
	}
}

// source returns the topic's manifest and the queue to replay.
func (m *replayModel) source(diags *diag.Diagnostics) (_ topology.Manifest, _ topology.ManifestQueue, ok bool) {
	manifest, err := tfutil.DecodeManifest(m.Manifest.ValueString(), rmqtopology.Name)
	if err != nil {
		diags.AddAttributeError(path.Root("manifest"), "Invalid manifest", topology.Sentence(err))
		return manifest, topology.ManifestQueue{}, false
	}
	queue, noun := manifest.DeadLetter, "dead-letter queue"
	if m.From.ValueString() == replayParked {
		queue, noun = manifest.Parked, "parked queue"
	}
	if queue == nil {
		diags.AddAttributeError(path.Root("from"), "There is nothing to replay",
			fmt.Sprintf("The manifest of topic %q has no %s.", manifest.Topic, noun))
		return manifest, topology.ManifestQueue{}, false
	}
	return manifest, queue.ManifestQueue, true
}

func (a *replayAction) open(
	ctx context.Context, m topology.Manifest, source topology.ManifestQueue,
) (rmqtransfer.Queue, error) {
	client, err := a.Runtime.ClientForWrite()
	if err == nil {
		err = a.Runtime.Unreachable
	}
	if err == nil {
		err = client.CheckSameCluster(ctx, m.VHost, source.Name)
	}
	if err != nil {
		return rmqtransfer.Queue{}, err
	}
	broker, err := migration.Broker(client, m.VHost)
	if err != nil {
		return rmqtransfer.Queue{}, err
	}
	management := func(context.Context) (rmqtransfer.Management, error) { return client.FreshView(), nil }
	cfg := rmqtransfer.Config{
		Dial: client.InMajority(broker), Management: management, NeedsManagement: true, NoTestRead: true,
	}
	return rmqtransfer.Open(cfg, m, source), nil
}

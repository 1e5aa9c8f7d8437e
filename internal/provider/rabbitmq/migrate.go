package rabbitmq

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/terraform-plugin-framework-timeouts/resource/timeouts"
	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/types"
	"github.com/hashicorp/terraform-plugin-log/tflog"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	rabbitmqadmin "github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/admin"
	"github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/migration"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	rmqtopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/rabbitmq"
)

// What on_argument_change can be.
const (
	OnChangeReplace = "replace"
	OnChangeMigrate = "migrate"
)

// defaultMigrationTimeout bounds an update that migrates a queue, and a delete that finishes that first, unless timeouts says
// otherwise.
const defaultMigrationTimeout = time.Hour

// migrateModel are the attributes of resources whose queue can be migrated.
type migrateModel struct {
	OnArgumentChange         types.String   `tfsdk:"on_argument_change"`
	AllowDefaultExchangeLoss types.Bool     `tfsdk:"allow_default_exchange_loss"`
	Migrating                types.Bool     `tfsdk:"migrating"`
	Timeouts                 timeouts.Value `tfsdk:"timeouts"`
}

func nullMigrate() migrateModel {
	return migrateModel{Timeouts: timeouts.Value{Object: types.ObjectNull(map[string]attr.Type{"update": types.StringType, "delete": types.StringType})}}
}

func migrateAttributes(ctx context.Context, object string) map[string]schema.Attribute {
	return map[string]schema.Attribute{
		"on_argument_change": schema.StringAttribute{
			Optional: true, Validators: tfutil.OneOf([]string{OnChangeReplace, OnChangeMigrate}),
			MarkdownDescription: "How to change an argument of " + object + ", which RabbitMQ cannot do in place. " +
				"`replace` (the default) recreates the queue if it is empty; `migrate` keeps its messages in a temporary queue meanwhile, " +
				"and resets their delivery counts. Migration needs the provider's `amqp_endpoints` and does not support `sequenced` topics; " +
				"see [Changing arguments on a live queue](../guides/changing_arguments).",
		},
		"allow_default_exchange_loss": schema.BoolAttribute{
			Optional: true,
			MarkdownDescription: "Allow a migration that can lose messages sent to " + object + " through the default exchange, " +
				"during the second in which the queue does not exist. It is required if a topic has no bindings, " +
				"or if other queues dead-letter that way without `x-dead-letter-strategy = at-least-once`. Defaults to `false`.",
		},
		"migrating": schema.BoolAttribute{
			Computed:            true,
			MarkdownDescription: "`true` if a migration of the queue was interrupted, and null otherwise. The next apply finishes the migration.",
		},
		"timeouts": migrateTimeouts(ctx),
	}
}

func migrateTimeouts(ctx context.Context) schema.Attribute {
	return tfutil.TimeoutsAttribute(ctx, timeouts.Opts{
		Update: true, UpdateDescription: "The time limit for an update that migrates the queue. " +
			"The migration is rolled back if consumers have not settled their unacknowledged messages within half of it. Defaults to an hour.",
		Delete: true, DeleteDescription: "The time limit for finishing an interrupted migration before a delete. Defaults to an hour.",
	})
}

// migrates reports whether a change of arguments is to be an update.
func (m *migrateModel) migrates() bool { return m.OnArgumentChange.ValueString() == OnChangeMigrate }

// keepWhileMigrating reports whether the state is to be kept as it is, because a migration was interrupted: the queue may
// be away, and its bindings are elsewhere. Without arguments it is being imported, and there is nothing to keep.
func (m *migrateModel) keepWhileMigrating(migrating bool, arguments types.Map) bool {
	m.Migrating = types.BoolNull()
	if migrating {
		m.Migrating = types.BoolValue(true)
	}
	return migrating && !arguments.IsNull()
}

// migrationPlan is what a plan says about a queue that may have to be migrated.
type migrationPlan struct {
	plan, state *migrateModel // state is nil where there is none
	part        *partModel
	// queue is the queue as it is to be, and shown what the state has of it.
	queue rmqtopology.Queue
	shown map[string]string
	// sequenced: the queue keeps an order.
	sequenced bool
}

func (m *topicModel) migration(ctx context.Context, state *topicModel, objects rmqtopology.Objects) migrationPlan {
	p := migrationPlan{plan: &m.migrateModel, part: &m.partModel, queue: objects.Queues[0], sequenced: m.Sequenced.ValueBool()}
	if state != nil && state.SequenceShards.IsNull() { // shards are never migrated
		p.state, p.shown = &state.migrateModel, tfutil.MapOf(ctx, state.Arguments)
	}
	return p
}

func (m *failureQueueModel) migration(ctx context.Context, state *failureQueueModel, objects rmqtopology.Objects) migrationPlan {
	p := migrationPlan{plan: &m.migrateModel, part: &m.partModel, queue: objects.Queues[0]}
	if state != nil {
		p.state, p.shown = &state.migrateModel, tfutil.MapOf(ctx, state.Arguments)
	}
	return p
}

func (p migrationPlan) vhost() string { return p.part.VHost.ValueString() }

func (p migrationPlan) options(ctx context.Context, client *rabbitmqadmin.Client) migration.Options {
	return migration.Options{
		Client: client, VHost: p.vhost(), Queue: p.queue, Ignore: tfutil.StringsOf(ctx, p.part.IgnoreArguments),
		AllowDefaultExchangeLoss: p.plan.AllowDefaultExchangeLoss.ValueBool(), AllowOverflow: p.part.DeleteNonEmpty.ValueBool(), Progress: LogProgress(ctx, p.queue.Name),
	}
}

// differences are those that only another queue can repair.
func (p migrationPlan) differences(ctx context.Context) []topology.Difference {
	return queueDifferences(p.queue, p.shown, tfutil.StringsOf(ctx, p.part.IgnoreArguments))
}

// planMigration has a replacement that is about nothing but arguments be an update, and says what that does.
func (rt *Runtime) planMigration(ctx context.Context, p migrationPlan, resp *resource.ModifyPlanResponse) {
	p.plan.Migrating = types.BoolNull()
	if p.sequenced && p.plan.migrates() {
		resp.Diagnostics.AddAttributeError(path.Root("on_argument_change"), "A sequenced topic cannot be migrated",
			fmt.Sprintf("Queue %q keeps messages in order by key, and a migration would break that order. Remove on_argument_change, "+
				"and replace the topic while it is empty. With settings_via = %q, most changes are updates in place.", p.queue.Name, rmqtopology.ViaPolicy))
		return
	}
	if p.state == nil {
		return
	}
	interrupted := p.state.Migrating.ValueBool()
	if interrupted {
		resp.Diagnostics.AddWarning(fmt.Sprintf("An interrupted migration of queue %q will be finished", p.queue.Name),
			fmt.Sprintf("In vhost %q an unfinished apply left messages or bindings of queue %q in the queue and exchange named %q. "+
				"Apply moves them back, and then makes any remaining change. It fails if another run is still migrating the queue.", p.vhost(), p.queue.Name, p.queue.Migrating().Queue.Name))
	}
	if len(resp.RequiresReplace) == 0 || replacesAnyway(resp) {
		return
	}
	if !p.plan.migrates() {
		p.plan.refuseUndecided(p.queue.Name, resp)
		return
	}
	resp.RequiresReplace = nil
	differences := describeQueue(p.queue, p.differences(ctx))
	text := fmt.Sprintf("RabbitMQ cannot change a queue's arguments:\n%s\nApply moves the messages of queue %q in vhost %q to queue %q, "+
		"recreates the queue, and moves them back. Consumers are cancelled once and must resubscribe, and delivery counts are reset, "+
		"so in-place retries start again. Messages published to its exchanges are kept, "+
		"but those sent through the default exchange are lost for about a second.", differences, p.queue.Name, p.vhost(), p.queue.Migrating().Queue.Name)
	for _, d := range rt.count(ctx, (*rabbitmqadmin.View).Depths, p.vhost(), []string{p.queue.Name}, &diag.Diagnostics{}) {
		text += fmt.Sprintf(" Currently %s.", d)
	}
	resp.Diagnostics.AddAttributeWarning(path.Root("arguments"), fmt.Sprintf("Queue %q will be migrated", p.queue.Name), text)
	if err := rt.checkMigration(ctx, p); err != nil {
		advice := fmt.Sprintf("\nAlternatively, set on_argument_change = %q and apply while the queue is empty", OnChangeReplace)
		resp.Diagnostics.AddAttributeError(path.Root("on_argument_change"), "The queue cannot be migrated", tfutil.Sentence(err)+advice+acceptedBy(err)+".")
	}
}

// acceptedBy names the attribute that lifts the refusal of a migration, if one does.
func acceptedBy(err error) string {
	var byName *migration.ByNameError
	switch {
	case errors.As(err, &byName):
		return ". To accept the loss through the default exchange, set allow_default_exchange_loss = true"
	case errors.Is(err, migration.ErrMayOverflow):
		return ". To accept an overflow, set delete_non_empty = true"
	default:
		return ""
	}
}

// planUnknown plans a change of a queue whose arguments depend on something that is not known yet. Where it is migrated that is
// an update, which does what it turns out to take; otherwise the queue is replaced.
func (m *migrateModel) planUnknown(queues []string, depends map[string]attr.Value, resp *resource.ModifyPlanResponse) {
	if !m.migrates() {
		certain := replacesAnyway(resp)
		if tfutil.ReplaceUnknown(resp, depends); !certain && len(resp.RequiresReplace) > 0 {
			m.refuseUndecided(queues[0], resp)
		}
		return
	}
	resp.RequiresReplace = slices.DeleteFunc(resp.RequiresReplace, isOfArguments)
	for _, name := range slices.Sorted(maps.Keys(depends)) {
		if !tfutil.FullyKnown(depends[name]) {
			resp.Diagnostics.AddAttributeWarning(path.Root(name), fmt.Sprintf("Queue %q may have to be migrated", queues[0]),
				fmt.Sprintf("An argument of the queue depends on %s, which is not known yet. If the argument changes, apply migrates the queue, "+
					"or fails if it cannot.", name))
		}
	}
}

// refuseUndecided refuses to plan a replacement that may be meant to be a migration: an apply cannot make the one of the other.
func (m *migrateModel) refuseUndecided(queue string, resp *resource.ModifyPlanResponse) {
	if m.OnArgumentChange.IsUnknown() {
		resp.Diagnostics.AddAttributeError(path.Root("on_argument_change"), "The queue cannot be migrated",
			fmt.Sprintf("Whether queue %q is replaced or migrated depends on on_argument_change, which is not known yet. Use a literal value, "+
				"or apply its source first (terraform apply -target=...).", queue))
	}
}

// replacesAnyway reports whether a plan has a reason for a replacement that no migration does away with.
func replacesAnyway(resp *resource.ModifyPlanResponse) bool {
	return slices.ContainsFunc(resp.RequiresReplace, func(at path.Path) bool { return !isOfArguments(at) })
}

// isOfArguments reports whether a migration does what a change of this attribute takes.
func isOfArguments(at path.Path) bool {
	return at.Equal(path.Root("settings_via")) || len(at.Steps()) > 1 && at.Steps()[0].Equal(path.PathStepAttributeName("arguments"))
}

// checkMigration asks before an apply what an apply would refuse.
func (rt *Runtime) checkMigration(ctx context.Context, p migrationPlan) error {
	client, err := rt.asker()
	if err != nil || rt.Applying.Load() {
		return nil //nolint:nilerr // an apply asks again
	}
	live, found, err := client.View().FindQueue(ctx, p.vhost(), p.queue.Name)
	if err != nil || !found {
		return nil //nolint:nilerr // an apply asks again
	}
	return migration.Check(ctx, p.options(ctx, client), live)
}

// migrate does what a plan said about a queue that is to be migrated, or whose migration is to be finished.
func (rt *Runtime) migrate(ctx context.Context, p migrationPlan, diags *diag.Diagnostics) error {
	if p.shown == nil || len(p.differences(ctx)) == 0 && !p.state.Migrating.ValueBool() {
		return nil
	}
	admin, err := rt.Admin()
	if err != nil {
		return err
	}
	queues, merge := []rmqtopology.Queue{p.queue}, p.part.MergePolicy.ValueBool()
	if _, _, err := differingPolicies(ctx, admin, p.vhost(), merge, queues); err != nil {
		return err // and not when the messages are elsewhere
	}
	options := p.options(ctx, admin)
	options.Replaced = func(ctx context.Context, made bool) error {
		return rt.repairPolicies(ctx, p.vhost(), merge, made || options.AllowOverflow, queues)
	}
	limit := tfutil.Timeout(p.plan.Timeouts, "update", defaultMigrationTimeout)
	defer rt.Locks.Lock(tfutil.ObjectKey("queue", p.vhost(), p.queue.Name))()
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	report, err := migration.Run(ctx, options)
	if err != nil {
		return unfinished(err, p.vhost(), p.queue, report, fmt.Sprintf("timeouts.update is %s", limit))
	}
	diags.AddWarning(fmt.Sprintf("Queue %q was migrated", p.queue.Name), tally(p.vhost(), p.queue.Name, report)+".")
	return nil
}

// tally says what a run moved, and what of that may be there twice.
func tally(vhost, queue string, report migration.Report) string {
	text := fmt.Sprintf("In vhost %q %d messages were moved out of queue %q and %d back into it", vhost, report.Out, queue, report.Back)
	if report.Resumed {
		text += ". This run resumed an earlier apply, so messages that were in flight then may be duplicated"
	}
	if report.Doubtful > 0 {
		text += fmt.Sprintf(". %d of them may be duplicated, because a connection was lost", report.Doubtful)
	}
	return text
}

// unfinished says of a run that failed what is where and what goes on with it; bound is what bounded it.
func unfinished(err error, vhost string, queue rmqtopology.Queue, report migration.Report, bound string) error {
	text := tally(vhost, queue.Name, report)
	var undone *migration.UndoneError
	if !errors.As(err, &undone) {
		text += fmt.Sprintf(". Any remaining messages are in queue %q: apply again to resume", queue.Migrating().Queue.Name)
	}
	if full := (*migration.FullError)(nil); errors.As(err, &full) {
		text += ". Start the queue's consumers first, or remove messages from it (redeliver dlq move)"
		if !full.Capacity.Refuses {
			text += ", or set delete_non_empty = true to drop its oldest messages"
		}
	}
	if errors.Is(err, context.DeadlineExceeded) {
		text += "; " + bound
	}
	return fmt.Errorf("%w%s.\nProgress: %s", err, acceptedBy(err), text)
}

// removeMigrated deletes queues after their migrations, if any.
func (rt *Runtime) removeMigrated(ctx context.Context, m *migrateModel, request rabbitmqadmin.SafeDelete, exchanges []rmqtopology.Exchange) error {
	admin, err := rt.Admin()
	if err != nil {
		return err
	}
	for _, queue := range request.Queues {
		if err := rt.finishMigration(ctx, admin, m, request.VHost, queue, request.DeleteNonEmpty); err != nil {
			return err
		}
	}
	if err := rt.remove(ctx, request, exchanges); err != nil || !m.migrates() {
		return err
	}
	// Another apply, of an unlocked state, may have begun to migrate a queue since that was looked at, and then the queue was empty
	// because its messages are elsewhere. To keep such an apply away by its lock would take a connection for every queue that
	// is deleted. To look again does: a run that begins after that finds no queue and has none of its messages.
	for _, queue := range request.Queues {
		switch migrating, err := rabbitmqadmin.IsMigrating(ctx, admin, request.VHost, queue); {
		case err != nil:
			return fmt.Errorf("queue %q in vhost %q was deleted, but the resource stays in the state: %w", queue, request.VHost, err)
		case migrating:
			return fmt.Errorf("queue %q in vhost %q was deleted while another apply started to migrate it, so messages may be in queue %q. "+
				"The resource stays in the state. Wait for the other apply to end, then destroy again, which first moves the messages back",
				queue, request.VHost, rmqtopology.Queue{Name: queue}.Migrating().Queue.Name)
		}
	}
	return nil
}

// finishMigration brings everything back into a queue that is to be deleted, so that what it holds is seen and nothing is left
// behind.
func (rt *Runtime) finishMigration(ctx context.Context, admin *rabbitmqadmin.Client, m *migrateModel, vhost, name string, deleteNonEmpty bool) error {
	migrating, err := rabbitmqadmin.IsMigrating(ctx, admin.View(), vhost, name)
	if err != nil || !migrating {
		return err
	}
	limit := tfutil.Timeout(m.Timeouts, "delete", defaultMigrationTimeout)
	defer rt.Locks.Lock(tfutil.ObjectKey("queue", vhost, name))()
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	queue := rmqtopology.Queue{Name: name}
	report, err := migration.Run(ctx, migration.Options{Client: admin, VHost: vhost, Queue: queue, Keep: true, AllowOverflow: deleteNonEmpty, Progress: LogProgress(ctx, name)})
	if err != nil {
		err = fmt.Errorf("an interrupted migration must be finished before the queue is deleted: %w", err)
		return unfinished(err, vhost, queue, report, fmt.Sprintf("timeouts.delete is %s", limit))
	}
	return nil
}

// progressEvery is the least time between two lines of the log about one step.
const progressEvery = 5 * time.Second

// LogProgress logs each step, now and then how far it is, and how far it came.
func LogProgress(ctx context.Context, queue string) func(migration.Progress) {
	var mu sync.Mutex
	var last migration.Progress
	var said time.Time
	unsaid := false // last was not said
	say := func(p migration.Progress) {
		tflog.Info(ctx, "migrating a queue: "+string(p.Step), map[string]any{"queue": queue, "moved": p.Moved, "left": p.Left, "waiting": p.Waiting})
	}
	return func(p migration.Progress) {
		mu.Lock()
		defer mu.Unlock()
		begins := p.Step != last.Step
		if begins && unsaid {
			say(last)
		}
		last, unsaid = p, !begins && time.Since(said) < progressEvery
		if !unsaid {
			said = time.Now()
			say(p)
		}
	}
}

package rmqprovider

import (
	"context"
	"time"

	"github.com/hashicorp/terraform-plugin-framework-timeouts/resource/timeouts"
	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
)

// defaultChangeTimeout is the default of timeouts.update and timeouts.delete.
const defaultChangeTimeout = time.Hour

// changeModel has the attributes of every resource whose queues can be migrated: recreated with new arguments or a new
// name, while their messages are kept.
type changeModel struct {
	AcknowledgeWarnings      types.Set      `tfsdk:"acknowledge_warnings"`
	AllowDefaultExchangeLoss types.Bool     `tfsdk:"allow_default_exchange_loss"`
	Migrating                types.Bool     `tfsdk:"migrating"`
	Timeouts                 timeouts.Value `tfsdk:"timeouts"`
}

// migrateModel adds on_argument_change to [changeModel]. A ladder lacks that attribute, and has its default.
type migrateModel struct {
	changeModel
	OnArgumentChange types.String `tfsdk:"on_argument_change"`
}

func nullChangeModel(operations ...string) changeModel {
	attributes := map[string]attr.Type{}
	for _, operation := range operations {
		attributes[operation] = types.StringType
	}
	return changeModel{
		AcknowledgeWarnings: types.SetNull(types.StringType), Timeouts: timeouts.Value{Object: types.ObjectNull(attributes)},
	}
}

func nullMigrateModel() migrateModel {
	return migrateModel{changeModel: nullChangeModel("update", "delete")}
}

func (m *migrateModel) onChange() string { return m.OnArgumentChange.ValueString() }

// migratingValue returns the value of the migrating attribute, which is true or null.
func migratingValue(isUnfinished bool) types.Bool {
	if isUnfinished {
		return types.BoolValue(true)
	}
	return types.BoolNull()
}

func migratingAttribute() schema.Attribute {
	return schema.BoolAttribute{
		Computed:            true,
		MarkdownDescription: "`true` if an earlier change is unfinished, and null otherwise. The next apply finishes it.",
	}
}

func defaultExchangeLossAttribute(object string) schema.Attribute {
	return schema.BoolAttribute{
		Optional: true,
		MarkdownDescription: "Allow a change that can lose messages sent to " + object + " through the default exchange, " +
			"while the queue does not exist. Without it, the plan or the apply fails if the queue shows signs of such " +
			"traffic. Defaults to `false`.",
	}
}

func migrateAttributes(ctx context.Context, object string) map[string]schema.Attribute {
	return map[string]schema.Attribute{
		"on_argument_change": tfutil.ChoiceAttribute([]string{rmqplan.OnChangeReplace, rmqplan.OnChangeMigrate},
			"By default, the backlog of "+object+" is [moved](../guides/changing_arguments.md) if its arguments or its "+
				"name change; `delete_non_empty` deletes only a backlog that cannot be moved. `migrate` never deletes it. "+
				"`replace` refuses a backlog, or deletes it with `delete_non_empty`."),
		"allow_default_exchange_loss": defaultExchangeLossAttribute(object),
		"migrating":                   migratingAttribute(),
		"timeouts": tfutil.TimeoutsAttribute(ctx, timeouts.Opts{
			Update: true, UpdateDescription: "The time limit for an update. If consumers keep messages unacknowledged, a " +
				"migration makes short attempts for a quarter of it, and then waits for half of the rest. Defaults to an hour.",
			Delete: true, DeleteDescription: "The time limit for a delete, which first finishes an interrupted migration. " +
				"Defaults to an hour.",
		}),
	}
}

func (m *changeModel) acknowledged(ctx context.Context) []string {
	return tfutil.StringsOf(ctx, m.AcknowledgeWarnings)
}

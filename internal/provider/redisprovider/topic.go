package redisprovider

import (
	"context"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/lifecycle"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

func topicKind() kind {
	return kind{
		ResourceType: resourceIdentity("topic", topicParams), Noun: "topic", Role: topology.RoleWork,
		Attributes: topicAttributes,
		NewModel:   func() model { return &topicModel{} },
		Description: "Manages a topic on Redis Streams: a stream and its consumer group, or only a group of an existing stream. " +
			"Applications read its `manifest`.",
	}
}

type topicModel struct {
	queueModel
	lifecycle.Topic
	BodyField types.String `tfsdk:"body_field"`
	Lease     types.String `tfsdk:"lease"`
	KeepAcked types.String `tfsdk:"keep_acked"`
	StartAt   types.String `tfsdk:"start_at"`
}

// The values of start_at.
const startAtFirst, startAtEnd = "first", "end"

func topicAttributes(ctx context.Context) map[string]schema.Attribute {
	delaysDoc := fmt.Sprintf("Each can be at most `%s`, including jitter.",
		topology.FormatDuration(redistopology.MaxDelay))
	const permissionsDoc = "Each is one line of rules for `ACL SETUSER`. `publisher` and `operator` have the " +
		"rule `+wait`, which they need with Sentinel."
	attributes := lifecycle.TopicAttributes(redistopology.Name, delaysDoc, permissionsDoc, map[string]schema.Attribute{
		"existing_stream": schema.StringAttribute{
			Optional: true, Validators: lifecycle.NotEmpty(),
			MarkdownDescription: "The key of a stream that is managed elsewhere. The topic adds its group, and never trims or deletes the stream.",
		},
		"group": schema.StringAttribute{
			Optional: true, Computed: true, Validators: lifecycle.NotEmpty(),
			MarkdownDescription: "The consumer group's name. Defaults to the convention's name or, with `existing_stream` under the `redeliver` " +
				"convention, to the topic's. If it changes, the new group takes over the old one's position and pending entries.",
		},
		"body_field": schema.StringAttribute{
			Optional: true, Validators: lifecycle.NotEmpty(),
			MarkdownDescription: "The field of an entry that holds the message's body. The other fields are its headers. Defaults to `" + redistopology.DefaultBodyField + "`.",
		},
		"lease": schema.StringAttribute{
			Optional: true, Validators: tfutil.DurationValidators(),
			MarkdownDescription: fmt.Sprintf("How soon the messages of a crashed consumer are redelivered, from `%s` to `%s`. Defaults to `%s`.",
				topology.FormatDuration(redistopology.MinLease), topology.FormatDuration(redistopology.MaxLease), topology.FormatDuration(redistopology.DefaultLease)),
		},
		"keep_acked": tfutil.DurationAttribute("The age until which entries stay in the stream after every group has " +
			"acked them. By default, consumers trim them without delay. Conflicts with `existing_stream`."),
		"start_at": tfutil.ChoiceAttribute([]string{startAtFirst, startAtEnd},
			"Where a new group of `existing_stream` starts: `first` (the default) at the first entry, or `end` after the "+
				"last. Changing it moves no group, and a repaired group always starts at the first entry."),
	})
	attributes["name"] = schema.StringAttribute{
		Required: true,
		MarkdownDescription: "The topic's name. Without `existing_stream` it is also the stream's name, " +
			"so changing it creates a stream and retires the old one.",
	}
	return withSharedAttributes(ctx, attributes)
}

func (m *topicModel) manifest() types.String { return m.Manifest }

// addWaitRule lets the roles that write wait for the replicas.
func (m *topicModel) addWaitRule(ctx context.Context) {
	if m.Permissions.IsNull() || m.Permissions.IsUnknown() {
		return
	}

	permissions := tfutil.MapOf(ctx, m.Permissions)
	for _, role := range []topology.AccessRole{topology.AccessPublisher, topology.AccessOperator} {
		permissions[string(role)] = redistopology.WithWait(permissions[string(role)])
	}
	m.Permissions = tfutil.StringMap(permissions)
}

func (m *topicModel) identity() redistopology.Identity {
	return redistopology.Identity{Names: m.Names(m.Name), ExistingStream: m.ExistingStream.ValueString()}
}

func (m *topicModel) applyDefaults(state *queueModel) {
	m.Resolve(&m.Model)
	if !m.Group.IsNull() {
		return
	}
	ownedIdentity := redistopology.Identity{Names: m.Names(m.Name)}
	existingIdentity := redistopology.Identity{Names: m.Names(m.Name), ExistingStream: m.Stream.ValueString()}
	switch oldGroup := state.Group.ValueString(); {
	case m.Name.IsUnknown() || m.Stream.IsUnknown() || m.Convention.IsUnknown():
		m.Group = types.StringUnknown()
	case m.Stream.Equal(m.Name) && m.Stream.Equal(state.Stream) &&
		(oldGroup == ownedIdentity.DefaultGroup() || oldGroup == existingIdentity.DefaultGroup()):
		m.Group = state.Group // the topic keeps its group when it starts or stops managing the stream
	default:
		m.Group = types.StringValue(m.identity().DefaultGroup())
	}
}

func (m *topicModel) desiredState() desiredState {
	w := desiredState{
		RedisQueue: m.queue(!m.ExistingStream.IsNull()), topic: m.identity(), failureQueues: m.FailureQueues(),
		start: redisadmin.StartAtFirst,
	}
	if m.StartAt.ValueString() == startAtEnd {
		w.start = redisadmin.StartAtEnd
	}
	return w
}

func (m *topicModel) validateAndSetOutputs(ctx context.Context, diags *diag.Diagnostics) {
	m.ID = m.id()
	m.SetOutputs(redistopology.Broker, redistopology.Spec{
		Identity: m.identity(), Group: m.Group.ValueString(), BodyField: m.BodyField.ValueString(),
		Lease:           tfutil.DurationOf(path.Root("lease"), m.Lease, "every message would time out", diags),
		KeepAcked:       tfutil.DurationOf(path.Root("keep_acked"), m.KeepAcked, "", diags),
		DeadLetterQueue: m.DeadLetterQueue.ValueString(), ParkedQueue: m.ParkedQueue.ValueString(), AllowMessageLoss: m.AllowMessageLoss.ValueBool(),
		Retry: tfutil.RetryPolicy(ctx, m.Retry, diags),
	}.Manifest, diags)
	m.addWaitRule(ctx)
}

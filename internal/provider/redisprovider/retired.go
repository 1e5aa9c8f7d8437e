package redisprovider

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Clients name a stream in every command, so they use the old stream until they are redeployed. A resource that moves
// to another stream therefore retires its old queue (the stream and group): the queue stays on the server, and is
// listed in the retired attribute.

var retiredType = types.ObjectType{AttrTypes: map[string]attr.Type{
	"stream": types.StringType, "group": types.StringType, "existing": types.BoolType,
}}

func retiredAttribute() schema.Attribute {
	return schema.ListNestedAttribute{
		Computed: true,
		MarkdownDescription: "The streams and groups that the resource had before its `stream` changed. They keep " +
			"working until you delete them, set `delete_non_empty`, or destroy the resource.",
		NestedObject: schema.NestedAttributeObject{Attributes: map[string]schema.Attribute{
			"stream": schema.StringAttribute{Computed: true, MarkdownDescription: "The stream's key."},
			"group":  schema.StringAttribute{Computed: true, MarkdownDescription: "The consumer group."},
			"existing": schema.BoolAttribute{
				Computed: true, MarkdownDescription: "Whether the stream is managed elsewhere, so that only the group is retired.",
			},
		}},
	}
}

func (m *queueModel) retiredQueues() (queues []topology.RedisQueue) {
	for _, element := range m.Retired.Elements() {
		fields := element.(types.Object).Attributes()
		queues = append(queues, topology.RedisQueue{
			Stream: fields["stream"].(types.String).ValueString(), Group: fields["group"].(types.String).ValueString(),
			Existing: fields["existing"].(types.Bool).ValueBool(),
		})
	}
	return queues
}

func (m *queueModel) setRetired(queues []topology.RedisQueue) {
	var elements []attr.Value
	for _, q := range queues {
		elements = append(elements, types.ObjectValueMust(retiredType.AttrTypes, map[string]attr.Value{
			"stream": types.StringValue(q.Stream), "group": types.StringValue(q.Group), "existing": types.BoolValue(q.Existing),
		}))
	}
	m.Retired = types.ListNull(retiredType)
	if len(elements) > 0 {
		m.Retired = types.ListValueMust(retiredType, elements)
	}
}

// refreshRetired forgets the retired queues that were deleted.
func (m *queueModel) refreshRetired(ctx context.Context, conn *redisapi.Conn) error {
	var remainingQueues []topology.RedisQueue
	for _, q := range m.retiredQueues() {
		key, err := conn.Inspect(ctx, q.Stream)
		if err != nil {
			return err
		}
		if _, found := key.Group(q.Group); found {
			remainingQueues = append(remainingQueues, q)
		}
	}
	m.setRetired(remainingQueues)
	return nil
}

// classifyOldQueues sorts the state's current and retired queues. A queue on the planned stream becomes c.From. The
// other queues are retired, or deleted if delete_non_empty is set.
func (c *change) classifyOldQueues(state model) {
	c.Origin = new(state.desiredState().RedisQueue)
	for _, q := range append(state.shared().retiredQueues(), *c.Origin) {
		switch {
		case c.model.Stream.IsUnknown():
		case q.Stream == c.desired.Stream:
			c.From = &q
		case c.AcceptLoss:
			c.queuesToDelete = append(c.queuesToDelete, q)
		default:
			c.queuesToRetire = append(c.queuesToRetire, q)
		}
	}
}

// planRetired sets the retired attribute of the plan.
func (c change) planRetired() {
	c.model.setRetired(c.queuesToRetire)
	if c.model.Stream.IsUnknown() || c.model.DeleteNonEmpty.IsUnknown() && len(c.queuesToRetire) > 0 {
		c.model.Retired = types.ListUnknown(retiredType)
	}
}

// steps splits a change into its writes: first the change itself, then one delete for each queue in queuesToDelete. The
// new queue therefore exists before an old queue is deleted.
func (c change) steps() []change {
	steps := []change{c}
	for _, q := range c.queuesToDelete {
		steps = append(steps, change{
			model:  c.model,
			Change: redisadmin.Change{From: &q, FailureQueue: c.FailureQueue, AcceptLoss: c.AcceptLoss, Applying: c.Applying},
		})
	}
	return steps
}

// recordRetired lets commands find the retired streams. It ignores errors, because an ACL may forbid the record, and
// every plan warns of those streams too.
func (c change) recordRetired(ctx context.Context, conn *redisapi.Conn) {
	for _, q := range c.queuesToRetire {
		if !q.Existing {
			_ = redisadmin.RecordRetired(ctx, conn, *c.To, q.Stream)
		}
	}
}

// claimRetired records the resource's current and retired queues for the rest of the plan. It refuses a queue that one
// resource has retired and another one manages: the first could delete it.
func (rt *runtime) claimRetired(c change, diags *diag.Diagnostics) {
	claim := func(q topology.RedisQueue, action, conflict tfutil.Claim) {
		if rt.Claims.Add("retired "+ownedKey(q), action)&conflict != 0 {
			diags.AddError(fmt.Sprintf("%s is retired by one resource and managed by another", describeQueue(q)),
				"Choose another name, or delete the retired queue first. To hand it over with its messages, "+
					"remove the resource that has retired it from the state, and import both. "+tfutil.AddressChangeAdvice)
		}
	}
	for _, q := range slices.Concat(c.queuesToRetire, c.queuesToDelete) {
		claim(q, tfutil.RenamesFrom, tfutil.Keeps)
	}
	if c.To != nil && !c.Replace {
		claim(*c.To, tfutil.Keeps, tfutil.RenamesFrom)
	}
}

func describeQueue(q topology.RedisQueue) string {
	if q.Existing {
		return fmt.Sprintf("Group %q of stream %q", q.Group, q.Stream)
	}
	return fmt.Sprintf("Stream %q", q.Stream)
}

// warnOfRetired warns of each retired queue, with its contents and the steps to remove it.
func (c change) warnOfRetired(ctx context.Context, conn *redisapi.Conn, diags *diag.Diagnostics) error {
	steps := topology.RetiredSteps(c.model.Role)
	for _, q := range c.queuesToRetire {
		report, err := redisadmin.Check(ctx, conn, redisadmin.Change{From: &q, FailureQueue: c.FailureQueue})
		if err != nil {
			return err
		}
		lines, command := report.Effects(topology.ChangeLoses), "UNLINK "+q.Stream
		var otherSteps string
		switch {
		case len(report.OtherGroups) > 0:
			lines = append(lines, "Other groups read it, and may have unread messages: "+
				topology.QuotedList(report.OtherGroups)+".")
			otherSteps = " Wait until the owners of the other groups have drained and removed them."
		case len(lines) == 0:
			lines = []string{"It has no messages now."}
		}
		if c.FailureQueue && report.Has(topology.ChangeLoses) {
			otherSteps += " If the topic's group is renamed too, replay them before the apply. Afterwards, replay this " +
				"stream by its name, with --redis and --to NEW_TOPIC. Every group of the topic's stream then gets them."
		}
		if q.Existing {
			command = "XGROUP DESTROY " + q.Stream + " " + q.Group
			lines = append(lines, "The group keeps the stream from being trimmed.")
		}
		diags.AddWarning(describeQueue(q)+" is retired", fmt.Sprintf("The resource now has stream %q. Clients with the old "+
			"manifest still use the old one, and no message moves by itself. %s\n%s "+
			"Then run %s on the server, or apply once with delete_non_empty = true.",
			c.desired.Stream, strings.Join(lines, " "), steps+otherSteps, command))
	}
	return nil
}

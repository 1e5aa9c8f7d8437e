package redisprovider

import (
	"context"
	"maps"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/lifecycle"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

type (
	kind = lifecycle.Kind[model]
	edit = lifecycle.Edit[model]
)

// model is a resource's configuration, plan or state.
type model interface {
	lifecycle.Modeler
	shared() *queueModel
	// applyDefaults sets the stream, the group and the defaults of a configuration. The parameter state is the prior
	// state, and may be empty.
	applyDefaults(state *queueModel)
	// desiredState converts the attributes to a stream and a group. Unknown attributes count as unset.
	desiredState() desiredState
	// validateAndSetOutputs validates attributes that are all known, and sets the id and other outputs.
	validateAndSetOutputs(context.Context, *diag.Diagnostics)
	// importFrom sets the attributes from an import id, the stream that it names, and the server.
	importFrom(ctx context.Context, conn *redisapi.Conn, id tfutil.ImportID, stream redisapi.Key) error
	manifest() types.String
}

// desiredState is the stream and group that a resource's attributes describe.
type desiredState struct {
	topology.RedisQueue
	// topic is the topic that the queue belongs to. Only a topic has failureQueues and start.
	topic         redistopology.Identity
	failureQueues []string
	start         string
}

// queueModel has the attributes that the topic, dead-letter queue and parked queue resources share.
type queueModel struct {
	lifecycle.Model
	Group          types.String `tfsdk:"group"`
	StreamSettings types.Map    `tfsdk:"stream_settings"`
	Retired        types.List   `tfsdk:"retired"`
}

// withSharedAttributes returns resourceAttributes plus the attributes that all three resources share.
func withSharedAttributes(
	ctx context.Context, resourceAttributes map[string]schema.Attribute,
) map[string]schema.Attribute {
	attributes := lifecycle.Attributes(ctx, redistopology.Conventions())
	attributes["acknowledge_warnings"] = tfutil.WarningsAttribute(
		append(redistopology.HazardRules(), ruleSharedGroup)...)
	attributes["stream_settings"] = schema.MapAttribute{
		Computed: true, ElementType: types.StringType,
		MarkdownDescription: "The key's `type`, whether the `group` is present and, unless the stream is managed elsewhere, whether it has an `expiry`. " +
			"They mirror the server, so a plan shows drift in each.",
	}
	attributes["retired"] = retiredAttribute()
	maps.Copy(attributes, resourceAttributes)
	return attributes
}

func (m *queueModel) shared() *queueModel { return m }

func (m *queueModel) queue(existing bool) topology.RedisQueue {
	return topology.RedisQueue{Stream: m.Stream.ValueString(), Group: m.Group.ValueString(), Existing: existing}
}

// groupKey identifies a group among all resources of a plan or an apply. A space is a safe separator, because no name
// contains one.
func groupKey(stream, group string) string { return stream + " " + group }

// ownedKey identifies the object that a resource owns: its stream, or only its group if the stream is managed
// elsewhere.
func ownedKey(q topology.RedisQueue) string {
	if q.Existing {
		return groupKey(q.Stream, q.Group)
	}
	return q.Stream
}

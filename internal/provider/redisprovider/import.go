package redisprovider

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/lifecycle"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

var (
	topicParams = []tfutil.IdentityPart{
		tfutil.TopicIdentityParams[0],
		{Name: "topic", Description: "The topic's name. Defaults to the key."},
		{Name: "group", Description: "The consumer group. Defaults to the convention's."},
		{Name: "body_field", Description: "The field that holds the body, if it is not the default."},
		{Name: "existing", Description: "true if the stream is managed elsewhere, or false if the topic owns and trims it. " +
			"By default, the topic owns only a stream that has its name and the convention's group."},
	}
	failureParams = []tfutil.IdentityPart{
		tfutil.TopicIdentityParams[0],
		{Name: "topic", Description: "The topic's name, if the key does not imply it."},
		{Name: "existing_stream", Description: "The topic's existing_stream, if it has one."},
	}
)

// resourceIdentity returns the type name, identity and id parser of a resource whose import id is a key with these
// parameters.
func resourceIdentity(name string, params []tfutil.IdentityPart) lifecycle.ResourceType {
	stream := tfutil.IdentityPart{Name: "stream", Description: "The stream's key."}
	return lifecycle.NewResourceType("_redis_"+name, stream, params, func(names topology.Names, key string) error {
		return cmp.Or(names.ValidateOn("Redis", redistopology.Conventions()), redistopology.ValidateName("stream", key))
	})
}

// Import implements [lifecycle.Driver].
func (*runtime) Import(ctx context.Context, conn *redisapi.Conn, id tfutil.ImportID, state model) error {
	key, err := conn.Inspect(ctx, id.Segments[0])
	if err != nil {
		return err
	}
	if key.Type != redisapi.TypeStream {
		return fmt.Errorf("key %q is not a stream: its type is %s; check the key and the database", key.Name, key.Type)
	}
	if err := state.importFrom(ctx, conn, id, key); err != nil {
		return err
	}
	state.applyDefaults(&queueModel{})
	// Discard validation errors. The configuration may override the imported values, and the plan validates it.
	state.validateAndSetOutputs(ctx, &diag.Diagnostics{})
	return nil
}

// importID formats an import id with the convention and the parameters that are not empty.
func (m *queueModel) importID(params map[string]string) types.String {
	params["convention"] = tfutil.OmitIfImplied(string(topology.Redeliver), m.Convention.ValueString())
	return types.StringValue(tfutil.ImportID{Segments: []string{m.Stream.ValueString()}, Params: params}.String())
}

func (m *topicModel) id() types.String {
	w := m.desiredState()
	impliesExisting := m.impliesExisting(w.Stream, tfutil.OmitIfImplied(w.topic.DefaultGroup(), w.Group))
	return m.importID(map[string]string{
		"topic":      tfutil.OmitIfImplied(w.Stream, w.topic.Topic),
		"group":      tfutil.OmitIfImplied(w.topic.DefaultGroup(), w.Group),
		"body_field": m.BodyField.ValueString(),
		"existing":   tfutil.OmitIfImplied(strconv.FormatBool(impliesExisting), strconv.FormatBool(w.Existing)),
	})
}

// impliesExisting returns the default of the import id's "existing" parameter: true if the key or the group suggests
// that the stream is managed elsewhere. The parameter group is "" for the default group.
func (m *topicModel) impliesExisting(key, group string) bool {
	return key != m.Name.ValueString() || group != "" && group != redistopology.Identity{Names: m.Names(m.Name)}.DefaultGroup()
}

func (m *topicModel) importFrom(ctx context.Context, conn *redisapi.Conn, id tfutil.ImportID, key redisapi.Key) error {
	m.Name, m.BodyField = types.StringValue(cmp.Or(id.Params["topic"], key.Name)), tfutil.OptionalText(id.Params["body_field"])
	existing := id.Params["existing"]
	if existing == "false" && m.Name.ValueString() != key.Name {
		return fmt.Errorf("topic %s cannot own stream %q, which has another name: remove existing=false", m.Name, key.Name)
	}
	if existing == "true" || existing == "" && m.impliesExisting(key.Name, id.Params["group"]) {
		m.ExistingStream = types.StringValue(key.Name)
	}
	m.Group = types.StringValue(cmp.Or(id.Params["group"], m.identity().DefaultGroup()))
	if _, found := key.Group(m.Group.ValueString()); !found && existing != "false" {
		return fmt.Errorf("stream %q has no group %s: name one of its groups with ?group=, or create a topic with existing_stream instead; "+
			"to let the topic own and trim the stream, add ?existing=false", key.Name, m.Group)
	}
	// The server does not store the retry policy, so use a placeholder delay: the default lease, the time after which a
	// crashed consumer's messages are redelivered.
	m.Retry = tfutil.RetryValue(types.Int64Null(), []time.Duration{redistopology.DefaultLease})
	err := m.ImportFailureQueues(m.identity().FailureKey(topology.RoleDeadLetter), m.identity().FailureKey(topology.RoleParked), func(name string) (bool, error) {
		key, err := conn.Inspect(ctx, name)
		return key.Type == redisapi.TypeStream, err
	})
	// Import allow_message_loss as false, so that configuration generated from this state does not accept a loss.
	m.AllowMessageLoss = types.BoolValue(false)
	return err
}

// impliedTopic is the topic that the queue's key is named after; "" if there is none.
func (m *failureModel) impliedTopic() string {
	suffix := redistopology.Identity{}.FailureKey(m.Role)
	topic, hasSuffix := strings.CutSuffix(m.Name.ValueString(), strings.TrimPrefix(suffix, "{}"))
	if tag := redistopology.HashTag(topic); topic == "{"+tag+"}" {
		topic = tag
	}
	if !hasSuffix {
		return ""
	}
	return topic
}

func (m *failureModel) id() types.String {
	return m.importID(map[string]string{
		"topic":           tfutil.OmitIfImplied(m.impliedTopic(), m.Topic.ValueString()),
		"existing_stream": m.ExistingStream.ValueString(),
	})
}

func (m *failureModel) importFrom(_ context.Context, _ *redisapi.Conn, id tfutil.ImportID, key redisapi.Key) error {
	m.Name, m.ExistingStream = types.StringValue(key.Name), tfutil.OptionalText(id.Params["existing_stream"])
	m.Topic = tfutil.OptionalText(cmp.Or(id.Params["topic"], m.impliedTopic()))
	return nil
}

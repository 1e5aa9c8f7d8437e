package natsprovider

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/lifecycle"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology/natsdiscover"
)

var (
	streamPart    = tfutil.IdentityPart{Name: "stream", Description: "The stream's name."}
	identityParts = []tfutil.IdentityPart{
		tfutil.TopicIdentityParams[0], {
			Name: "topic", Description: "The topic's name, if the other names do not follow the convention.",
		},
	}

	topicIdentity = tfutil.IdentityForm{
		Segments: []tfutil.IdentityPart{streamPart, {Name: "consumer", Description: "The durable consumer's name."}},
		Params: append(slices.Clone(identityParts), tfutil.IdentityPart{
			Name: "existing", Description: "`true` imports only the consumer, " +
				"even if the stream could be the topic's own. `false` also manages a work queue whose consumer has a filter.",
		}),
	}
	failureIdentity = tfutil.IdentityForm{Segments: []tfutil.IdentityPart{streamPart}, Params: identityParts}
)

func resourceIdentity(name string, role topology.Role, identity tfutil.IdentityForm) lifecycle.ResourceType {
	return lifecycle.ResourceType{
		ResourceType: tfutil.ResourceType{TypeName: tfutil.TypeName + "_nats_" + name, Identity: identity},
		ParseID:      func(text string) (tfutil.ImportID, error) { return parseID(role, text) },
	}
}

// parseID reads STREAM/CONSUMER or TOPIC for a topic, and STREAM for a dead-letter or parked queue.
func parseID(role topology.Role, text string) (tfutil.ImportID, error) {
	form, params := "STREAM", []string{"convention", "topic"}
	if role == topology.RoleWork {
		params = append(params, "existing")
	}
	if role == topology.RoleWork && strings.Contains(text, "/") {
		form = "STREAM/CONSUMER"
	}
	id, err := tfutil.ParseImportID(text, form, params...)
	for _, name := range id.Segments {
		err = cmp.Or(err, natstopology.ValidateName("name", name))
	}
	if err != nil {
		return id, err
	}
	if convention := topology.Convention(id.Params["convention"]).OrDefault(); !slices.Contains(natstopology.Conventions(), convention) {
		return id, fmt.Errorf("convention %q does not exist on NATS: use one of %s", convention, topology.QuotedList(natstopology.Conventions()))
	}
	if role == topology.RoleWork && len(id.Segments) == 1 {
		id.Segments = append(id.Segments, natstopology.ConsumerName(id.Segments[0]))
	}
	return id, nil
}

// Import implements [lifecycle.Driver].
func (*runtime) Import(ctx context.Context, conn *natsapi.Conn, id tfutil.ImportID, state model) error {
	stream, err := conn.Stream(ctx, id.Segments[0])
	if err != nil {
		return err
	}
	if err := state.importFrom(ctx, conn, id, stream); err != nil {
		return err
	}
	state.shared().domain = types.StringValue(conn.Domain)
	if m := state.shared(); state.existingStream().IsNull() && stream.Config.HasLoweredReplicas() {
		// The stream was created with the default, so its state is that of the create.
		m.Replicas = types.Int64Value(stream.Config.Number(natstopology.Replicas))
		m.publishesDefaultReplicas = true
	}
	state.applyDefaults()
	// Discard validation errors. The configuration may override the imported values, and the plan validates it.
	state.validateAndSetOutputs(ctx, true, &diag.Diagnostics{})
	return nil
}

// importID formats an import id. It omits the topic parameter if isImplied is true, which means that the topic's name
// can be derived from the stream's or the consumer's name.
func (m *queueModel) importID(topic types.String, isImplied bool, segments ...string) types.String {
	params := tfutil.NamesParams(m.Convention, types.StringNull())
	if !isImplied {
		params["topic"] = topic.ValueString()
	}
	return types.StringValue(tfutil.ImportID{Segments: segments, Params: params}.String())
}

func (m *topicModel) id() types.String {
	consumer := m.Consumer.ValueString()
	return m.importID(m.Name, consumer == natstopology.ConsumerName(m.Name.ValueString()), m.Stream.ValueString(), consumer)
}

func (m *failureModel) id() types.String {
	name := m.Name.ValueString()
	return m.importID(m.Topic, name == defaultName(m.Role, m.Topic.ValueString()), name)
}

func (m *failureModel) importFrom(_ context.Context, _ *natsapi.Conn, id tfutil.ImportID, stream natsapi.Stream) error {
	topic, hasSuffix := strings.CutSuffix(id.Segments[0], defaultName(m.Role, ""))
	if !hasSuffix {
		topic = ""
	}
	m.Name, m.Topic = types.StringValue(id.Segments[0]), tfutil.OptionalText(cmp.Or(id.Params["topic"], topic))
	m.importOptions(stream.Settings())
	return nil
}

func (m *topicModel) importFrom(ctx context.Context, conn *natsapi.Conn, id tfutil.ImportID, source natsapi.Stream) error {
	stream := source.Settings()
	streamName, consumerName := id.Segments[0], id.Segments[1]
	live, err := conn.Consumer(ctx, streamName, consumerName)
	if err != nil {
		return fmt.Errorf("%w; name a durable consumer with the id STREAM/CONSUMER", err)
	}
	consumer := live.OwnSettings(source)
	isWorkQueue := stream[natstopology.Retention] == natstopology.RetentionWorkQueue &&
		(consumer[natstopology.FilterSubjects] == "" || id.Params["existing"] == "false")
	topic, hasSuffix := strings.CutSuffix(consumerName, natstopology.ConsumerName(""))
	if !hasSuffix && isWorkQueue {
		topic = streamName
	}
	topic = cmp.Or(id.Params["topic"], topic)
	m.Name, m.Consumer = types.StringValue(topic), types.StringValue(consumerName)
	subjects := natstopology.ListOf(consumer, natstopology.FilterSubjects)
	if isWorkQueue && topic == streamName && id.Params["existing"] != "true" {
		m.importOptions(stream)
		if stream[natstopology.Subjects] != topic {
			subjects = natstopology.ListOf(stream, natstopology.Subjects)
		}
	} else {
		m.ExistingStream = types.StringValue(streamName)
	}
	if len(subjects) > 0 {
		m.Subjects = tfutil.StringSet(subjects)
	}
	m.importConsumer(consumer, stream)
	return m.importFailureQueues(ctx, conn)
}

// importOptions sets the stream's options that differ from the defaults.
func (m *queueModel) importOptions(live topology.JetStreamSettings) {
	defaults := natstopology.FailureQueue{StreamOptions: natstopology.StreamOptions{MaxAge: natstopology.DurationOf(live, natstopology.MaxAge)}}.Queue().StreamSettings
	s := importedSettings{live, defaults}
	m.Replicas, m.Storage, m.DuplicateWindow = s.limit(natstopology.Replicas), s.text(natstopology.Storage), s.text(natstopology.DuplicateWindow)
	m.MaxMessages, m.MaxBytes, m.MaxMessageSize = s.limit(natstopology.MaxMessages), s.limit(natstopology.MaxBytes), s.limit(natstopology.MaxMessageSize)
	m.MaxAge = tfutil.OptionalText(live[natstopology.MaxAge])
}

// importConsumer sets the consumer's options that differ from the defaults.
func (m *topicModel) importConsumer(live, stream topology.JetStreamSettings) {
	s := natsdiscover.ConsumerSpec(live, stream)
	if s.AckWait != 0 {
		m.AckWait = types.StringValue(topology.FormatDuration(s.AckWait))
	}
	if s.MaxAckPending != 0 {
		m.MaxAckPending = types.Int64Value(s.MaxAckPending)
	}
	if len(s.Extra) > 0 {
		m.Extra = tfutil.StringMap(s.Extra)
	}
	m.DeliverPolicy, m.Retry = tfutil.OptionalText(s.DeliverPolicy),
		tfutil.RetryValue(types.Int64Null(), s.Retry.Delays)
}

// importFailureQueues sets the dead-letter and parked queues that exist under the convention's names.
func (m *topicModel) importFailureQueues(ctx context.Context, conn *natsapi.Conn) error {
	names := m.Names(m.Name)
	return m.ImportFailureQueues(names.DeadLetterQueue(), names.ParkedQueue(), func(name string) (bool, error) {
		if valid := natstopology.ValidateName("stream", name) == nil; !valid {
			return false, nil
		}
		_, err := conn.Stream(ctx, name)
		if natsapi.IsMissing(err) {
			return false, nil
		}
		return err == nil, err
	})
}

// importedSettings turns live settings into attributes, which are null if they have the default.
type importedSettings struct{ live, defaults topology.JetStreamSettings }

func (s importedSettings) text(name string) types.String {
	if s.live[name] == s.defaults[name] {
		return types.StringNull()
	}
	return tfutil.OptionalText(s.live[name])
}

func (s importedSettings) limit(name string) types.Int64 {
	if s.live[name] == s.defaults[name] {
		return types.Int64Null()
	}
	return types.Int64Value(cmp.Or(natstopology.LimitOf(s.live, name), -1))
}

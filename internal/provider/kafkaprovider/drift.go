package kafkaprovider

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/types"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/lifecycle"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// topicSettings is the attribute topic_settings: the partitions and managed configs, by Kafka topic and key.
type topicSettings map[string]map[string]string

var settingsType = types.MapType{ElemType: types.StringType}

func desiredSettings(desired desiredState) topicSettings {
	m := topicSettings{}
	for _, q := range desired.Topics {
		if !q.Existing {
			m[q.Topic] = maps.Clone(q.Configs)
			m[q.Topic][kafkatopology.KeyPartitions] = fmt.Sprint(q.Partitions)
		}
	}
	return m
}

// liveSettings returns the settings of the last refresh.
func liveSettings(ctx context.Context, state model) (live topicSettings) {
	if settings := state.shared().TopicSettings; !settings.IsNull() {
		settings.ElementsAs(ctx, &live, false)
	}
	return live
}

// plannedSettings returns the settings after an apply, which cannot remove partitions.
func plannedSettings(ctx context.Context, desired desiredState, state model) topicSettings {
	const key = kafkatopology.KeyPartitions
	planned := desiredSettings(desired)
	for topic, live := range liveSettings(ctx, state) {
		if planned[topic] != nil && kafkatopology.Limit(live[key]) > kafkatopology.Limit(planned[topic][key]) {
			planned[topic][key] = live[key]
		}
	}
	return planned
}

// isRepairable reports whether an apply can remove a difference. It cannot move replicas or remove partitions.
func isRepairable(d topology.Difference) bool {
	return d.Key != kafkatopology.KeyReplicationFactor &&
		(d.Key != kafkatopology.KeyPartitions || kafkatopology.Limit(d.Live) < kafkatopology.Limit(d.Want))
}

// Refresh copies the cluster's settings into the state. A resource whose Kafka topic is gone stays in the state, so
// that the plan can explain the loss.
func (rt *runtime) Refresh(
	ctx context.Context, client *kgo.Client, state model, private tfutil.PrivateState, diags *diag.Diagnostics,
) (tfutil.Drift, error) {
	if tfutil.IsImporting(ctx, private) {
		diags.Append(private.SetKey(ctx, groupAssumedKey, []byte("true"))...)
		diags.Append(private.SetKey(ctx, keepsPartitionsKey, []byte("true"))...)
	}
	m, desired := state.shared(), state.desiredState(ctx, &diag.Diagnostics{})
	retired := tfutil.StringsOf(ctx, m.Retired)
	live, err := readSettings(ctx, client, append(desired.Owned(), retired...)...)
	if err != nil {
		return nil, err
	}

	rt.mu.Lock()
	maps.Copy(rt.refreshedTopics, live)
	rt.mu.Unlock()

	if desired.spec != nil {
		rt.NoteInState(readerKey(desired.spec.Topic))
	}
	settings, drift := desiredSettings(desired), tfutil.Drift{}
	for i, q := range desired.Topics {
		t, found := live[q.Topic]
		if !found || q.Existing {
			delete(settings, q.Topic)
			continue
		}
		rt.NoteInState(q.Topic)
		for _, d := range kafkatopology.Diff(desired.WithLiveSizeLimit(q, t), t) {
			noteDrift(ctx, state, i, d, drift)
			if d.Key != kafkatopology.KeyReplicationFactor {
				settings[q.Topic][d.Key] = d.Live
			}
		}

		// The limit shows in the state, so that the plan removes it unless extra_configs has the key.
		if isWorkTopic := desired.spec != nil && i == 0; isWorkTopic && t.HasWithdrawnAgeLimit() {
			settings[q.Topic][kafkatopology.AgeLimit] = t.Configs[kafkatopology.AgeLimit]
		}
	}
	m.TopicSettings = tfutil.NestedMap(settings)
	m.Retired = tfutil.OptionalSet(slices.DeleteFunc(retired, func(name string) bool { return live[name].Name == "" }))
	return drift, nil
}

// readSettings reads Kafka topics. It fails if the user may not read a topic's configs.
func readSettings(ctx context.Context, client *kgo.Client, names ...string) (map[string]kafkatopology.Topic, error) {
	if len(names) == 0 {
		return map[string]kafkatopology.Topic{}, nil
	}
	live, err := kafkaadmin.ReadSettings(ctx, client, names...)
	for name, t := range live {
		if t.Configs == nil {
			return nil, kafkaadmin.ConfigsDenied(name)
		}
	}
	return live, err
}

// explainDrift gives the effect of each deleted Kafka topic, and of each setting that changed on the cluster and not in
// the configuration.
func (rt *runtime) explainDrift(ctx context.Context, c change, willRepair bool, diags *diag.Diagnostics) {
	applied := desiredSettings(c.edit.State.desiredState(ctx, &diag.Diagnostics{}))
	planned := plannedSettings(ctx, c.desired, c.edit.State)
	live := liveSettings(ctx, c.edit.State)

	rt.mu.Lock()
	defer rt.mu.Unlock()

	for _, topic := range slices.Sorted(maps.Keys(applied)) {
		if live[topic] == nil && planned[topic] != nil {
			effect := c.deletionEffect(topic) + "If it was not deleted, brokers names another cluster."
			tfutil.WarnOfDeletion(fmt.Sprintf("Topic %q", topic), effect, diags)
		}

		var drift lifecycle.Drift
		for _, key := range slices.Sorted(maps.Keys(live[topic])) {
			want, isManaged := applied[topic][key]
			if isManaged && want == planned[topic][key] && want != live[topic][key] {
				drift.Add("The Kafka topic", rt.refreshedTopics[topic].Difference(key, want, live[topic][key]))
			}
		}
		drift.Warn(c.useOf(topic).Role, topic, willRepair, diags)
	}
}

// deletionEffect returns the first sentences of a diagnostic about a missing Kafka topic. It is "" if the resource did
// not use that topic before.
func (c change) deletionEffect(name string) string {
	wasUsed := slices.ContainsFunc(c.From.Sources, func(s kafkaadmin.Source) bool { return s.Topic == name })
	if old, isTopic := c.edit.State.(*topicModel); isTopic {
		wasUsed = wasUsed || name == old.DeadLetterQueue.ValueString() || name == old.ParkedQueue.ValueString()
	}

	if !wasUsed {
		return ""
	}
	return kafkatopology.DeletionEffect(c.useOf(name)) + " "
}

// noteDrift adds a difference of one of the resource's Kafka topics to drift, if an attribute can hold the live value.
// The parameter index is the Kafka topic's position in the resource's desired state.
func noteDrift(ctx context.Context, state model, index int, d topology.Difference, drift tfutil.Drift) {
	m, value := state.shared(), kafkatopology.Limit(d.Live)
	prefix, extra, headerBytes, delay := "", m.ExtraConfigs, int64(kafkatopology.HeaderBytes), time.Duration(0)
	switch state := state.(type) {
	case *topicModel:
		if headerBytes = 0; index > 0 {
			prefix, extra = "replay_", state.ReplayConfigs
		}
	case *ladderModel:
		delay = state.spec(ctx, &diag.Diagnostics{}).Delays[index]
	}
	if earlier, ok := drift[prefix+"extra_configs"].(types.Map); ok {
		extra = earlier
	}
	retention := kafkatopology.RetentionOf(map[string]string{d.Key: d.Live})
	switch configs := tfutil.MapOf(ctx, extra); {
	case extra.Elements()[d.Key] != nil:
		configs[d.Key] = d.Live
		drift[prefix+"extra_configs"] = tfutil.StringMap(configs)
	case d.Key == kafkatopology.RetentionMs && retention == 0:
		drift[prefix+"retention"] = types.StringValue(forever)
	case d.Key == kafkatopology.RetentionMs && retention > delay:
		drift[prefix+"retention"] = types.StringValue(topology.FormatDuration(retention - delay))
	case prefix != "": // the replay topic's other settings follow the work topic's
	case d.Key == kafkatopology.MaxMessageBytes && value > headerBytes:
		drift["max_message_bytes"] = types.Int64Value(value - headerBytes)
	case d.Key == kafkatopology.KeyPartitions:
		drift["partitions"] = types.Int64Value(value)
	case d.Key == kafkatopology.KeyReplicationFactor:
		drift["replication_factor"] = types.Int64Value(value)
	}
}

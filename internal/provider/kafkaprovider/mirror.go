package kafkaprovider

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/types"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/lifecycle"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// mirror is the attribute topic_settings: the settings that an apply can repair, by Kafka topic and key.
type mirror map[string]map[string]string

var settingsType = types.MapType{ElemType: types.StringType}

func wantedMirror(w wanted) mirror {
	m := mirror{}
	for _, q := range w.Topics {
		if !q.Existing {
			m[q.Topic] = maps.Clone(q.Configs)
			m[q.Topic][kafkatopology.KeyPartitions] = fmt.Sprint(q.Partitions)
		}
	}
	return m
}

// repairable reports whether an apply can remove a difference. It cannot move replicas or remove partitions.
func repairable(d topology.Difference) bool {
	return d.Key != kafkatopology.KeyReplicationFactor &&
		(d.Key != kafkatopology.KeyPartitions || kafkatopology.Limit(d.Live) < kafkatopology.Limit(d.Want))
}

// Refresh mirrors the cluster. A resource whose Kafka topic is gone stays in the state, so that the plan explains it.
func (rt *runtime) Refresh(
	ctx context.Context, client *kgo.Client, state model, private tfutil.PrivateState, diags *diag.Diagnostics,
) error {
	if tfutil.WasImported(ctx, private) {
		diags.Append(private.SetKey(ctx, assumedKey, []byte("true"))...)
		diags.Append(private.SetKey(ctx, keepsPartitionsKey, []byte("true"))...)
	}
	m, w := state.shared(), state.wanted(ctx, &diag.Diagnostics{})
	retired := tfutil.StringsOf(ctx, m.Retired)
	live, err := readSettings(ctx, client, append(w.Owned(), retired...)...)
	if err != nil {
		return err
	}
	if w.spec != nil {
		rt.See(readKey(w.spec.Topic))
	}
	settings := wantedMirror(w)
	for _, q := range w.Topics {
		t, found := live[q.Topic]
		if !found || q.Existing {
			delete(settings, q.Topic)
			continue
		}
		rt.See(q.Topic)
		for _, d := range kafkatopology.Diff(w.Fitted(q, t), t) {
			if repairable(d) {
				settings[q.Topic][d.Key] = d.Live
			}
		}
	}
	m.TopicSettings = settings.value()
	m.setRetired(slices.DeleteFunc(retired, func(name string) bool { return live[name].Name == "" }))
	return nil
}

// readSettings reads Kafka topics whose configs the user must be allowed to read.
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

func (m mirror) value() types.Map {
	elements := map[string]attr.Value{}
	for topic, settings := range m {
		elements[topic] = tfutil.StringMap(settings)
	}
	return types.MapValueMust(settingsType, elements)
}

// warnOfDrift gives the consequence of each setting that changed on the cluster and not in the configuration.
func warnOfDrift(ctx context.Context, state, plan model, diags *diag.Diagnostics) {
	var ignored diag.Diagnostics
	applied, planned, live := wantedMirror(state.wanted(ctx, &ignored)), wantedMirror(plan.wanted(ctx, &ignored)), mirror{}
	state.shared().TopicSettings.ElementsAs(ctx, &live, false)
	for _, topic := range slices.Sorted(maps.Keys(applied)) {
		var lines []string
		for _, key := range slices.Sorted(maps.Keys(live[topic])) {
			if want := planned[topic][key]; want == applied[topic][key] && want != live[topic][key] {
				lines = append(lines, "  "+kafkatopology.Difference(key, want, live[topic][key]).String())
			}
		}
		if live[topic] == nil && planned[topic] != nil {
			lines = []string{"  the topic is missing: Its records were deleted, or brokers names another cluster."}
		}
		lifecycle.WarnOfDrift(topic, lines, diags)
	}
}

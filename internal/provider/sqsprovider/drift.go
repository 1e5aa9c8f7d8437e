package sqsprovider

import (
	"context"
	"fmt"
	"maps"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// drift returns the drift of the shared attributes, and the names of the SQS attributes that differ from applied. The
// parameter settings describes the live queue.
func (rt *runtime) drift(
	ctx context.Context, m *queueModel, applied sqstopology.Attributes, settings sqstopology.QueueSettings,
) (tfutil.Drift, map[string]bool) {
	drift, differs, live := tfutil.Drift{}, map[string]bool{}, queueModel{}
	if applied == nil { // an imported queue need not be valid
		return drift, differs
	}
	live.importSettings(settings)
	attributes := sqstopology.Attributes(tfutil.MapOf(ctx, m.Attributes))
	encryption := tfutil.Drift{"kms_key": live.KMSKey, "kms_data_key_reuse": live.KMSDataKeyReuse}
	if !m.Encryption.IsNull() || live.KMSKey.IsNull() { // a key implies its encryption
		encryption["encryption"] = live.Encryption
	}
	byAttribute := map[string]tfutil.Drift{
		sqstopology.AttrVisibilityTimeout:   {"visibility_timeout": live.VisibilityTimeout},
		sqstopology.AttrRetention:           {"retention": live.Retention},
		sqstopology.AttrDelay:               {"delay": live.Delay},
		sqstopology.AttrReceiveWait:         {"receive_wait": live.ReceiveWait},
		sqstopology.AttrMaxMessageSize:      {"max_message_size": types.Int64Value(int64(attributes.MaxMessageSize()))},
		sqstopology.AttrManagedSSE:          encryption,
		sqstopology.AttrKMSKey:              encryption,
		sqstopology.AttrKMSReuse:            {"kms_data_key_reuse": live.KMSDataKeyReuse},
		sqstopology.AttrPolicy:              {"policy": live.AccessPolicy},
		sqstopology.AttrContentBasedDedup:   {"content_based_deduplication": live.ContentBasedDeduplication},
		sqstopology.AttrDeduplicationScope:  {"deduplication_scope": live.DeduplicationScope},
		sqstopology.AttrFIFOThroughputLimit: {"throughput_limit": live.ThroughputLimit},
	}
	for _, d := range sqstopology.DiffAttributes(applied, attributes) {
		differs[d.Key] = true
		maps.Copy(drift, byAttribute[d.Key])
	}
	tags := m.TagsAll.Elements()
	maps.DeleteFunc(tags, func(key string, _ attr.Value) bool {
		isForeign := key == sqsadmin.SuccessorTag || rt.defaultTags.IsUnknown() || rt.defaultTags.Elements()[key] != nil
		return isForeign && m.Tags.Elements()[key] == nil
	})
	for key, value := range m.Tags.Elements() {
		if value.IsNull() || rt.cfg.IgnoreTags.Match(key) { // it sets no tag
			tags[key] = value
		}
	}
	if !maps.Equal(tags, m.Tags.Elements()) {
		drift["tags"] = types.MapValueMust(types.StringType, tags)
	}
	return drift, differs
}

func (r *topicResource) drift(ctx context.Context, m *topicModel, loc location, policy string) tfutil.Drift {
	spec := m.appliedSpec(ctx, loc)
	spec.Tags = nil // the live tags need not be valid
	applied, _ := spec.Attributes()
	live := sqstopology.SpecOf(spec.Identity, tfutil.MapOf(ctx, m.Attributes))
	live.Policy = policy // the state's attributes have its canonical form
	drift, differs := r.rt.drift(ctx, &m.queueModel, applied, live.QueueSettings)
	if differs[sqstopology.AttrRetention] && live.Retention == 0 {
		// A null would look like a configuration that has adopted the drift by omitting the attribute.
		drift["retention"] = types.StringValue(topology.FormatDuration(sqstopology.DefaultRetention))
	}
	if !differs[sqstopology.AttrRedrivePolicy] {
		return drift
	}
	drift["dead_letter_queue"] = tfutil.OptionalText(live.DeadLetterQueue)
	if live.DeadLetterQueue != "" && spec.DeadLetterVia != sqstopology.ViaSend &&
		live.Retry.MaxRetries != spec.Retry.MaxRetries {
		drift["retry"] = tfutil.WithField(ctx, m.Retry, "max_retries", types.Int64Value(int64(live.Retry.MaxRetries)))
	}
	return drift
}

// drift returns the drift of a dead-letter or parked queue from the live queue.
func (r *failureQueueResource) drift(
	ctx context.Context, m *failureQueueModel, loc location, queue sqstopology.FailureQueue,
) tfutil.Drift {
	drift, differs := r.rt.drift(ctx, &m.queueModel, r.appliedAttributes(ctx, m, loc), queue.QueueSettings)
	if differs[sqstopology.AttrRedriveAllowPolicy] {
		live := *m
		if m.Attributes.Elements()[sqstopology.AttrRedriveAllowPolicy] == nil {
			queue.Sources = sqstopology.SourcesAll
		}
		live.setSources(queue)
		drift["allowed_sources"], drift["source_queue"] = live.AllowedSources, live.SourceQueue
		drift["source_queues"] = live.SourceQueues
	}
	return drift
}

// appliedAttributes returns the SQS attributes that a state asks for, or nil if it is invalid.
func (r *failureQueueResource) appliedAttributes(
	ctx context.Context, state *failureQueueModel, loc location,
) sqstopology.Attributes {
	spec := r.spec(ctx, state, loc)
	spec.QueueSettings, _ = state.settings(ctx, &diag.Diagnostics{})
	spec.Tags = nil // the live tags need not be valid
	attributes, _ := spec.Attributes()
	return attributes
}

// setSources sets the attributes that say which queues may redrive to a live queue.
func (m *failureQueueModel) setSources(queue sqstopology.FailureQueue) {
	sources, hadList := queue.SourceQueues, !m.SourceQueues.IsNull()
	m.AllowedSources = tfutil.OptionalText(string(queue.Sources))
	m.SourceQueue, m.SourceQueues = types.StringNull(), types.SetNull(types.StringType)
	if len(sources) == 1 && !hadList {
		m.SourceQueue = types.StringValue(sources[0])
	} else if len(sources) > 0 {
		m.SourceQueues = tfutil.StringSet(sources)
	}
}

// explainDrift warns of queue attributes that were changed outside Terraform. It skips an attribute whose configured
// value has also changed since the last apply.
func (p *resourcePlan) explainDrift(ctx context.Context, planned, lastApplied sqstopology.Attributes) {
	if planned == nil || lastApplied == nil || p.isRename() {
		return
	}
	live := sqstopology.Attributes(tfutil.MapOf(ctx, p.state.Attributes))
	oldValues, newValues := lastApplied.ManagedOn(live), planned.ManagedOn(live)
	stored := p.rt.storedAttributesOf(p.state.ARN.ValueString())

	var lines []string
	var drifted []topology.Difference
	for _, d := range sqstopology.DiffAttributes(planned, live) {
		// Adopting drift takes no update, so only the stored attributes show it.
		wasInPlace := len(stored) > 0 && stored[d.Key] == newValues[d.Key]
		if oldValues[d.Key] == newValues[d.Key] || wasInPlace {
			drifted = append(drifted, d)
			lines = append(lines, "  "+d.String())
		}
	}
	if len(lines) == 0 {
		return
	}

	name := p.state.queueName()
	title := fmt.Sprintf("A queue differs from the configuration (%s)", topology.TitleOf(name, drifted))
	outcome := "apply will change them"
	if p.resp.Diagnostics.HasError() {
		title = topology.Title(title, "The plan does not repair it")
		outcome = "this plan cannot change them"
	}

	p.resp.Diagnostics.AddAttributeWarning(path.Root("attributes"), title, fmt.Sprintf(
		"Queue %q differs from the configuration in these attributes, and %s.\n%s", name, outcome, strings.Join(lines, "\n")))
}

// describeDifferences compares a live queue with its configuration.
func describeDifferences(want, live sqstopology.Attributes) string {
	differences := sqstopology.DiffAttributes(want, live)
	if len(differences) == 0 {
		return "Its attributes match the configuration."
	}
	lines := []string{"Its attributes differ from the configuration:"}
	for _, d := range differences {
		lines = append(lines, "  "+d.String())
	}
	return strings.Join(lines, "\n")
}

package kafkaprovider

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// warningUnmanaged has no effect, because plans tolerate such configs. A configuration that lists it must still plan.
const warningUnmanaged = "kafka-unmanaged-config"

const warningSizeLimit = string(kafkatopology.RuleSizeLimit)

func (c change) acknowledged(ctx context.Context) []string {
	return tfutil.StringsOf(ctx, c.edit.Plan.Common().AcknowledgeWarnings)
}

// useOf returns the purpose of a Kafka topic that the resource owns or depends on.
func (c change) useOf(name string) kafkatopology.Use {
	if s := c.desired.spec; s != nil {
		return s.UseOf(name)
	}
	return kafkatopology.Use{Role: c.edit.Plan.Common().Role}
}

// afterApply returns a Kafka topic as the planned apply leaves it.
func (rt *runtime) afterApply(c change, name string, live map[string]kafkatopology.Topic) kafkatopology.Subject {
	s := kafkatopology.Subject{Topic: live[name], Use: c.useOf(name), Configured: rt.plannedConfigs(c, name)}
	s.Name = name
	s.Configs = map[string]string{}

	isOwned := slices.Contains(c.To.Owned(), name)
	if !isOwned || !c.Replace {
		maps.Copy(s.Configs, live[name].Configs)
	}
	for _, old := range c.From.Topics {
		if isOwned && old.Topic == name {
			for key := range old.Configs {
				delete(s.Configs, key)
			}
		}
	}

	maps.Copy(s.Configs, s.Configured)
	return s
}

// reportHazards reports the hazards that the apply leaves on the resource's own Kafka topics.
func (rt *runtime) reportHazards(
	ctx context.Context, c change, live map[string]kafkatopology.Topic, diags *diag.Diagnostics,
) {
	var hazards []topology.Finding
	for _, q := range c.To.Topics {
		find := func() []topology.Finding { return hazardsOf(rt.afterApply(c, q.Topic, live)) }
		if q.Existing {
			// A resource of this plan may manage the Kafka topic, and repair it.
			c.edit.Asker.ReportHazards(ctx, func(context.Context) ([]topology.Finding, bool) {
				isFinal := rt.plannedConfigs(c, q.Topic) != nil
				return find(), isFinal
			})
		} else {
			hazards = append(hazards, find()...)
		}

		if t, exists := live[q.Topic]; exists && !c.Replace && slices.Contains(c.From.Owned(), q.Topic) {
			hazards = append(hazards, c.unrepairable(q, t)...)
		}
	}

	rt.ReportHazards(hazards, c.acknowledged(ctx), diags)
}

// hazardsOf returns the risks that only warn. checkDependencies refuses the others.
func hazardsOf(s kafkatopology.Subject) []topology.Finding {
	var hazards []topology.Finding
	for _, r := range kafkatopology.Judge(s).Risks {
		// allow_message_loss accepts the retention of another owner, unless it leaves no time to read a record.
		isTooBrief := r.Difference.Key == kafkatopology.RetentionMs && s.Configured == nil && s.ExpiresSoon()
		if !r.Refuses() && (r.OptOut == "" || isTooBrief) {
			hazards = append(hazards, r)
		}
	}
	return hazards
}

// dependencyHazards returns the hazards of a Kafka topic that receives a topic's failed records. It leaves those of a
// planned one to its resource.
func (rt *runtime) dependencyHazards(c change, s kafkatopology.Subject) (hazards []topology.Finding) {
	for _, r := range kafkatopology.Judge(s).Risks {
		if r.Rule == kafkatopology.RuleSizeLimit && !c.desired.spec.Queue().AcceptsSizeLimits {
			r.Key = "" // the manifest records only the whole rule
			r.Cause += " redeliver verify reports that as drift."
			hazards = append(hazards, r)
		}
	}

	// A run without a refresh may be an apply, which does not plan the unchanged resource that owns the Kafka topic.
	if rt.Refreshed.Load() && s.Configured == nil {
		hazards = append(hazards, hazardsOf(s)...)
	}
	return hazards
}

// unrepairable reports the partitions and replicas that no apply can restore.
func (c change) unrepairable(q topology.KafkaQueue, live kafkatopology.Topic) []topology.Finding {
	var hazards []topology.Finding
	for _, d := range slices.DeleteFunc(kafkatopology.Diff(q, live), isRepairable) {
		h := topology.Finding{
			Rule:   kafkatopology.HazardUnrepaired,
			Key:    d.Key + "=" + d.Live,
			Title:  fmt.Sprintf("A Kafka topic has %s=%s, which apply cannot repair", d.Key, d.Live),
			Effect: d.Explanation,
			Cause:  fmt.Sprintf("Topic %q has %s=%s, and the configuration has %s.", q.Topic, d.Key, d.Live, d.Want),
		}

		isReplayTopic := c.useOf(q.Topic).Source.Name != ""
		switch {
		case d.Key == kafkatopology.KeyReplicationFactor:
			h.Fix = "Reassign the partitions, or set replication_factor = " + d.Live + "."
		case isReplayTopic:
			h.Fix = "Kafka cannot remove partitions. Delete the Kafka topic when it is drained, and apply."
		default:
			h.Fix = "Kafka cannot remove partitions, so set partitions = " + d.Live + "."
		}
		hazards = append(hazards, h)
	}
	return hazards
}

// The keys of [kafkatopology.HazardUnrepaired] for a refused repair. Users acknowledge them, so they never change.
// Each %s is a Kafka topic's name in lower case.
const (
	keyMissing   = "topic-%s-does-not-exist"
	keyExists    = "topic-%s-already-exists"
	keyConflicts = "topic-%s-cannot-be-changed-as-planned"
	keyAtRisk    = "messages-of-topic-%s-are-at-risk"
	keyUnchecked = "could-not-check-the-plan-against-kafka"
)

func topicKey(key, topic string) string { return fmt.Sprintf(key, strings.ToLower(topic)) }

// objection is a reason to refuse a change, with the key that it has as a hazard.
type objection struct {
	diag.Diagnostic
	key string
}

// Equal implements [diag.Diagnostic].
func (o objection) Equal(other diag.Diagnostic) bool {
	same, isObjection := other.(objection)
	return isObjection && o.Diagnostic.Equal(same.Diagnostic)
}

// object adds diagnostics to the objections, under a key.
func object(objections *diag.Diagnostics, key string, found ...diag.Diagnostic) {
	for _, d := range found {
		objections.Append(objection{d, key})
	}
}

// refusedRepairs turns the errors that keep an apply from repairing drift into hazards.
func refusedRepairs(objections diag.Diagnostics) []topology.Finding {
	var hazards []topology.Finding
	for _, d := range objections.Errors() {
		o, _ := d.(objection) // without a key, only the whole rule acknowledges it
		hazards = append(hazards, topology.Finding{
			Rule:   kafkatopology.HazardUnrepaired,
			Key:    o.key,
			Title:  d.Summary(),
			Effect: d.Detail() + " The plan leaves this resource unchanged.",
		})
	}
	return hazards
}

package plansummary

import (
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Terraform marks a sensitive attribute, but nothing that the provider computes from it. What else must be hidden
// depends on the attribute. One that is in none of these lists hides all settings of its resource.
var (
	// nameAttributes become parts of other names, also in other resources. Their texts are masked everywhere.
	nameAttributes = []string{
		"name", "topic", "vhost", "consumer_group", "dead_letter_queue", "parked_queue", "bindings", "source",
		"destination", "routing_key", "user", "existing_stream", "subjects", "consumer", "group", "group_id",
		"replay_topic", "source_queue", "source_queues", "kms_key", "dead_letter_kms_key", "parked_kms_key",
	}
	// mapAttributes hide the settings that have the same keys.
	mapAttributes = []string{
		"extra_arguments", "extra_configs", "replay_extra_configs", "extra_consumer_settings", "definition",
	}
	// loneAttributes hide at most the setting of the same name.
	loneAttributes = []string{"policy", "pattern", "tags", "description", "password_wo", "password_wo_version"}
)

func (v versions) isWhollySensitive() bool { return slices.ContainsFunc(v.marks, value.isTrue) }

// isSensitive reports whether any part of the value is sensitive.
func (v versions) isSensitive() bool {
	return slices.ContainsFunc(value{items: v.marks}.leaves(), value.isTrue)
}

func (r *resource) isSensitiveBeyond(harmless ...[]string) bool {
	names := slices.Concat(harmless...)
	return slices.ContainsFunc(r.fieldNames(), func(name string) bool {
		return !slices.Contains(names, name) && r.get(name).isSensitive()
	})
}

// hasSensitiveSettings reports whether the figures of the resource's manifest may give a secret away.
func (r *resource) hasSensitiveSettings() bool {
	return r.isSensitiveBeyond(nameAttributes, loneAttributes)
}

// settingChange describes a difference, without the values if they may come from a sensitive attribute.
func (r *resource) settingChange(d topology.Difference, f topology.Finding) Change {
	change := Change{Setting: d.Key, Old: d.Want, New: d.Live, Effect: f.Effect, Loss: f.Loss}

	for _, name := range mapAttributes {
		entries := r.get(name)
		// A policy has an argument without its prefix.
		for _, key := range []string{d.Key, "x-" + d.Key, rmqtopology.PolicyKey(d.Key)} {
			if !slices.Contains(entries.fieldNames(), key) || !entries.get(key).isSensitive() {
				continue
			}

			if entries.isWhollySensitive() {
				change.Setting = sensitiveText
			}
			return change.hidden()
		}
	}

	if r.get(strings.ToLower(d.Key)).isSensitive() || r.isSensitiveBeyond(nameAttributes, mapAttributes, loneAttributes) {
		return change.hidden()
	}
	return change
}

// hidden drops the effect too, because an effect repeats the values.
func (c Change) hidden() Change {
	hide := func(text string) string {
		if text == "" || text == unknownText {
			return text
		}
		return sensitiveText
	}

	change := Change{Setting: c.Setting, Old: hide(c.Old), New: hide(c.New), Loss: c.Loss}
	if c.Loss != "" {
		change.Effect = "The new value can lose messages."
	}
	return change
}

// findSecrets returns the texts to mask. It also marks what a topic takes from a ladder with sensitive delays.
func findSecrets(plan planFile, resources []*resource, topics []*topic) masks {
	found := secrets{}
	for _, r := range resources {
		for _, name := range nameAttributes {
			if attribute := r.get(name); attribute.isSensitive() {
				found.addAll(attribute.all()...)
			}
		}

		if r.hasSensitiveDelays() {
			for _, queue := range r.namesIn("queues") {
				found.add(queue)
			}
		}
	}

	for _, t := range topics {
		if slices.ContainsFunc(t.members, (*resource).hasSensitiveDelays) {
			t.head.marks = append(t.head.marks, decodeValue([]byte(`{"hold_queues": true, "retry": {"delays": true}}`)))
		}
	}

	m := masks{everywhere: found, supplied: secrets{}}
	m.addSupplied(plan.providerSecrets(), resources)
	return m
}

func (r *resource) hasSensitiveDelays() bool {
	return r.get("delays").isSensitive() || r.get("jitter_factor").isSensitive() || r.get("hold_queues").isSensitive()
}

package nats_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/redeliver/terraform-provider-redeliver/internal/suites/driftsearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/drift"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// Durations in the API's unit.
const (
	second = "1000000000"
	hour   = "3600000000000"
)

// edit is a way to change the settings of a stream, or of its consumer.
type edit struct {
	object string
	apply  func(stream, members string) step
}

var (
	ofStream    = edit{"stream", updateStream}
	newStream   = edit{"stream", recreateStream}
	newConsumer = edit{"consumer", recreateConsumer}
	ofConsumer  = edit{"consumer", func(stream, members string) step { return updateConsumer(stream, members) }}
)

// set returns the change that sets these JSON members.
func (e edit) set(stream, members string, kind drift.Kind, effect string, proof ...step) change {
	c := change{
		Name: fmt.Sprintf("%s %s %s", e.object, stream, strings.ReplaceAll(members, `"`, "")),
		Kind: kind, Effect: effect, Make: e.apply(stream, members),
	}
	if len(proof) > 0 {
		c.Prove = steps(proof...)
	}

	var config natstopology.Config
	_ = json.Unmarshal([]byte("{"+members+"}"), &config) // Make reports an error
	for name := range config {
		c.Settings = append(c.Settings, e.object+" "+name)
	}
	return c
}

func (e edit) managed(members, effect string, proof ...step) change {
	return e.set(work, members, drift.KindManaged, effect, proof...)
}

func (e edit) hazard(members, effect string, proof ...step) change {
	return e.set(work, members, drift.KindHazard, effect, proof...)
}

// tolerated and harmless prove that messages still flow.
func (e edit) tolerated(members, note string) change {
	return e.set(work, members, drift.KindTolerated, note, publish(work, 1), drains(work, backlog+1), publish(work, 1))
}

func (e edit) harmless(members string) change {
	c := e.tolerated(members, "")
	c.Kind = drift.KindUnchecked
	return c
}

// with returns a change that also has the fields which more sets. Its step Make runs first.
func with(c, more change) change {
	c.Name = strings.TrimSpace(more.Name + " " + c.Name)
	c.Resources = cmp.Or(c.Resources, more.Resources)
	c.Workspace = cmp.Or(c.Workspace, more.Workspace)
	c.Verify = cmp.Or(c.Verify, more.Verify)
	c.VerifyEffect = cmp.Or(c.VerifyEffect, more.VerifyEffect)
	c.Refusal = cmp.Or(c.Refusal, more.Refusal)
	c.Prepare = both(more.Prepare, c.Prepare)
	c.Make = both(more.Make, c.Make)
	c.Follow = both(more.Follow, c.Follow)
	c.Check = both(more.Check, c.Check)
	return c
}

func both(first, next step) step {
	switch {
	case first == nil:
		return next
	case next == nil:
		return first
	default:
		return steps(first, next)
	}
}

func allWith(more change, changes ...change) (out []change) {
	for _, c := range changes {
		out = append(out, with(c, more))
	}
	return out
}

var (
	failing = change{Verify: driftsearch.Fails}
	warning = change{Verify: driftsearch.Warns}
)

func streamChanges() []change {
	rollUp := publishWith(work, 1, nats.Header{"Nats-Rollup": {"all"}})
	limited := change{Name: "limited", Resources: resources("max_messages = 6")}

	return []change{
		ofStream.managed(`"subjects":["NAME.other"]`, "Other publishes fail", publishFails(work)),
		ofStream.managed(`"subjects":["NAME","NAME.more"]`, "receives all of them",
			publish("NAME.more", 1), delivers(work, backlog+1, keep)),
		ofStream.managed(`"max_msgs":5`, "refuses new messages", publishFails(work)),
		ofStream.managed(`"max_bytes":100`, "refuses new messages", publishFails(work)),
		ofStream.managed(`"max_msgs":5,"discard":"old"`, "deletes its oldest", publish(work, 3), holds(work, 5)),
		ofStream.managed(`"max_msg_size":4`, "refuses larger messages", publishFails(work)),
		ofStream.managed(`"max_msgs_per_subject":2`, "deletes the oldest", publish(work, 1), holds(work, 2)),
		ofStream.managed(`"max_msgs_per_subject":5,"discard_new_per_subject":true`, "refuses", publishFails(work)),
		ofStream.managed(`"duplicate_window":0,"max_age":`+second, "deletes messages after 1s", holds(work, 0)),
		ofStream.managed(`"duplicate_window":`+second, "stored twice"),
		ofStream.managed(`"no_ack":true`, "every publish times out", publishFails(work)),
		ofStream.managed(`"allow_rollup_hdrs":true`, "deletes all earlier messages", rollUp, holds(work, 1)),
		ofStream.managed(`"subject_transform":{"src":"NAME","dest":"moved.NAME"}`, "other subjects"),
		with(ofStream.managed(`"max_msgs":-1`, "any number of messages"), limited),
		with(with(ofStream.managed(`"max_msgs":9`, "is full", publish(work, 3)), limited),
			change{Refusal: "Drain the queue first", Follow: steps(drains(work, 8), holds(work, 0))}),
		with(ofStream.hazard(`"consumer_limits":{"inactive_threshold":`+hour+`}`, "when it is idle"),
			change{Follow: updateStream(work, `"consumer_limits":{}`)}),
		with(ofStream.managed(`"consumer_limits":{"max_ack_pending":2}`, "of its consumers to 2",
			delivers(work, 2, keep)),
			change{
				Make: updateConsumer(work, `"max_ack_pending":2`),
				Follow: steps(updateStream(work, `"consumer_limits":{}`),
					updateConsumer(work, `"max_ack_pending":100000`)),
			}),

		ofStream.harmless(`"description":"theirs","metadata":{"team":"a"}`),
		ofStream.harmless(`"max_consumers":1`),
		ofStream.harmless(`"placement":{"tags":["ssd"]}`),
		ofStream.harmless(`"compression":"s2"`),
		ofStream.harmless(`"first_seq":100`),
		ofStream.harmless(`"allow_direct":true,"mirror_direct":true`),
		ofStream.harmless(`"allow_atomic":true`),
		ofStream.harmless(`"allow_batched":true`),
	}
}

// mirrorChanges turn a stream into a mirror, which an update undoes since NATS 2.12.
func mirrorChanges() []change {
	const mirror, effect = `"mirror":{"name":"NAME-origin"},"subjects":null`, "takes no published"
	copying := func(stream, members string) change {
		c := newStream.set(stream, members, drift.KindManaged, effect, publishFails(stream))
		c.Make = steps(createStream("NAME-origin", `"subjects":["NAME-origin"]`), publish("NAME-origin", 2), c.Make,
			holds(stream, 2))
		c.Check = steps(holds(stream, 2), publish(stream, 1), drains(stream, 3))
		return c
	}

	besidePermanent := copying(work, mirror+`,"allow_msg_ttl":true`)
	besidePermanent.Remains = true

	return []change{
		copying(work, mirror), copying(dlq, mirror), besidePermanent,
		copying(work, mirror+`,"allow_direct":true,"mirror_direct":true`),
		with(copying(work, mirror), change{Name: "ignored", Resources: resources("lifecycle { ignore_changes = all }")}),
		with(copying(work, mirror), change{Name: "replaceable", Resources: resources("delete_non_empty = true")}),
	}
}

// permanentChanges has the settings that NATS cannot change back.
func permanentChanges() []change {
	expiring := publishWith(work, 1, nats.Header{"Nats-TTL": {"1s"}})
	hazards := allWith(failing,
		ofStream.hazard(`"sealed":true`, "takes no new messages", publishFails(work)),
		ofStream.hazard(`"allow_msg_ttl":true`, "TTL header expires", expiring, holds(work, backlog)),
		ofStream.hazard(`"allow_msg_schedules":true,"discard":"old"`, "schedule header"),
		newStream.hazard(`"persist_mode":"async"`, "a crash loses them"),
		newStream.hazard(`"retention":"limits"`, "acked messages stay", publish(work, 2), drains(work, 2),
			holds(work, 2)),
		newStream.hazard(`"retention":"interest"`, "dropped while there is no consumer",
			updateConsumer(work, "", deleteConsumer(work), publish(work, 2)), holds(work, 0)),
		newStream.hazard(`"allow_msg_counter":true,"retention":"limits","discard":"old"`, "refuses ordinary messages",
			publishFails(work)),
	)
	changes := slices.Concat(hazards, []change{
		ofStream.tolerated(`"deny_purge":true`, "deny_purge"),
		ofStream.tolerated(`"deny_delete":true`, "deny_delete"),
	})

	ignoring := change{Name: "ignored", Resources: resources("lifecycle { ignore_changes = all }")}
	all := slices.Concat(changes, allWith(ignoring, changes...))

	// Other drift is repaired beside a permanent setting.
	for _, c := range changes {
		all = append(all, change{
			Name: "repair beside " + c.Name, Kind: drift.KindManaged, Effect: "refuses larger messages",
			Make:    steps(c.Make, updateStream(work, `"max_msg_size":4`), deleteConsumer(work)),
			Remains: c.Kind == drift.KindHazard,
		})
	}

	// The advice replaces the stream. A harmless setting is no reason for that.
	for _, c := range hazards {
		all = append(all, change{
			Name: "replace " + c.Name, Kind: drift.KindManaged, Effect: c.Effect,
			Make: steps(drains(work, backlog), holds(work, 0), c.Make, configure("delete_non_empty = true")),
		})
	}
	replaceable := change{Name: "replaceable", Resources: resources("delete_non_empty = true")}

	deadLetters := with(inMemory(dlq, "dead_letter_queue"), warning)
	ignoredStorage := with(newStream.managed(`"storage":"memory"`, "in memory"), ignoring)
	ignoredStorage.Remains = true
	all = append(all, ignoredStorage, inMemory(work, "topic"), deadLetters)

	marker := ofStream.managed(`"subject_delete_marker_ttl":`+hour, "adds an empty message")
	marker.Remains = true // it turns allow_msg_ttl on
	return append(all, marker, with(ofStream.tolerated(`"deny_purge":true`, "deny_purge"), replaceable))
}

// inMemory recreates a stream in memory, and follows the advice to adopt that in its resource.
func inMemory(stream, resource string) change {
	c := newStream.set(stream, `"storage":"memory"`, drift.KindManaged, `set storage = "memory"`, publish(stream, 1))
	c.VerifyEffect = "in memory"
	c.Refusal = "cannot change storage"
	c.Remains = true
	c.Follow = func(_ *testing.T, _ *broker, topic *topic) {
		label := fmt.Sprintf("%s\" %q {\n", resource, topic.Name)
		topic.Resources = strings.Replace(topic.Resources, label, label+"storage = \"memory\"\n", 1)
	}
	return c
}

const push = `"deliver_subject":"push.NAME","max_waiting":0`

func consumerChanges() []change {
	nothing := delivers(work, 0, keep)
	repaired := allWith(change{Check: drains(work, backlog)},
		ofConsumer.managed(`"ack_wait":`+hour, "come back after another time"),
		ofConsumer.managed(`"max_deliver":1`, "is stuck", delivers(work, backlog, answer("-NAK"))),
		ofConsumer.managed(`"backoff":[`+hour+`]`, "added to the delay"),
		ofConsumer.managed(`"filter_subject":"NAME.other"`, "skips messages", nothing),
		ofConsumer.managed(`"filter_subjects":["NAME.a","NAME.b"]`, "skips messages", nothing),
		ofConsumer.managed(`"max_expires":1000000`, "refuses pull requests", nothing),
		ofConsumer.managed(`"max_bytes":10`, "refuses pull requests"),
		ofConsumer.managed(`"inactive_threshold":`+hour, "deletes the idle consumer"),
		newConsumer.managed(`"priority_groups":["a"],"priority_policy":"overflow"`, "no priority group", nothing),
		newConsumer.managed(`"priority_groups":["a"],"priority_policy":"pinned_client","priority_timeout":`+hour,
			"pinned"),
		newConsumer.managed(`"replay_policy":"original"`, "as fast as it was published"),
		newConsumer.managed(`"mem_storage":true`, "A restart loses the consumer"),
		newConsumer.managed(push, "cannot be pulled from", nothing),
		newConsumer.managed(push+`,"deliver_group":"g","rate_limit_bps":800`, "cannot be pulled from"),
		newConsumer.managed(push+`,"flow_control":true,"idle_heartbeat":`+second, "cannot be pulled from"),
	)

	return append(repaired,
		ofConsumer.managed(`"max_ack_pending":2`, "Deliveries stop", delivers(work, 2, keep)),
		ofConsumer.managed(`"headers_only":true`, "no message bodies", delivers(work, backlog, expectNoBody)),
		ofConsumer.tolerated(`"max_batch":1`, "max_batch"),
		newConsumer.tolerated(`"max_waiting":1`, "max_waiting"),
		ofConsumer.harmless(`"description":"theirs","metadata":{"team":"a"}`),
		ofConsumer.harmless(`"sample_freq":"100%"`),
		pause(work), pause(dlq),
	)
}

func pause(stream string) change {
	operation := "CONSUMER.PAUSE." + stream + "." + stream + "-consumer"
	return change{
		Name: "pause " + stream, Settings: []string{"consumer pause_until"},
		Kind: drift.KindHazard, Effect: "delivers nothing",
		Make:   call(operation, `{"pause_until":"2100-01-01T00:00:00Z"}`),
		Prove:  delivers(stream, 0, keep),
		Follow: steps(call(operation, ""), drains(stream, backlog)),
	}
}

func clusterChanges() []change {
	replicated := change{Workspace: cluster, Prepare: configure("replicas = 3")}

	// Only a stream with limits retention allows a consumer with fewer replicas.
	existing := onExisting("existing", `"num_replicas":3`, "")
	existing.Resources = strings.Replace(existing.Resources, "{\n", "{\nreplicas = 3\n", 1)
	existing.Workspace = cluster
	existing.Follow = updateConsumer(work, `"num_replicas":0`)

	return []change{
		with(ofStream.managed(`"num_replicas":1`, "on 1 server instead of 3"), replicated),
		with(with(ofStream.set(dlq, `"num_replicas":1`, drift.KindManaged, "replicas"), warning), replicated),
		with(ofConsumer.hazard(`"num_replicas":1`, "deliveries stop"), existing),
	}
}

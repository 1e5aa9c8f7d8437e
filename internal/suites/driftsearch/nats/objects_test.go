package nats_test

import (
	"slices"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/suites/driftsearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/drift"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

func deletion(name string, kind drift.Kind, effect string, action, proof step) change {
	return change{
		Name: "delete " + name, Kind: kind, Effect: effect, Verify: driftsearch.Fails, VerifyEffect: "missing",
		Make: action, Prove: proof,
	}
}

func deletedConsumer(stream, effect string) change {
	return deletion("consumer of "+stream, drift.KindManaged, effect, deleteConsumer(stream), delivers(stream, 0, keep))
}

func deletions() []change {
	parked := change{Resources: resources(`parked_queue = "NAME-parked"`) +
		`resource "redeliver_nats_parked_queue" "NAME" { topic = "NAME" }`}

	return []change{
		deletion("stream", drift.KindManaged, "JetStream publishes fail", deleteStream(work), publishFails(work)),
		deletion("dead letters", drift.KindManaged, "stay in their topic", deleteStream(dlq), publishFails(dlq)),
		with(deletion("parked", drift.KindManaged, "stay in their topic", deleteStream("NAME-parked"), nil), parked),
		with(deletedConsumer(work, "No message is delivered"), change{Check: drains(work, backlog)}),
		with(deletedConsumer(dlq, "No message is delivered"), change{Check: drains(dlq, backlog)}),
		{Name: "purge", Kind: drift.KindUnchecked, Make: call("STREAM.PURGE.NAME", "")},
	}
}

var addForeignConsumer = writeConsumer(work, "theirs", `{"durable_name":"theirs","ack_policy":"explicit"}`)

// neighbours has the objects and routes of other clients.
func neighbours() []change {
	const (
		source    = `"sources":[{"name":"NAME-other"}]`
		republish = `"republish":{"src":">","dest":"audit.>"}`
	)
	mirror := steps(createStream("NAME-copy", `"mirror":{"name":"NAME"}`), holds("NAME-copy", backlog))
	repair := ofStream.managed(`"max_msg_size":4`, "refuses larger messages")

	return []change{
		ofStream.tolerated(source, "its sources"),
		ofStream.tolerated(republish, "republishes"),
		with(repair, change{Name: "sources and", Make: updateStream(work, source), Check: streamHas(work, "sources")}),
		with(repair, change{
			Name: "republish and", Make: updateStream(work, republish), Check: streamHas(work, "republish"),
		}),
		with(repair, change{Name: "mirrored and", Make: mirror, Check: holds("NAME-copy", backlog)}),
		{Name: "mirrored", Kind: drift.KindUnchecked, Make: mirror, Prove: drains(work, backlog)},

		with(ofStream.hazard(`"sources":[{"name":"NAME-dlq"}]`, "without end", holds(work, 2*backlog)),
			change{Follow: updateStream(work, `"sources":null`)}),
		with(ofStream.hazard(`"republish":{"src":"NAME","dest":"NAME-dlq"}`, "twice", publish(work, 1), holds(dlq, 6)),
			change{Follow: updateStream(work, `"republish":null`)}),
		ofStream.set(dlq, `"sources":[{"name":"NAME"}]`, drift.KindHazard, "twice", holds(dlq, 2*backlog)),
		ofStream.set(dlq, `"republish":{"src":"NAME-dlq","dest":"NAME"}`, drift.KindHazard, "without end",
			publish(dlq, 1), holds(work, backlog+1)),

		{
			Name: "another consumer takes over", Kind: drift.KindManaged,
			Effect: "No message is delivered", VerifyEffect: "missing", Refusal: "delete that consumer",
			Make:   steps(deleteConsumer(work), addForeignConsumer),
			Follow: call("CONSUMER.DELETE.NAME.theirs", ""),
		},
		{
			Name: "another stream takes the subject", Kind: drift.KindManaged,
			Effect: "only the listed subjects", Refusal: "remove it from that stream",
			Make: steps(updateStream(work, `"subjects":["NAME.x"]`),
				createStream("NAME-other", `"subjects":["NAME"]`)),
			Prove:  steps(publish(work, 2), holds("NAME-other", 2)),
			Follow: updateStream("NAME-other", `"subjects":["NAME.y"]`),
			Check:  holds("NAME-other", 2),
		},
	}
}

// failureQueueChanges has settings that verify cannot compare with a configuration.
func failureQueueChanges() []change {
	const managed, hazard = drift.KindManaged, drift.KindHazard
	unmanaged := change{
		Name: "unmanaged", Resources: topicResource(`dead_letter_queue = "NAME-dlq"`), Prepare: provision,
	}

	return slices.Concat(
		allWith(warning,
			ofStream.set(dlq, `"duplicate_window":0,"max_age":`+second, managed, "deletes", holds(dlq, 0)),
			ofStream.set(dlq, `"max_msgs":5`, managed, "is full", publishFails(dlq)),
			ofStream.set(dlq, `"max_bytes":100`, managed, "is full", publishFails(dlq)),
			ofStream.set(dlq, `"max_msg_size":4`, managed, "refuses larger", publishFails(dlq)),
			ofStream.set(dlq, `"max_msgs":5,"discard":"old"`, managed, "deletes its oldest", publish(dlq, 2),
				holds(dlq, 5)),
			ofStream.set(dlq, `"max_msgs_per_subject":2`, managed, "oldest messages"),
			ofStream.set(dlq, `"allow_rollup_hdrs":true`, managed, "deletes all earlier"),
			ofStream.set(dlq, `"subject_transform":{"src":">","dest":"moved.>"}`, managed, "other subjects"),
			ofConsumer.set(dlq, `"headers_only":true`, managed, "no message bodies"),
			ofConsumer.set(dlq, `"filter_subject":"other"`, managed, "skips messages", delivers(dlq, 0, keep)),
			ofConsumer.set(dlq, `"max_deliver":1`, managed, "max_deliver"),
			ofStream.set(dlq, `"deny_purge":true`, hazard, "cannot be purged", callFails("STREAM.PURGE."+dlq, "")),
			ofStream.set(dlq, `"deny_delete":true`, hazard, "a replay cannot remove",
				callFails("STREAM.MSG.DELETE."+dlq, `{"seq":1}`)),
			ofStream.set(dlq, `"allow_msg_ttl":true`, hazard, "TTL header"),
			newStream.set(dlq, `"retention":"limits"`, hazard, "acked messages stay"),
		),
		allWith(failing,
			ofStream.set(dlq, `"subjects":["NAME.other"]`, managed, "Other publishes fail", publishFails(dlq)),
			ofStream.set(dlq, `"no_ack":true`, managed, "times out"),
			ofStream.set(dlq, `"sealed":true`, hazard, "takes no new messages", publishFails(dlq)),
		),
		allWith(change{Verify: driftsearch.Passes}, ofStream.set(dlq, `"max_bytes":10000000`, managed, "is full")),
		allWith(unmanaged,
			ofStream.set(dlq, `"max_age":`+hour, hazard, "deletes messages after 1h"),
			ofStream.set(dlq, `"max_msgs":5`, hazard, "is full"),
			ofStream.set(dlq, `"max_bytes":10000000`, drift.KindTolerated, "max_bytes"),
			ofStream.set(dlq, `"deny_delete":true`, hazard, "a replay cannot remove"),
			with(ofStream.set(dlq, `"subjects":["NAME.other"]`, hazard, "Other publishes fail"), failing),
			deletion("dead letters", hazard, "stay in their topic", deleteStream(dlq), nil),
		),
	)
}

// provision creates the dead-letter queue outside the configuration.
func provision(t *testing.T, b *broker, topic *topic) {
	queue := natstopology.FailureQueue{Name: named(dlq, topic)}.Queue()
	testkit.Must(t, natsadmin.Apply(t.Context(), b.conn, queue))
}

func onExisting(name, members, lines string) change {
	return change{
		Name:      name,
		Prepare:   createStream(work, members),
		Resources: resources("existing_stream = \"NAME\"\nsubjects = [\"NAME\"]\n" + lines),
	}
}

func existingStreamChanges() []change {
	const limits = `"retention":"limits"`
	changes := allWith(onExisting("existing", limits, ""),
		with(ofStream.hazard(`"max_age":`+hour, "deletes messages after 1h"),
			change{Follow: updateStream(work, `"max_age":0`)}),
		with(ofStream.hazard(`"duplicate_window":0,"max_age":`+second, "wait for a retry", holds(work, 0)),
			change{Verify: driftsearch.Fails, Refusal: "raise max_age", Follow: updateStream(work, `"max_age":0`)}),
		ofStream.hazard(`"max_msgs":2`, "deletes its oldest", holds(work, 2)),
		ofStream.hazard(`"max_msgs_per_subject":2`, "deletes its oldest", holds(work, 2)),
		ofStream.hazard(`"sealed":true`, "takes no new messages", publishFails(work)),
		ofStream.hazard(`"no_ack":true`, "times out", publishFails(work)),
		ofStream.hazard(`"subjects":["NAME.other"]`, "receives none", publishFails(work)),
		ofStream.hazard(`"subject_transform":{"src":">","dest":"moved.>"}`, "receives none",
			publish(work, 3), drains(work, backlog)),
		ofStream.hazard(`"consumer_limits":{"inactive_threshold":`+hour+`}`, "when it is idle"),
		newStream.hazard(`"storage":"memory"`, "only in memory"),
		ofStream.tolerated(`"max_msgs":100,"discard":"new"`, "max_msgs"),
		ofStream.tolerated(`"allow_rollup_hdrs":true`, "rollup"),
		ofStream.harmless(`"subjects":["NAME","NAME.more"]`),
		ofStream.harmless(`"deny_purge":true,"deny_delete":true`),
		newConsumer.managed(`"ack_policy":"none","max_ack_pending":0`, "drops messages that failed"),
		newConsumer.managed(`"ack_policy":"all"`, "drops messages that failed"),
		with(newConsumer.managed(push, "cannot be pulled from"), change{Check: drains(work, backlog)}),
		with(ofConsumer.managed(`"filter_subjects":["NAME.other"]`, "does not go back", delivers(work, 0, keep)),
			change{VerifyEffect: "skips messages"}),
		newConsumer.set(work, `"deliver_policy":"new"`, drift.KindUnchecked, "", delivers(work, 0, keep)),
		newConsumer.harmless(`"deliver_policy":"by_start_sequence","opt_start_seq":1`),
		newConsumer.harmless(`"deliver_policy":"by_start_time","opt_start_time":"2020-01-01T00:00:00Z"`),
		change{
			Name: "another consumer", Kind: drift.KindUnchecked, Make: addForeignConsumer, Prove: drains(work, backlog),
		},
		deletion("stream", drift.KindHazard, "receives no messages", deleteStream(work), publishFails(work)),
		with(deletedConsumer(work, "receives all that match"), change{Check: drains(work, backlog)}),
		pause(work),
	)

	acknowledged := onExisting("acknowledged", `"max_age":`+hour, `acknowledge_warnings = ["nats-max-age:max_age=1h"]`)
	acknowledged.Workspace = "acknowledged" // an older release refuses this configuration

	return append(changes,
		with(with(deletedConsumer(work, "skips them"), change{Check: drains(work, 0)}),
			onExisting("from the end", limits, `deliver_policy = "new"`)),
		with(deletion("consumer", drift.KindManaged, "drops new ones", deleteConsumer(work),
			steps(publish(work, 1), holds(work, 0))), onExisting("interest", `"retention":"interest"`, "")),
		with(ofStream.hazard(`"max_age":600000000000`, "deletes messages after 10m"), acknowledged),
	)
}

func importedChanges() []change {
	imported := change{
		Name: "imported",
		Resources: resources("") + "import {\n  to = redeliver_nats_topic.NAME\n  id = \"NAME\"\n}\n" +
			"import {\n  to = redeliver_nats_dead_letter_queue.NAME\n  id = \"NAME-dlq\"\n}\n",
		Prepare: func(t *testing.T, b *broker, topic *topic) {
			b.server.Provision(t, natstopology.Spec{
				Names: topology.Names{Topic: topic.Name}, DeadLetterQueue: named(dlq, topic),
			})
		},
	}

	return allWith(imported,
		ofStream.managed(`"max_age":`+hour, "deletes messages after 1h"),
		with(ofStream.set(dlq, `"max_age":`+hour, drift.KindManaged, "deletes"), warning),
		ofStream.tolerated(`"deny_purge":true`, "deny_purge"),
		pause(work),
	)
}

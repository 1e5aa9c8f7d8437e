package nats_test

import (
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"

	search "github.com/redeliver/terraform-provider-redeliver/internal/suites/applysearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

func TestMain(m *testing.M) {
	testtier.OnServers()
	tftest.Main(m)
}

func TestApply(t *testing.T) {
	search.Test(t, search.Driver{
		Name: "nats", Estate: drawEstate, Generators: generators(), Cases: cases(), Open: open, MaxProgress: 12,
		Cluster: clusterDriver(),
		Lists: map[string]search.Attributes{
			topicType + ".work": {
				"name": search.Quote(search.Item), "allow_message_loss": "true", "retry.delays": `["5s"]`,
			},
			deadType + ".dead": {"topic": search.Quote(search.Item)},
		},
		Causes: []search.Cause{
			{Name: "running or waiting messages", Pattern: `in progress or waiting`, OnlyUnderLiveLoad: true, IsNeedless: true},
			{Name: "unacked messages leave the filter", Pattern: `removes from its filter`},
			{Name: "a change that NATS cannot make", Pattern: `NATS cannot|cannot move`},
			{Name: "a deleted topic still gets messages", Pattern: `still gets messages`, OnlyUnderLiveLoad: true},
			{Name: "more replicas than servers", Pattern: `cannot have \d replicas`},
		},
		Warnings: []string{
			"nats-no-persistence", "nats-consumer-expires", "nats-max-deliver", "nats-backoff", "nats-fewer-replicas",
		},
		Exemptions: map[string]string{
			"*.delete_non_empty": "it opts out of the promises",
			"*.timeouts":         "a short one is an interruption, which the search makes anyway",
		},
	})
}

const (
	topicType  = "redeliver_nats_topic"
	deadType   = "redeliver_nats_dead_letter_queue"
	parkedType = "redeliver_nats_parked_queue"
)

// The keys of an estate's setup.
const (
	serverLimits  = "server_limits"
	accountLimits = "account_limits"
	streamLimits  = "stream_limits"
	nodes         = "nodes"
	// replicas is the number of replicas of the streams that an edit adds.
	replicas = "replicas"
)

func drawEstate(t *rapid.T) search.Estate {
	e := search.Estate{Resources: map[string]search.Attributes{}, Setup: map[string]string{}}
	switch search.Pick(t, "", "", "", "", serverLimits, serverLimits, accountLimits, accountLimits, streamLimits,
		nodes) {
	case serverLimits:
		e.Setup[serverLimits] = "max_ack_pending: 5000, duplicate_window: 90s"
	case accountLimits:
		e.Setup[accountLimits] = "max_ack_pending: 5000, max_streams: 11, max_consumers: 3, max_file: 9000000, " +
			"max_mem: 3000000"
	case streamLimits:
		e.Setup[streamLimits] = "true"
	case nodes:
		e.Setup[nodes] = fmt.Sprint(testtier.Size(1, 3))
	}
	e.Resources[deadType+".shared"] = search.Attributes{"topic": `"shared"`}
	for i, label := range []string{"orders", "mail", "billing"} {
		topic := newTopic(label)
		switch kind := search.Pick(t, "own", "subjects", "existing"); {
		case i == 2 || i == 1 && kind == "existing":
			stream := search.Pick(t, "log", "bus", "jobs")
			topic["existing_stream"], topic["subjects"] = search.Quote(stream),
				search.Pick(t, filters(stream, label)...)
		case i == 1 && kind == "subjects":
			topic["subjects"] = search.Pick(t, subjects(label)[1:]...)
		}
		if i < 2 && search.Chance(t, 40) {
			e.Resources[deadType+"."+label] = search.Attributes{"topic": search.Quote(label)}
			topic["dead_letter_queue"] = deadType + "." + label + ".name"
		}
		if i == 0 && search.Chance(t, 60) {
			e.Resources[parkedType+"."+label] = search.Attributes{"topic": search.Quote(label)}
			topic["parked_queue"] = parkedType + "." + label + ".name"
		}
		e.Resources[topicType+"."+label] = topic
	}
	return e
}

func newTopic(label string) search.Attributes {
	return search.Attributes{
		"name": search.Quote(label), "dead_letter_queue": deadType + ".shared.name",
		"retry.delays": `["1s"]`,
	}
}

// Each resource has subjects of its own, so that a message belongs to one queue.
func subjects(label string) []string {
	return fill(label, "", "", `["LABEL.a"]`, `["LABEL.b"]`, `["LABEL.a", "LABEL.b"]`, `["LABEL.*"]`)
}

func filters(stream, label string) []string {
	return fill(label, stream, `["STREAM.LABEL.a"]`, `["STREAM.LABEL.a", "STREAM.LABEL.b"]`, `["STREAM.LABEL.*"]`,
		`["*.LABEL.a"]`)
}

func fill(label, stream string, values ...string) []string {
	for i, value := range values {
		values[i] = strings.NewReplacer("LABEL", label, "STREAM", stream).Replace(value)
	}
	return values
}

func labelOf(address string) string { return address[strings.Index(address, ".")+1:] }

// labelled is OneOf with the resource's label in place of LABEL.
func labelled(values ...string) search.Generator {
	return search.Generator{Draw: func(t *rapid.T, at search.Target) []search.Change {
		return at.SetOther(t, fill(labelOf(at.Address), "", append([]string{}, values...)...)...)
	}}
}

func ownsStream(at search.Target) bool { return at.Get("existing_stream") == "" }

func generators() map[string]search.Generator {
	all := map[string]search.Generator{}
	for _, resource := range []string{topicType, deadType, parkedType} {
		for attribute, g := range map[string]search.Generator{
			"replicas":         search.OneOf("", "1", "3").If(ownsStream),
			"storage":          search.OneOf("", `"file"`, `"memory"`).If(ownsStream),
			"max_age":          search.OneOf("", `"1h"`, `"2d"`).If(ownsStream),
			"max_messages":     search.OneOf("", "10000", "20000").If(ownsStream),
			"max_bytes":        search.OneOf("", "2000000", "5000000").If(ownsStream),
			"max_message_size": search.OneOf("", "100", "4096").If(ownsStream),
			"duplicate_window": search.OneOf("", `"30s"`, `"10m"`).If(ownsStream),
			"convention":       search.OneOf("", `"redeliver"`, `"shove"`),

			"acknowledge_warnings":            search.OneOf("", `["nats-max-age"]`),
			"lifecycle.create_before_destroy": search.OneOf("", "true"),
		} {
			all[resource+"."+attribute] = g
		}
		if resource != topicType {
			all[resource+".topic"] = labelled(`"LABEL"`, `"LABEL2"`).WithWeight(3)
			all[resource+".name"] = labelled("", `"LABEL-`+resource[15:19]+`"`, `"LABEL-`+resource[15:19]+`2"`).WithWeight(3)
		}
	}
	for attribute, g := range map[string]search.Generator{
		"name":            labelled(`"LABEL"`, `"LABEL2"`, `"LABEL3"`).WithWeight(6),
		"consumer":        labelled("", `"LABEL-reader"`, `"LABEL-worker"`).WithWeight(5),
		"subjects":        {Weight: 3, Draw: drawSubjects},
		"existing_stream": {Draw: drawStream},
		"ack_wait":        search.OneOf("", `"28s"`, `"32s"`),
		"max_ack_pending": search.OneOf("", "-1", "500", "6000"),
		"deliver_policy": search.OneOf("", `"all"`, `"new"`).If(func(at search.Target) bool {
			return !ownsStream(at)
		}),
		"dead_letter_queue":   reference(deadType),
		"parked_queue":        reference(parkedType, ""),
		"allow_message_loss":  search.OneOf("", "true"), // the topic keeps its dead-letter queue
		"retry.delays":        search.OneOf(`["1s"]`, `["1s", "5s"]`, `["2m"]`),
		"retry.max_retries":   search.OneOf("", "3", "50"),
		"retry.give_up_after": search.OneOf("", `"30m"`),
		"retry.jitter":        search.OneOf("", "0.2"),
		"+topic":              {Draw: addTopic},
		"extra_consumer_settings": search.OneOf("", `{ mem_storage = "true" }`, `{ max_deliver = "9" }`,
			`{ inactive_threshold = "2h", backoff = "30s, 31s" }`).WithWeight(3),
	} {
		all[topicType+"."+attribute] = g
	}
	return all
}

func drawSubjects(t *rapid.T, at search.Target) []search.Change {
	if ownsStream(at) {
		return at.SetOther(t, subjects(labelOf(at.Address))...)
	}
	return at.SetOther(t, filters(strings.Trim(at.Get("existing_stream"), `"`), labelOf(at.Address))...)
}

func drawStream(t *rapid.T, at search.Target) []search.Change {
	stream := search.Pick(t, "log", "bus", "jobs")
	return append(at.Set(search.Quote(stream)),
		search.Change{Address: at.Address, Attribute: "subjects", Value: filters(stream, labelOf(at.Address))[0]})
}

func reference(resource string, values ...string) search.Generator {
	return search.Generator{Draw: func(t *rapid.T, at search.Target) []search.Change {
		names := append([]string{}, values...)
		for _, address := range at.Estate.Addresses(resource) {
			names = append(names, address+".name")
		}
		return at.SetOther(t, names...)
	}}
}

func addTopic(t *rapid.T, at search.Target) (changes []search.Change) {
	label := fmt.Sprint("added", len(at.Estate.Resources))
	topic := newTopic(label)
	if stream := search.Pick(t, "", "log", "bus", "jobs"); stream != "" {
		topic["existing_stream"], topic["subjects"] = search.Quote(stream), filters(stream, label)[0]
	} else {
		topic["replicas"] = at.Estate.Setup[replicas]
	}
	for _, attribute := range []string{
		"name", "dead_letter_queue", "retry.delays", "existing_stream", "subjects", "replicas",
	} {
		changes = append(changes,
			search.Change{Address: topicType + "." + label, Attribute: attribute, Value: topic[attribute]})
	}
	return changes
}

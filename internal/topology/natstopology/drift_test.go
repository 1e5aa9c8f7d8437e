package natstopology_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/findingtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// liveQueue returns a queue whose stream has these JSON members on top of the provider's settings.
func liveQueue(t *testing.T, role topology.Role, want topology.JetStreamQueue, members string) natstopology.LiveQueue {
	t.Helper()
	created := natstopology.FailureQueue{Name: want.Stream}.Queue()
	q := natstopology.LiveQueue{
		Role: role, Want: want, Consumers: 1,
		Stream:   natstopology.Stream.Write(nil, created.StreamSettings),
		Consumer: natstopology.Consumer.Write(nil, created.ConsumerSettings),
	}
	if err := json.Unmarshal([]byte("{"+members+"}"), &q.Stream); err != nil {
		t.Fatal(err)
	}
	return q
}

func expectHazards(t *testing.T, name string, hazards []topology.Finding, want string) {
	t.Helper()
	var ids, titles []string
	for _, h := range hazards {
		if slices.Contains(titles, h.Title) || strings.Contains(h.Title, "%!") {
			t.Errorf("%s: the title %q is repeated or malformed", name, h.Title)
		}
		if !slices.Contains(natstopology.HazardRules(), string(h.Rule)) {
			t.Errorf("%s: DriftRules lacks %s", name, h.Rule)
		}
		ids = append(ids, h.ID())
		titles = append(titles, h.Title)
	}

	if got := strings.Join(ids, " "); got != want {
		t.Errorf("%s: got %q, want %q", name, got, want)
	}
}

func TestJudgeOwnStream(t *testing.T) {
	t.Parallel()
	examples := findingtest.Collect(t, "NATS: own streams")
	want := natstopology.Spec{Names: topology.Names{Topic: "a"}}.Queue()
	for members, ids := range map[string]string{
		``:                                     "",
		`"max_msgs":5`:                         "",
		`"deny_purge":true,"deny_delete":true`: "",
		`"sealed":true,"persist_mode":"async"`: "nats-no-persistence nats-permanent-setting:sealed",
		`"consumer_limits":{"max_ack_pending":5}`:      "nats-limit:max_ack_pending=5",
		`"consumer_limits":{"max_ack_pending":100000}`: "",
	} {
		examples.Add(natstopology.Judge(liveQueue(t, topology.RoleWork, want, members)).Hazards...)
		expectHazards(t, members, natstopology.Judge(liveQueue(t, topology.RoleWork, want, members)).Hazards, ids)
	}
}

func TestJudgeExistingStream(t *testing.T) {
	t.Parallel()
	examples := findingtest.Collect(t, "NATS: existing streams")
	want := natstopology.Spec{ExistingStream: "log", Subjects: []string{"a.b"}}.Queue()
	const lost = "nats-subject-not-stored:a.b"
	for members, ids := range map[string]string{
		`"subjects":["a.*"]`:           "",
		`"subjects":["c"]`:             lost,
		`"sources":[{"name":"other"}]`: "",
		`"mirror":{"name":"other"}`:    "",

		`"subjects":["c.*"],"subject_transform":{"src":"c.*","dest":"a.{{wildcard(1)}}"}`: "",
		`"subjects":["a.*"],"subject_transform":{"src":"a.c","dest":"c"}`:                 "",
		`"subjects":["a.*"],"subject_transform":{"src":"a.*","dest":"c.$1"}`:              lost,
	} {
		examples.Add(natstopology.Judge(liveQueue(t, topology.RoleWork, want, members)).Hazards...)
		expectHazards(t, members, natstopology.Judge(liveQueue(t, topology.RoleWork, want, members)).Hazards, ids)
	}
}

func TestJudgeFailureQueue(t *testing.T) {
	t.Parallel()
	examples := findingtest.Collect(t, "NATS: dead-letter and parked queues")
	for members, ids := range map[string]string{
		``:                               "",
		`"num_replicas":3`:               "",
		`"max_bytes":1073741824`:         "",
		`"max_msgs":200000`:              "",
		`"max_msgs":100000`:              "nats-limit:max_msgs=100000",
		`"max_bytes":9,"max_msg_size":8`: "nats-limit:max_msg_size=8 nats-limit:max_bytes=9",
		`"max_age":3600000000000`:        "nats-max-age:max_age=1h",
		`"max_msgs":5,"discard":"old"`:   "nats-discard-old:max_msgs=5",
		`"deny_purge":true`:              "nats-permanent-setting:deny_purge",
	} {
		q := liveQueue(t, topology.RoleDeadLetter, *natstopology.Target("a-dlq").JetStream, members)
		q.Messages = 95_000
		examples.Add(natstopology.Judge(q).Hazards...)
		expectHazards(t, members, natstopology.Judge(q).Hazards, ids)
	}
}

func TestCopyHazards(t *testing.T) {
	t.Parallel()
	examples := findingtest.Collect(t, "NATS: copies")
	work := liveQueue(t, topology.RoleWork, natstopology.Spec{Names: topology.Names{Topic: "a"}}.Queue(), "")
	for members, ids := range map[string]string{
		`"sources":[{"name":"a"}]`:                                "nats-copies:a/a-dlq",
		`"sources":[{"name":"a","external":{"api":"$JS.x.API"}}]`: "",
		`"republish":{"src":"a-dlq","dest":"a"}`:                  "nats-copies:a-dlq/a",
		`"republish":{"src":"*","dest":"{{wildcard(1)}}.audit"}`:  "",
	} {
		dead := liveQueue(t, topology.RoleDeadLetter, *natstopology.Target("a-dlq").JetStream, members)
		examples.Add(natstopology.CopyHazards([]natstopology.LiveQueue{work, dead})...)
		expectHazards(t, members, natstopology.CopyHazards([]natstopology.LiveQueue{work, dead}), ids)
	}
}

func TestGenerousLimitsAreNoted(t *testing.T) {
	t.Parallel()
	examples := findingtest.Collect(t, "NATS: notes")
	for members, ids := range map[string]string{
		`"max_age":345600000000000`: "",
		`"max_age":259200000000000`: "nats-max-age:max_age=3d",
		`"max_msgs":1000`:           "",
		`"max_msgs":999`:            "nats-limit:max_msgs=999",
		`"max_msg_size":8192`:       "",
		`"max_msg_size":4096`:       "nats-limit:max_msg_size=4096",

		`"discard":"old","max_msgs":100000`:      "",
		`"discard":"old","max_msgs":1000`:        "nats-discard-old:max_msgs=1000",
		`"discard":"old","max_bytes":2000000000`: "",
		`"discard":"old","max_bytes":1000000000`: "nats-discard-old:max_bytes=1000000000",
	} {
		q := liveQueue(t, topology.RoleDeadLetter, *natstopology.Target("a-dlq").JetStream, members)
		q.Work = topology.JetStreamSettings{natstopology.MaxMessageSize: "4096"}
		q.Bytes = 950_000_000

		j := natstopology.Judge(q)
		examples.Add(j.Tolerated...)
		expectHazards(t, members, j.Hazards, ids)
		if len(j.Hazards)+len(j.Tolerated) != 1 {
			t.Errorf("%s: got the notes %q", members, j.Tolerated)
		}
	}
}

func TestEffectOfReplicas(t *testing.T) {
	t.Parallel()
	want := topology.JetStreamSettings{natstopology.Replicas: "3"}
	for replicas, effect := range map[string]string{
		"1": "on 1 server instead of 3. The stream stops while that server is down",
		"2": "on 2 servers instead of 3. The stream stops unless 2 of them are up",
		"5": "on 5 servers instead of 3. The stream stops unless 3 of them are up",
	} {
		live := topology.JetStreamSettings{natstopology.Replicas: replicas}
		if got := natstopology.Stream.Diff(want, live)[0].Explanation; !strings.Contains(got, effect) {
			t.Errorf("got %q, want %q", got, effect)
		}
	}
}

func TestAdviceForAMirrorFollowsTheServer(t *testing.T) {
	t.Parallel()
	work := natstopology.Spec{Names: topology.Names{Topic: "a"}}.Queue()
	dead := *natstopology.Target("a-dlq").JetStream

	// NATS 2.10 reports no API level, 2.11 reports 1, and 2.12 reports 2.
	for level, isPermanent := range map[string]bool{"": true, "1": true, "2": false, "10": false} {
		members := `"mirror":{"name":"b"},"subjects":null,"metadata":{"_nats.level":"` + level + `"}`
		foreign := liveQueue(t, topology.RoleDeadLetter, dead, members)
		foreign.Consumer = nil

		for name, q := range map[string]natstopology.LiveQueue{
			"topic":             liveQueue(t, topology.RoleWork, work, members),
			"dead-letter queue": liveQueue(t, topology.RoleDeadLetter, dead, members),
			"foreign stream":    foreign,
		} {
			j := natstopology.Judge(q)
			advisesRecreating := slices.ContainsFunc(j.Hazards, func(h topology.Finding) bool {
				return strings.Contains(h.Fix, "recreate")
			})
			if advisesRecreating != isPermanent || len(j.Differences) != 2 {
				t.Errorf("%s at level %q: got %+v", name, level, j)
			}
		}
	}
}

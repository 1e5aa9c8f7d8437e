package topology

import (
	"strings"
	"testing"
)

func TestAReplayMarkSkipsOnlyWithoutDoubt(t *testing.T) {
	t.Parallel()
	seal := SealOf("events", "id", "body")
	mark := ReplayMark{Topic: "billing", Skip: []string{"mailing"}, Seal: seal}.Encode()

	for name, c := range map[string]struct {
		topic, group, mark, seal string
		isSkipped                bool
	}{
		"another group":             {"mailing", "mailing", mark, seal, true},
		"the failed group":          {"billing", "billing", mark, seal, false},
		"a new group":               {"search", "search", mark, seal, false},
		"the failed group, renamed": {"billing", "mailing", mark, seal, false},
		"another stream":            {"mailing", "mailing", mark, SealOf("archive", "id", "body"), false},
		"another message":           {"mailing", "mailing", mark, SealOf("events", "idb", "ody"), false},
		"a cut mark":                {"mailing", "mailing", mark[:len(mark)-1], seal, false},
		"a mark without a topic":    {"mailing", "mailing", strings.Replace(mark, "billing", "", 1), seal, false},
	} {
		work := ManifestQueue{Name: c.topic, Redis: &RedisQueue{Stream: "events", Group: c.group}}
		if got := ParseReplayMark(c.mark).Skips(work, c.seal); got != c.isSkipped {
			t.Errorf("%s: skipped is %t", name, got)
		}
	}

	if large := (ReplayMark{Skip: []string{strings.Repeat("g", MaxReplayMarkBytes)}}); large.Encode() != "" {
		t.Error("a mark that is too large is not omitted")
	}
}

func TestADeadLetterRecordsAGroupThatItsTopicDoesNotImply(t *testing.T) {
	t.Parallel()
	stale := map[string]any{HeaderFailedGroup: "events/mailing"}

	for name, c := range map[string]struct {
		work     ManifestQueue
		original map[string]any
		want     string
	}{
		"Redis":             {work: ManifestQueue{Redis: &RedisQueue{Stream: "billing", Group: "redeliver"}}},
		"Redis under shove": {work: ManifestQueue{Redis: &RedisQueue{Stream: "billing", Group: "shove"}}},
		"NATS": {
			work: ManifestQueue{JetStream: &JetStreamQueue{Stream: "billing", Consumer: "billing-consumer"}},
		},
		"Kafka":    {work: ManifestQueue{Kafka: &KafkaQueue{}}, original: stale},
		"RabbitMQ": {original: stale},
		"a custom group": {
			work: ManifestQueue{Redis: &RedisQueue{Stream: "billing", Group: "team"}},
			want: "billing/team",
		},
		"an existing stream": {
			work: ManifestQueue{JetStream: &JetStreamQueue{Stream: "events", Existing: true, Consumer: "billing-consumer"}},
			want: "events/billing-consumer",
		},
		"a stale value": {
			work:     ManifestQueue{Redis: &RedisQueue{Stream: "billing", Group: "redeliver"}},
			original: stale,
			want:     "billing/redeliver",
		},
	} {
		c.work.Name = "billing"
		set := map[string]any{}
		c.work.RecordGroup(set, c.original)

		if got := HeaderText(set[HeaderFailedGroup]); got != c.want {
			t.Errorf("%s: the dead letter records %q, want %q", name, got, c.want)
		}
	}
}

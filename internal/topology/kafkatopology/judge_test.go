package kafkatopology

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/findingtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/each"
)

// subjectWith returns a sound topic with three replicas, on which one config was set by hand.
func subjectWith(use Use, config string) Subject {
	key, value, _ := strings.Cut(config, "=")
	configs := map[string]string{CleanupPolicy: "delete", RetentionMs: "-1", MaxMessageBytes: "1048588"}
	configs[key] = value

	return Subject{Topic: Topic{Name: "t", ReplicationFactor: 3, Configs: configs, Overrides: []string{key}}, Use: use}
}

func TestJudge(t *testing.T) {
	t.Parallel()
	examples := findingtest.Collect(t, "Kafka: configs")
	work := Use{Role: topology.RoleWork}
	source := subjectWith(work, "segment.ms=1").Topic
	replay := Use{Role: topology.RoleWork, Source: source}
	hold := Use{Role: topology.RoleHold, Source: source, Delay: time.Hour}

	for _, c := range []struct {
		use                Use
		config, rule, says string
	}{
		{work, "cleanup.policy=compact", HazardLossy, "last record of each key"},
		{work, "cleanup.policy=", "", "deletes no record"},
		{hold, "cleanup.policy=compact,delete", "kafka-compacted", "last record of each key"},
		{work, "retention.ms=60000", HazardBrief, "after 1m"},
		{work, "retention.ms=3600000", "", "after 1h"},
		{hold, "retention.ms=60000", "kafka-retention-below-delay", "waits there for 1h"},
		{hold, "retention.ms=5400000", HazardBrief, "at least 7200000"},
		{hold, "retention.ms=7200000", "", "after 2h"},
		{replay, "retention.ms=86400000", "kafka-dlq-expires", "after 1d"},
		{work, "max.message.bytes=1000", HazardRefusing, "refuses larger"},
		{work, "max.message.bytes=262144", "", "refuses larger"},
		{hold, "max.message.bytes=262144", "kafka-message-size", "is stuck"},
		{hold, "segment.bytes=1000", HazardRefusing, "larger than a segment"},
		{work, "segment.bytes=1048576", "", "larger than a segment"},
		{hold, "message.timestamp.before.max.ms=0", HazardRefusing, "behind the broker's clock"},
		{work, "message.timestamp.after.max.ms=3600000", "", "1h ahead"},
		{work, "min.insync.replicas=1", "kafka-min-insync-replicas", "only one broker has"},
		{work, "min.insync.replicas=3", "kafka-min-insync-replicas", "one of its replicas is away"},
		{work, "unclean.leader.election.enable=true", HazardLossy, "then lost"},
		{work, "vendor.option=1", "", "not known"},
	} {
		j := Judge(subjectWith(c.use, c.config))
		examples.Add(j.Tolerated...)

		rule := ""
		texts := each.Map(j.Tolerated, topology.Finding.String)
		for _, r := range j.Risks {
			examples.Add(r)
			rule = string(r.Rule)
			texts = append(texts, r.String())
		}
		if rule != c.rule || len(texts) != 1 || !strings.Contains(texts[0], c.says) {
			t.Errorf("%s on a %s: rule %q says %q", c.config, c.use.Role.Text(), rule, texts)
		}
	}
}

func TestJudgeTellsWhoSetAConfig(t *testing.T) {
	t.Parallel()
	s := subjectWith(Use{Role: topology.RoleWork}, "retention.ms=1000")
	if r := Judge(s).Risks[0]; r.Title != "A work queue has retention.ms=1000" || r.Key != "retention.ms=1000" {
		t.Errorf("set by hand: %q, cause %q", r.Title, r.Cause)
	}

	s.Overrides = nil
	if r := Judge(s).Risks[0]; r.Title != "Topics inherit retention.ms=1000 from the broker" {
		t.Errorf("inherited: %q", r.Title)
	}

	s.Configured = s.Configs
	if j := Judge(s); len(j.Risks)+len(j.Tolerated) > 0 {
		t.Errorf("configured: %v", j)
	}
}

func TestJudgeGroup(t *testing.T) {
	t.Parallel()
	full := Topic{Name: "t", Start: []int64{0}, End: []int64{1}}
	if len(JudgeGroup(full, Group{})) != 1 {
		t.Error("a deleted group is no hazard")
	}

	committed := Group{Commits: map[string]map[int32]Commit{"t": {0: {}}}}
	sound := slices.Concat(JudgeGroup(Topic{}, Group{}), JudgeGroup(full, Group{Members: 1}), JudgeGroup(full, committed))
	if len(sound) > 0 {
		t.Errorf("sound groups: %v", sound)
	}
}

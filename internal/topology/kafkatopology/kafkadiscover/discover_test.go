package kafkadiscover_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/findingtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology/kafkadiscover"
)

// cluster reads words such as "topic:group,group".
func cluster(text string) kafkatopology.Cluster {
	c := kafkatopology.Cluster{Topics: map[string]kafkatopology.Topic{}, Groups: map[string]kafkatopology.Group{}}
	for word := range strings.FieldsSeq(text) {
		name, groups, _ := strings.Cut(word, ":")
		c.Topics[name] = kafkatopology.Topic{Name: name, Partitions: 1, ReplicationFactor: 1, Configs: map[string]string{}}
		for id := range strings.FieldsFuncSeq(groups, func(r rune) bool { return r == ',' }) {
			if _, known := c.Groups[id]; !known {
				c.Groups[id] = kafkatopology.Group{Name: id, Commits: map[string]map[int32]kafkatopology.Commit{}}
			}
			c.Groups[id].Commits[name] = map[int32]kafkatopology.Commit{0: {}}
		}
	}
	return c
}

func describe(m topology.Manifest) string {
	if m.WorkQueue.Kafka == nil {
		return "lone " + m.Topic
	}
	words := []string{string(m.Convention), m.WorkQueue.Name, "by", m.WorkQueue.Kafka.Group}
	for _, part := range kafkatopology.Parts(m)[1:] {
		if words = append(words, part.Topic); part.Role == topology.RoleHold {
			words = append(words, fmt.Sprintf("(%s %s)", part.Wait, part.Group))
		}
	}
	return strings.Join(words, " ")
}

var estates = map[string]string{
	"o:o-consumer o-dlq:o-dlq-redeliver o-parked o-replay o-hold-1m o-hold-60s o-hold-500ms __own:g": "redeliver o by " +
		"o-consumer o-replay o-hold-500ms (500ms o-consumer) o-hold-60s (1m0s o-consumer) o-dlq o-parked",
	"e:bill,audit e-bill-dlq e-bill-replay": "redeliver e-audit by audit; " +
		"redeliver e-bill by bill e-bill-replay e-bill-dlq",
	"e:id,audit e-bill-replay:id e-bill-dlq": "redeliver e-audit by audit; " +
		"redeliver e-bill by id e-bill-replay e-bill-dlq",
	"o:app o-dlq":                "redeliver o by app o-dlq",
	"o:a,b o-dlq":                "redeliver o-a by a; redeliver o-b by b; lone o-dlq",
	"o o-dlq o-replay":           "redeliver o by o-consumer o-replay o-dlq",
	"e e-bill-dlq e-bill-replay": "redeliver e-bill by bill e-bill-replay e-bill-dlq",
	"j:j-consumer,j-fifo,j-x-consumer j-dlq": "shove j by j-consumer j-dlq; shove j-fifo by j-fifo j-dlq; " +
		"shove j-x by j-x-consumer j-dlq",
	"m:s,other m-retry-1000:s-retry-1000 m-retry-200:s-retry-200 m-dlt:s-dlt": "redeliver m-other by other; " +
		"spring m-s by s m-retry-200 (200ms s-retry-200) m-retry-1000 (1s s-retry-1000) m-dlt",
	"m:s m-retry-0:s-retry-0 m-retry-1 m-dlt": "spring m-s by s m-retry-0 (0s s-retry-0) m-retry-1 (0s s-retry-1) m-dlt",
	"m:a,b m.DLT":                            "spring m-a by a m.DLT; spring m-b by b m.DLT",
	"dlq-sink errors:errors-redeliver plain": "lone dlq-sink; lone errors",
	"o:eu o-eu:o-eu-consumer o-eu-dlq":       "shove o-eu by o-eu-consumer o-eu-dlq; redeliver o-eu_ by eu",
	"video:a video-replay:b":                 "redeliver video-a by a; redeliver video-replay-b by b",
	"o:a/b,a_b":                              "redeliver o-a_b by a/b; redeliver o-a_b_ by a_b",
}

func TestFind(t *testing.T) {
	t.Parallel()
	for estate, want := range estates {
		var got []string
		for _, m := range kafkadiscover.Find(cluster(estate), "").Manifests() {
			got = append(got, describe(m))
		}
		if text := strings.Join(got, "; "); text != want {
			t.Errorf("%s:\n got %s\nwant %s", estate, text, want)
		}
	}
}

// FuzzFind checks that each Kafka topic has a name that selects it, and that no two work queues share one.
func FuzzFind(f *testing.F) {
	for estate := range estates {
		f.Add(estate)
	}
	f.Fuzz(func(t *testing.T, estate string) {
		c := cluster(estate)
		maps.DeleteFunc(c.Topics, func(name string, _ kafkatopology.Topic) bool {
			return kafkatopology.ValidateName("", name) != nil
		})
		found, queues, works := kafkadiscover.Find(c, ""), map[string]bool{}, map[string]bool{}
		for _, m := range slices.Concat(found.Manifests(), found.Plain()) {
			if name := m.WorkQueue.Name; works[name] && name != "" {
				t.Errorf("two work queues are named %q", name)
			}
			works[m.WorkQueue.Name] = true
			for _, name := range m.QueueNames() {
				queues[name] = true
			}
			if q := m.WorkQueue.Kafka; q != nil {
				queues[q.ReplayTopic] = true
			}
		}
		for name := range c.Topics {
			if !queues[name] {
				t.Errorf("no queue is named %q", name)
			}
		}
		for _, topic := range found.Topics {
			_, _ = found.Spec(topic)
		}
	})
}

func TestAudit(t *testing.T) {
	t.Parallel()
	examples := findingtest.Collect(t, "Kafka: audit")
	for change, want := range map[string]string{
		"o cleanup.policy compact":                   "",
		"o retention.ms 1000":                        "kafka-brief-retention:o",
		"o retention.ms 3600000":                     "",
		"read retention.ms 1000":                     "",
		"o message.timestamp.before.max.ms 1000":     "kafka-refusing-config:o",
		"o segment.bytes 14":                         "kafka-refusing-config:o",
		"read message.timestamp.before.max.ms 1000":  "",
		"o min.insync.replicas 3":                    "kafka-min-insync-replicas:o",
		"o min.insync.replicas 2":                    "",
		"o min.insync.replicas 1":                    "kafka-min-insync-replicas:o",
		"idle retention.bytes 5":                     "",
		"o-hold-60s retention.ms 600000":             "kafka-brief-retention:o-hold-60s",
		"o-hold-60s retention.ms 60000":              "kafka-retention-below-delay:o-hold-60s",
		"o-hold-60s cleanup.policy compact,delete":   "kafka-compacted:o-hold-60s",
		"o-replay retention.ms 1000":                 "kafka-dlq-expires:o-replay",
		"lone-dlt retention.ms 1000":                 "kafka-dlq-expires:lone-dlt",
		"o retention.bytes 5":                        "kafka-size-limit:o",
		"o-dlq max.message.bytes 100":                "",
		"o-dlq max.message.bytes 99":                 "kafka-message-size:o-dlq",
		"idle min.insync.replicas 1":                 "kafka-min-insync-replicas:idle",
		"idle unclean.leader.election.enable true":   "kafka-unclean-election:idle",
		"o-dlq unclean.leader.election.enable false": "",
	} {
		c := cluster("o:o-consumer o-dlq o-replay o-hold-60s lone-dlt idle read:reports")
		for name, topic := range c.Topics {
			topic.ReplicationFactor = 3
			c.Topics[name] = topic
		}
		words := strings.Fields(change)
		c.Topics["o"].Configs[kafkatopology.MaxMessageBytes] = "100"
		c.Topics[words[0]].Configs[words[1]] = words[2]
		got := ""
		examples.Add(kafkadiscover.Find(c, "").Audit(3)...)
		for _, f := range kafkadiscover.Find(c, "").Audit(3) {
			got += f.AuditID()
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", change, got, want)
		}
	}
	for brokers, want := range map[int]int{1: 0, 2: 1} {
		if got := kafkadiscover.Find(cluster("o"), "").Audit(brokers); len(got) != want {
			t.Errorf("one replica on %d brokers: %v", brokers, got)
		}
	}
}

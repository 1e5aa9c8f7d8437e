package kafka_test

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// The cursor cannot list what one topic's replay would skip in this queue.
func TestReplayOfALargeSharedQueue(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ suffix, line string }{
		"all topics":            {".all-dlq", "dlq replay --all-topics ./ --yes"},
		"by name":               {".all-dlq", "dlq replay @.all-dlq --kafka"},
		"named after one topic": {"-dlq", "dlq replay @-dlq --kafka"},
	} {
		t.Run(name, func(t *testing.T) {
			f := setup(t, func(s *kafkatopology.Spec) { s.DeadLetterQueue = s.Topic + c.suffix })
			topics := []string{"@", "@.mails", "@.jobs"}
			for _, topic := range topics[1:] {
				spec := f.spec
				spec.Topic = f.text(topic)
				m, err := spec.Manifest()
				f.Must(err)

				f.Write(spec.Topic+".json", m.Encode())
				f.create(topic, topic+"-replay")
			}
			f.allow(kadm.OpRead, kadm.OpWrite, kadm.OpDescribeConfigs)

			random := rand.New(rand.NewPCG(1, 1))
			want := map[string]int64{}
			records := make([]*kgo.Record, 9000)
			for i := range records {
				topic := topics[random.IntN(len(topics))]
				records[i] = f.record("@"+c.suffix, strconv.Itoa(i), topology.HeaderFailedIn, topic)
				want[topic]++
			}
			f.produce(records...)

			f.run(c.line+" --dry-run", 0, "9,000 would be replayed")
			out := f.run(c.line, 0, "9,000 replayed", fmt.Sprintf("%d,%03d", want["@"]/1000, want["@"]%1000))
			if strings.Count(out, "has no running consumer") != 1 {
				t.Errorf("the note for three idle topics does not appear once:\n%s", out)
			}
			for topic, n := range want {
				if got := f.end(topic + "-replay"); got != n {
					t.Errorf("%s got %d records, want %d", topic, got, n)
				}
			}
		})
	}
}

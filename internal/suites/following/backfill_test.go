package following

import (
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// The records are older than the retention, so Kafka deletes them before the service has ever run.
func TestBackfillWithOldEventTimes(t *testing.T) {
	t.Parallel()
	s := &service{Workspace: tftest.New(t), t: t, broker: "kafka", name: rand.Text(), ledger: map[string]entry{}}
	s.library = onKafka(s)
	s.apply(retry("1s", 2))
	s.deliver()
	client, adm := kafkatest.Shared(t).Admin(t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	old := &kgo.Record{Topic: s.name, Timestamp: time.Now().AddDate(0, 0, -30)}
	s.Must(client.ProduceSync(t.Context(), old).FirstErr())
	testkit.WaitFor(t, func() (bool, string) {
		starts, err := adm.ListStartOffsets(t.Context(), s.name)
		return starts[s.name][0].Offset == 1, fmt.Sprint(starts, err)
	})
	s.start()
	s.until("a replica reports the loss", func() bool {
		return strings.Contains(fmt.Sprint(s.replicas[0].Health(), s.replicas[1].Health()), "messages are lost")
	})
}

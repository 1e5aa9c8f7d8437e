package kafkatransport

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/progress"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
)

func TestBatchEndsAtTheWindowOrARedelivery(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		inherited progress.State
		want      int
	}{
		"new records":        {want: 10},
		"redelivered record": {progress.State{Mark: 1, Unsettled: []progress.Run{{From: 0, To: 1}}}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSession(&Broker{}, 10)
			defer s.fail(errClosed)
			fetch := kgo.FetchPartition{HighWatermark: 100}
			for offset := range fetch.HighWatermark {
				fetch.Records = append(fetch.Records, &kgo.Record{Offset: offset})
			}
			p := newPartition(source{}, 0, 0, "")
			p.priorState = c.inherited
			p.add(&fetch, time.Now())
			s.enqueue(p)
			if err := s.Receive(&consumer.Delivery{}); err != nil {
				t.Fatal(err)
			}
			if s.unsettled.count != c.want {
				t.Errorf("%d records are taken, want %d", s.unsettled.count, c.want)
			}
		})
	}
}

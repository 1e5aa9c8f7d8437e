package sqs_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// TestCustom consumes a queue that follows no convention. Its visibility timeout of zero does not cause a second delivery
// while the handler runs.
func TestCustom(t *testing.T) {
	inFake(t, func(w *world) {
		book := newNotebook()
		w.publish("slow", "exhausted", "park")
		l := w.consume(redeliver.Config{}, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
			book.note(m)
			switch string(m.Body) {
			case "exhausted":
				return redeliver.Retry(errBoom)
			case "park":
				return redeliver.Park(errBoom)
			}
			time.Sleep(2 * time.Minute)
			return redeliver.Ack()
		})
		pass(time.Hour)
		l.mustStop()
		for body, want := range map[string][]int{"slow": {0}, "exhausted": {0, 1, 2}, "park": {0}} {
			if got := book.of(body); !slices.Equal(got, want) {
				t.Errorf("%s was handled with the retry counts %v, want %v", body, got, want)
			}
		}
		for queue, want := range map[string]string{"Errors": "exhausted", "Unreadable": "park"} {
			if got := w.fake.Messages(queue); len(got) != 1 || got[0].Body != want {
				t.Errorf("%s holds %+v, want %q", queue, got, want)
			}
		}
	}, func(s *sqstopology.Spec) {
		s.Convention, s.ZeroVisibility, s.Retry.MaxRetries = topology.Custom, true, 2
		s.DeadLetterQueue, s.ParkedQueue, s.Park = "Errors", "Unreadable", topology.ParkPublish
	})
}

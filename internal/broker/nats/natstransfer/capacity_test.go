package natstransfer_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natstransfer"
)

func TestAcceptedLossStopsAtFullStream(t *testing.T) {
	for name, work := range map[string]jetstream.StreamConfig{
		"limits":     {MaxMsgs: 70},
		"work queue": {MaxMsgs: 70, Retention: jetstream.WorkQueuePolicy},
		"interest":   {MaxMsgs: 70, Retention: jetstream.InterestPolicy},
		"bytes":      {MaxBytes: 15000, Retention: jetstream.WorkQueuePolicy},
	} {
		t.Run(name, func(t *testing.T) {
			f := setup(t, 1, 200, work, "")
			f.o.Target.AcceptLoss = true
			r, err := natstransfer.Move(t.Context(), f.o)
			if !errors.Is(err, natstransfer.ErrFull) || r.Moved == 0 || r.Lost > 0 || work.MaxMsgs > 0 && r.Moved != 70 {
				t.Fatal(r, err)
			}
			f.has("work", f.ids[:r.Moved])
			f.has("dead", f.ids[r.Moved:])
		})
	}
}

func TestOtherPublishersFillTheStream(t *testing.T) {
	f := setup(t, 1, 3, jetstream.StreamConfig{MaxMsgs: 4}, "")
	f.o.Filter = func(m *natstransfer.Message) bool {
		_, err := f.js.Publish(t.Context(), "work.a", nil, jetstream.WithMsgID("new-"+m.ID()))
		return err == nil
	}
	if r, err := natstransfer.Move(t.Context(), f.o); !errors.Is(err, natstransfer.ErrFull) {
		t.Fatal(r, err)
	}
	f.has("work", []string{"new-m0", "new-m1", "new-m2", "m0"})
	f.has("dead", f.ids[1:])
}

func TestAcceptedLossIsReported(t *testing.T) {
	for name, test := range map[string]struct {
		work jetstream.StreamConfig
		// old messages are in the stream at the start, and acked.
		old, lost     int
		filter, warns string
		noTopic       bool
	}{
		"acked history": {work: jetstream.StreamConfig{MaxMsgs: 5}, old: 5, warns: "deleted 3 of the messages"},
		"an archive":    {work: jetstream.StreamConfig{MaxMsgs: 5}, old: 5, noTopic: true, lost: 3, warns: "3 lost"},
		"per subject":   {work: jetstream.StreamConfig{MaxMsgsPerSubject: 1}, lost: 2, warns: "2 lost"},
		"no interest": {
			work: jetstream.StreamConfig{Retention: jetstream.InterestPolicy}, filter: "work.b", lost: 3, warns: "3 lost",
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := setup(t, 1, 3, test.work, test.filter)
			c, err := f.js.Consumer(t.Context(), "work", "c")
			f.must(err)
			for range test.old {
				_, err := f.js.Publish(t.Context(), "work.a", nil)
				f.must(err)
				m, err := c.Next()
				f.must(err)
				f.must(m.DoubleAck(t.Context()))
			}
			if f.o.Target.AcceptLoss = true; test.noTopic {
				f.o.Target.Consumer = ""
			}
			r, err := natstransfer.Move(t.Context(), f.o)
			if err != nil || r.Moved != 3 || r.Lost != test.lost || !strings.Contains(fmt.Sprint(r.Warnings), test.warns) {
				t.Fatal(r, r.Warnings, err)
			}
		})
	}
}

func TestOtherConsumersKeepTheirMessages(t *testing.T) {
	f := setup(t, 1, 3, jetstream.StreamConfig{MaxMsgs: 2}, "work.a")
	_, err := f.js.CreateConsumer(t.Context(), "work", jetstream.ConsumerConfig{Durable: "mail", FilterSubject: "work.b"})
	f.must(err)
	_, err = f.js.Publish(t.Context(), "work.b", nil, jetstream.WithMsgID("mail"))
	f.must(err)
	f.o.Target.AcceptLoss = true
	if r, err := natstransfer.Move(t.Context(), f.o); !errors.Is(err, natstransfer.ErrFull) {
		t.Fatal(r, err)
	}
	f.has("work", []string{"mail", "m0"})
}

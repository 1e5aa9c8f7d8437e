package kafka_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/progress"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/kafkatransport"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

type sheddingSession interface {
	consumer.Session
	consumer.RetryStore
	consumer.Shedder
	consumer.Leaser
}

// subscription lets a test act as the engine. It has a consumer's ACLs.
type subscription struct {
	sheddingSession
	t      *testing.T
	broker *kafkatransport.Broker
}

func (o *topic) subscribe(window int, options ...kgo.Opt) subscription {
	o.t.Helper()
	user := o.cluster.UserFor(o.t, o.doc, topology.AccessConsumer)
	user.Options = slices.Concat(user.Options, quickGroups(), options)

	settings := redeliver.Config{Logger: slog.New(slog.DiscardHandler)}
	broker := kafkatransport.NewBroker(kafkatransport.Config{Manifest: o.doc, Connection: user}, o.doc.WorkQueue, settings)
	s, err := broker.Subscribe(o.t.Context(), window)
	testkit.Must(o.t, err)
	o.t.Cleanup(func() { _ = s.Close(context.Background()) })
	return subscription{s.(sheddingSession), o.t, broker}
}

func (s subscription) receive() *consumer.Delivery {
	s.t.Helper()
	var d consumer.Delivery
	testkit.Must(s.t, s.Receive(&d))
	return &d
}

// shed lets the next deliveries wait with two retries, and returns what the engine keeps of them.
func (s subscription) shed(count int, due time.Time) (shed []*consumer.Delivery) {
	s.t.Helper()
	for range count {
		d := s.receive()
		s.Wait(d, 2, due)
		testkit.WaitFor(s.t, func() (bool, string) { return s.Shed(d, due), "the retention is unknown" })
		shed = append(shed, &consumer.Delivery{Tag: d.Tag, Entry: d.Entry, IsShed: true})
	}
	return shed
}

func (o *topic) deleteBefore(offset int64) {
	o.t.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset(o.work, 0, offset, -1)
	deleted, err := o.admin.DeleteRecords(o.t.Context(), offsets)
	testkit.Must(o.t, errors.Join(err, deleted.Error()))
}

func TestShedRecordReturnsWithItsHistory(t *testing.T) {
	t.Parallel()
	o := newTopic(t)
	o.produce(0, "a/1", "b/2")
	s := o.subscribe(2)
	due := time.Now().Add(time.Hour)
	shed := s.shed(2, due)

	testkit.Must(t, s.Settle(shed[1], consumer.VerbRequeue, 0))
	d := s.receive()
	if m := d.Message; d.Entry != shed[1].Entry || string(m.Body) != "b/2" || m.RoutingKey != "b" || !m.Redelivered {
		t.Errorf("the delivery is %+v", d)
	}
	if d.Retries != 2 || d.Due.After(time.Now()) {
		t.Errorf("a requeued record has %d retries, and is due at %s", d.Retries, d.Due)
	}
	if s.Shed(d, time.Now().Add(7*topology.Day)) {
		t.Error("a record was shed for longer than its retention")
	}

	testkit.Must(t, s.Settle(shed[0], consumer.VerbHandBack, 0))
	if d := s.receive(); string(d.Message.Body) != "a/1" || d.Retries != 2 || !d.Due.Equal(due) {
		t.Errorf("the released record is %+v", d)
	}
}

func TestDueRetriesShareFetchesAndLeaveTheWindow(t *testing.T) {
	t.Parallel()
	const count, window = 3000, 4
	o := newTopic(t)
	o.produceRandom(count, 1000, 1)
	var log fetchLog
	s := o.subscribe(count, kgo.WithHooks(&log))
	shed := s.shed(count, time.Now().Add(time.Hour))

	s.Resize(consumer.Window{Capacity: window})
	fetchesBefore := log.responses.Load()
	for _, d := range slices.Backward(shed) {
		testkit.Must(t, s.Settle(d, consumer.VerbRequeue, 0))
	}

	// The window has space for new records only if it does not count the requeued ones.
	open := []*consumer.Delivery{s.receive()}
	o.produce(0, numbered("new", count)...)
	keys := map[string]bool{open[0].Message.RoutingKey: true}
	for len(keys) < 2*count {
		d := s.receive()
		keys[d.Message.RoutingKey] = true

		open = append(open, d)
		if len(open) == window {
			testkit.Must(t, s.Settle(open[0], consumer.VerbAck, 0))
			open = open[1:]
		}
	}

	if fetches := log.responses.Load() - fetchesBefore; fetches > 15 {
		t.Errorf("3 MB took %d fetches", fetches)
	}
}

func TestShedRecordThatKafkaDeletesIsReported(t *testing.T) {
	t.Parallel()
	o := newTopic(t)
	o.produce(0, "waits", "due")
	o.produce(0, "kept")
	s := o.subscribe(3)
	shed := s.shed(3, time.Now().Add(time.Hour))
	o.deleteBefore(2)

	// The regular check may have found the loss already.
	if err := s.Settle(shed[1], consumer.VerbRequeue, 0); !errors.Is(err, redeliver.ErrLeaseLost) {
		testkit.Must(t, err)
	}
	if err := s.Receive(new(consumer.Delivery)); !errors.Is(err, consumer.ErrRevoked) {
		t.Fatalf("Receive returned %v", err)
	}
	if !s.Lost(shed[0]) || s.Deleted(shed[0]) || s.Lost(shed[2]) {
		t.Error("only the deleted records must be lost")
	}

	o.untilCommitted(0, func(s progress.State) bool { return s.Offset() == 2 && s.Loss.Offsets == 2 })
	if report := s.broker.Monitor(); !strings.Contains(fmt.Sprint(report.Degraded), "up to 2 messages are lost") {
		t.Errorf("the report is %+v", report)
	}

	testkit.Must(t, s.Settle(shed[2], consumer.VerbRequeue, 0))
	if d := s.receive(); string(d.Message.Body) != "kept" {
		t.Errorf("the delivery is %+v", d)
	}
}

func TestRetryIsFetchedAfterAnOutage(t *testing.T) {
	t.Parallel()
	o := newTopic(t)
	o.produce(0, "m")
	var c cable
	s := o.subscribe(1, c.option())
	shed := s.shed(1, time.Now())
	o.untilCommitted(0, func(s progress.State) bool { return len(s.Unsettled) == 1 && s.Unsettled[0].Retries == 2 })

	c.cut(true)
	testkit.Must(t, s.Settle(shed[0], consumer.VerbRequeue, 0))
	testkit.WaitFor(t, func() (bool, string) { return s.broker.Monitor().RequestsFailed > 0, "no fetch has failed" })
	c.cut(false)

	var d consumer.Delivery
	for errors.Is(s.Receive(&d), consumer.ErrRevoked) { // the member may have to rejoin
	}
	if string(d.Message.Body) != "m" || d.Retries != 2 {
		t.Errorf("the delivery is %+v", d)
	}
}

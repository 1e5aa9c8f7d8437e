package natstransfer_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natstransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

type fixture struct {
	t      *testing.T
	server *natstest.Server
	js     jetstream.JetStream
	o      natstransfer.Options
	ids    []string
}

// setup has n dead letters in the stream "dead", for the consumer "c" of the stream "work".
func setup(t *testing.T, nodes, n int, work jetstream.StreamConfig, filter string) *fixture {
	t.Helper()
	t.Parallel()
	f := &fixture{t: t, server: natstest.New(t, natstest.Options{Nodes: nodes})}
	f.o = natstransfer.Options{Source: "dead", Target: natstransfer.Target{Stream: "work", Consumer: "c"}}
	f.o.Conn, f.js = f.server.Connect(t)
	work.Name, work.Subjects, work.Replicas, work.Duplicates = "work", []string{"work.>"}, nodes, time.Hour
	for _, config := range []jetstream.StreamConfig{work, {Name: "dead", Retention: jetstream.WorkQueuePolicy, Replicas: nodes}} {
		_, err := f.js.CreateStream(t.Context(), config)
		f.must(err)
	}
	_, err := f.js.CreateConsumer(t.Context(), "work", jetstream.ConsumerConfig{Durable: "c", FilterSubject: filter})
	f.must(err)
	for i := range n {
		f.ids = append(f.ids, fmt.Sprint("m", i))
		f.dead(f.ids[i])
	}
	return f
}

func (f *fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) dead(id string) {
	f.t.Helper()
	_, err := f.js.PublishMsg(f.t.Context(), &nats.Msg{Subject: "dead", Header: nats.Header{
		natstopology.HeaderMessageID: {id}, natstopology.HeaderExpectedStream: {"dead"}, topology.HeaderOriginalRoutingKey: {"work.a"},
	}})
	f.must(err)
}

func (f *fixture) has(stream string, want []string) {
	f.t.Helper()
	var got []string
	o := natstransfer.Options{Conn: f.o.Conn, Source: stream}
	o.DryRun, o.Filter = true, func(m *natstransfer.Message) bool {
		got = append(got, m.ID())
		return true
	}
	r, err := natstransfer.Move(f.t.Context(), o)
	if err != nil || !slices.Equal(got, want) || r.Found != len(want) {
		f.t.Errorf("stream %s has %d messages, want %d: %v\n%.400s", stream, r.Found, len(want), err, fmt.Sprint(got))
	}
}

func TestMoveInOrder(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			f := setup(t, nodes, 300, jetstream.StreamConfig{}, "")
			kept := []string{"m0", "m150", "m298"}
			o := f.o
			o.Filter = func(m *natstransfer.Message) bool {
				if m.ID() == "m1" {
					f.dead("late")
				}
				return !slices.Contains(kept, m.ID())
			}
			if r, err := natstransfer.Move(t.Context(), o); err != nil || r.Moved != 297 || r.Skipped != 3 || r.Left != 4 {
				t.Fatal(r, err)
			}
			moved := slices.DeleteFunc(f.ids, func(id string) bool { return slices.Contains(kept, id) })
			f.has("dead", append(kept, "late")) // across gaps
			f.has("work", moved)
		})
	}
}

func TestOriginalIDIsNoDuplicate(t *testing.T) {
	f := setup(t, 1, 1, jetstream.StreamConfig{}, "")
	_, err := f.js.Publish(t.Context(), "work.a", nil, jetstream.WithMsgID("m0"))
	f.must(err)
	_, err = natstransfer.Move(t.Context(), f.o)
	f.must(err)
	f.has("work", []string{"m0", "m0"})
}

func TestResume(t *testing.T) {
	f := setup(t, 1, 200, jetstream.StreamConfig{}, "")
	for denied, want := range map[string]int{"work.a": 0, "$JS.API.STREAM.MSG.DELETE.dead": natstransfer.Window} {
		url, err := f.server.SetUser(t.Context(), "limited", fmt.Sprintf(`{publish: {deny: [%q]}}`, denied))
		f.must(err)
		o := f.o
		o.Conn, err = natsapi.Dial(t.Context(), natsapi.Config{URL: url})
		f.must(err)
		r, err := natstransfer.Move(t.Context(), o)
		if o.Conn.Close(); err == nil || !strings.Contains(err.Error(), denied) || r.Doubtful != want || r.Left != 200 {
			t.Fatal(r, err)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	o := f.o
	o.Filter = func(m *natstransfer.Message) bool {
		if m.ID() == "m99" {
			cancel()
		}
		return true
	}
	if r, err := natstransfer.Move(ctx, o); !errors.Is(err, context.Canceled) || r.Moved != 100 {
		t.Fatal(r, err)
	}
	f.o.Rate = 1000
	begun := time.Now()
	_, err := natstransfer.Move(t.Context(), f.o)
	if f.must(err); time.Since(begun) < natstransfer.Window*time.Millisecond {
		t.Error("the rate was ignored")
	}
	f.has("work", f.ids)
	f.has("dead", nil)
}

func TestConcurrentDelete(t *testing.T) {
	f := setup(t, 1, 3, jetstream.StreamConfig{}, "")
	dead, err := f.js.Stream(t.Context(), "dead")
	f.must(err)
	f.o.Filter = func(m *natstransfer.Message) bool { return dead.DeleteMsg(t.Context(), m.Sequence) == nil }
	if r, err := natstransfer.Move(t.Context(), f.o); err != nil || r.Moved != 3 {
		t.Fatal(r, err)
	}
}

func TestGuards(t *testing.T) {
	for want, test := range map[string]struct {
		work       jetstream.StreamConfig
		filter     string
		noConsumer bool
		target     *natstransfer.Target
		moved      int
	}{
		"has no consumer \"c\"":     {noConsumer: true},
		"interest retention":        {work: jetstream.StreamConfig{Retention: jetstream.InterestPolicy}, noConsumer: true, target: &natstransfer.Target{Stream: "work"}},
		"has no consumer for it":    {work: jetstream.StreamConfig{Retention: jetstream.InterestPolicy}, filter: "work.b", target: &natstransfer.Target{Stream: "work"}},
		"outside the filter":        {filter: "work.b"},
		"3 more may not fit":        {work: jetstream.StreamConfig{MaxMsgs: 2}},
		"when it is full":           {work: jetstream.StreamConfig{MaxBytes: 300}},
		"max_msgs_per_subject":      {work: jetstream.StreamConfig{MaxMsgsPerSubject: 1}},
		"changes subjects":          {work: jetstream.StreamConfig{SubjectTransform: &jetstream.SubjectTransformConfig{Source: "work.>", Destination: "x.>"}}, filter: "work.a"},
		"confirms no message":       {work: jetstream.StreamConfig{NoAck: true}},
		"maximum messages exceeded": {work: jetstream.StreamConfig{MaxMsgs: 2, Discard: jetstream.DiscardNew}, moved: 2},
	} {
		t.Run(want, func(t *testing.T) {
			f := setup(t, 1, 3, test.work, test.filter)
			if test.noConsumer {
				f.must(f.js.DeleteConsumer(t.Context(), "work", "c"))
			}
			if test.target != nil {
				f.o.Target = *test.target
			}
			// A subscriber's reply is no confirm.
			_, err := f.o.Conn.Subscribe("work.>", func(m *nats.Msg) { _ = m.Respond([]byte(`{"ok":true}`)) })
			f.must(err)
			r, err := natstransfer.Move(t.Context(), f.o)
			if said := fmt.Sprint(err, r.Failures); !strings.Contains(said, want) {
				t.Errorf("%q is not in %s", want, said)
			}
			f.has("work", f.ids[:test.moved])
			f.has("dead", f.ids[test.moved:])
		})
	}
}

package natstopology_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

func orders(change ...func(*natstopology.Spec)) natstopology.Spec {
	s := natstopology.Spec{
		Names: topology.Names{Topic: "orders"}, DeadLetterQueue: "orders-dlq", ParkedQueue: "orders-parked",
		Retry: topology.RetryPolicy{MaxRetries: 3, Delays: []time.Duration{time.Second, time.Minute}, Jitter: 0.2},
	}
	for _, c := range change {
		c(&s)
	}
	return s
}

func manifest(t testing.TB, s natstopology.Spec) topology.Manifest {
	t.Helper()
	m, err := s.Manifest()
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func TestManifestRoundTrip(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*natstopology.Spec){
		"default":  func(*natstopology.Spec) {},
		"shove":    func(s *natstopology.Spec) { s.Convention, s.ParkedQueue = topology.Shove, "" },
		"existing": func(s *natstopology.Spec) { s.ExistingStream, s.Subjects = "EVENTS", []string{"b.>", "a.*"} },
		"no DLQ":   func(s *natstopology.Spec) { s.DeadLetterQueue, s.ParkedQueue, s.AllowMessageLoss = "", "", true },
		"limits": func(s *natstopology.Spec) {
			s.MaxAge, s.MaxBytes, s.MaxAckPending, s.Replicas = time.Hour, 1<<40, -1, 3
		},
	} {
		written := manifest(t, orders(change)).Encode()
		read, err := brokers.All.Decode(written)
		if err != nil || !bytes.Equal(read.Encode(), written) {
			t.Errorf("%s: %v\n%s", name, err, written)
		}
	}
}

func TestManifestRefused(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*topology.Manifest){
		"cannot keep order":      func(m *topology.Manifest) { m.Sequence = &topology.ManifestSequence{} },
		"does not dead-letter":   func(m *topology.Manifest) { m.Final = topology.FinalBroker },
		"the field jetstream":    func(m *topology.Manifest) { m.DeadLetter.JetStream = nil },
		"a name on NATS":         func(m *topology.Manifest) { m.WorkQueue.JetStream.Consumer = "c.>" },
		`setting "ack_wait"`:     func(m *topology.Manifest) { m.WorkQueue.JetStream.ConsumerSettings[natstopology.AckWait] = "soon" },
		"do not route to its st": func(m *topology.Manifest) { m.DeadLetter.RoutingKey = "orders" },
	} {
		m := manifest(t, orders())
		change(&m)
		m.Fingerprint = m.Digest()
		if _, err := brokers.All.Decode(m.Encode()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q, got %v", want, err)
		}
	}
}

func TestSpecRefused(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*natstopology.Spec){
		"use - or _":                func(s *natstopology.Spec) { s.Topic = "orders.eu" },
		"reserves names":            func(s *natstopology.Spec) { s.Topic = "x-dlq" },
		"does not exist on NATS":    func(s *natstopology.Spec) { s.Convention = topology.AceMQ },
		"allow_message_loss":        func(s *natstopology.Spec) { s.DeadLetterQueue = "" },
		"max_age 2m is too short":   func(s *natstopology.Spec) { s.MaxAge = 2 * time.Minute },
		"would come back":           func(s *natstopology.Spec) { s.Subjects = []string{"orders-dlq"} },
		"server's own requests":     func(s *natstopology.Spec) { s.Subjects = []string{"*.a"} },
		`cannot set "ack_policy"`:   func(s *natstopology.Spec) { s.Extra = topology.JetStreamSettings{"ack_policy": "none"} },
		`invalid value "1s, soon"`:  func(s *natstopology.Spec) { s.Extra = topology.JetStreamSettings{"backoff": "1s, soon"} },
		`domain "a.b"`:              func(s *natstopology.Spec) { s.Domain = "a.b" },
		"overlaps another":          func(s *natstopology.Spec) { s.Subjects = []string{"a.*", "a.b"} },
		"does not manage existing_": func(s *natstopology.Spec) { s.ExistingStream, s.Replicas = "all", 3 },
		"needs existing_stream":     func(s *natstopology.Spec) { s.DeliverPolicy = natstopology.DeliverNew },
		"longer than 30d":           func(s *natstopology.Spec) { s.Retry.Delays = []time.Duration{natstopology.MaxDelay} },
	} {
		if err := orders(change).Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q, got %v", want, err)
		}
	}
}

func TestRoute(t *testing.T) {
	t.Parallel()
	plain := manifest(t, orders())
	wild := manifest(t, orders(func(s *natstopology.Spec) { s.Subjects = []string{"orders.*"} }))
	for _, c := range []struct {
		m       *topology.Manifest
		p       topology.Publishing
		subject string
		err     error
	}{
		{&plain, topology.Publishing{}, "orders", nil},
		{&wild, topology.Publishing{RoutingKey: "orders.eu"}, "orders.eu", nil},
		{&wild, topology.Publishing{}, "", topology.ErrUnroutable},
		{&wild, topology.Publishing{RoutingKey: "orders.*"}, "", topology.ErrUnroutable},
		{&wild, topology.Publishing{RoutingKey: "orders.e u"}, "", topology.ErrUnroutable},
		{&plain, topology.Publishing{RoutingKey: "orders-dlq"}, "", topology.ErrUnroutable},
		{&plain, topology.Publishing{Delay: time.Second}, "", topology.ErrUnsupportedDelay},
	} {
		c.p.Headers = map[string]any{}
		if to, err := natstopology.Broker.Route(c.m, c.p); !errors.Is(err, c.err) || err == nil && to.RoutingKey != c.subject {
			t.Errorf("%+v: got %+v, %v", c.p, to, err)
		}
	}
}

func FuzzOverlap(f *testing.F) {
	for _, pair := range [][2]string{{"a.*", "*.b"}, {"a.>", "a"}, {"a.>", "*.b.c"}, {"a", "b"}, {"*", "a.b"}} {
		f.Add(pair[0], pair[1])
	}
	f.Fuzz(func(t *testing.T, a, b string) {
		if natstopology.ValidateSubject(a) != nil || natstopology.ValidateSubject(b) != nil {
			return
		}
		got := natstopology.Overlap(a, b)
		if got != natstopology.Overlap(b, a) || !natstopology.Overlap(a, a) || !natstopology.Overlap(">", a) || natstopology.IsLiteral(a) && natstopology.IsLiteral(b) && got != (a == b) {
			t.Errorf("Overlap(%q, %q) = %v", a, b, got)
		}
		if natstopology.IsLiteral(a) && natstopology.Overlap(a+".>", a) {
			t.Errorf("%q matches its own prefix", a+".>")
		}
	})
}

func TestWildcardFilterGrantsNoAPI(t *testing.T) {
	m, err := natstopology.Spec{
		Names: topology.Names{Topic: "a"}, ExistingStream: "all", Subjects: []string{">"},
		DeadLetterQueue: "a-dlq",
	}.Manifest()
	if err != nil {
		t.Fatal(err)
	}
	if g, err := natstopology.Broker.Grant(m, topology.AccessPublisher); err != nil || strings.Contains(g.Policy, `">"`) ||
		len(g.Notes) == 0 {
		t.Errorf("got %+v, %v", g, err)
	}
}

func TestExtraSettingsMayRepeatComputedValues(t *testing.T) {
	t.Parallel()
	repeated := manifest(t, orders(func(s *natstopology.Spec) {
		s.Extra = topology.JetStreamSettings{"ack_policy": "explicit", "max_deliver": "-1", "mem_storage": "false"}
	}))
	if !bytes.Equal(repeated.Encode(), manifest(t, orders()).Encode()) {
		t.Errorf("the manifest changed: %s", repeated.Encode())
	}
}

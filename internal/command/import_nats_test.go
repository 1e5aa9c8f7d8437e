package command_test

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// TestImportConfigNATS is here because this package builds the provider. Package nats has the other tests on NATS.
func TestImportConfigNATS(t *testing.T) {
	b := offline(t)
	server := natstest.New(t, natstest.Options{})
	_, js := server.Connect(t)
	b.env = append(b.env, natsadmin.EnvName("url")+"="+server.URL())
	must(js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "EVENTS", Subjects: []string{"events.>"}}))(t)
	for topic, s := range map[string]natstopology.Spec{
		"orders": {DeadLetterQueue: "orders-dlq", ParkedQueue: "orders-parked"},
		"mail": {
			DeadLetterQueue: "mail-dlq", Subjects: []string{"mail.>", "sms.*"}, Consumer: "sender", AckWait: time.Minute, MaxAckPending: -1,
			StreamOptions: natstopology.StreamOptions{
				Storage: natstopology.StorageMemory, MaxAge: topology.Day, MaxMessages: 10, MaxBytes: 1 << 20, MaxMessageSize: 4096, DuplicateWindow: time.Hour,
			},
		},
		"billing":  {DeadLetterQueue: "billing-dlq", ExistingStream: "EVENTS", Subjects: []string{"events.paid"}, DeliverPolicy: natstopology.DeliverNew},
		"a${b}?%é": {DeadLetterQueue: "a${b}?%é-dlq"},
	} {
		s.Topic, s.Retry = topic, topology.RetryPolicy{MaxRetries: 1, Delays: []time.Duration{time.Second}}
		server.Provision(t, s)
	}
	must(js.CreateKeyValue(t.Context(), jetstream.KeyValueConfig{Bucket: "settings"}))(t)
	for convention, want := range map[string]string{"redeliver": "9", "shove": "8"} {
		r := b.run("import-config", "--nats", "--convention", convention).exits(0).says("4 topics in").
			says(`"EVENTS" is skipped`, "# Not read: key-value buckets").
			lacks(`"orders" is skipped`, `"orders-dlq" is skipped`)
		if out := b.planAt("{}", r.out); !strings.Contains(out, "Plan: "+want+" to import, 0 to add, 0 to change, 0 to destroy") {
			t.Errorf("the plan is not clean:\n%s\n%s", out, r.out)
		}
	}
}

func TestImportConfigNATSHandMadeConsumers(t *testing.T) {
	b := offline(t)
	server := natstest.New(t, natstest.Options{})
	_, js := server.Connect(t)
	b.env = append(b.env, natsadmin.EnvName("url")+"="+server.URL())
	for _, s := range []jetstream.StreamConfig{
		{Name: "EVENTS", Subjects: []string{"eu.>"}, MaxAge: time.Minute},
		{Name: "IDLE", ConsumerLimits: jetstream.StreamConsumerLimits{InactiveThreshold: time.Hour}},
		{Name: "JOBS", Retention: jetstream.WorkQueuePolicy},
		{Name: "old-dlq"},
	} {
		must(js.CreateStream(t.Context(), s))(t)
		must(js.CreateConsumer(t.Context(), s.Name, jetstream.ConsumerConfig{Durable: "worker", MaxDeliver: 3}))(t)
	}
	for _, c := range []jetstream.ConsumerConfig{
		{Durable: "backoff", MaxDeliver: 5, BackOff: []time.Duration{time.Second, time.Minute}},
		{Durable: "since", DeliverPolicy: jetstream.DeliverByStartTimePolicy, OptStartTime: new(time.Now())},
		{Durable: "from", DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: 7, AckWait: 500 * time.Millisecond},
		{Durable: "last", DeliverPolicy: jetstream.DeliverLastPerSubjectPolicy, FilterSubjects: []string{"*.orders.created", "eu.*.paid"}},
		{Durable: "odd", HeadersOnly: true, MemoryStorage: true, ReplayPolicy: jetstream.ReplayOriginalPolicy, InactiveThreshold: time.Hour},
		{Durable: "bounded", MaxRequestExpires: time.Second, MaxRequestMaxBytes: 1024, MaxRequestBatch: 5, Description: "theirs"},
		{Durable: "pinned", PriorityGroups: []string{"a"}, PriorityPolicy: jetstream.PriorityPolicyPinned},
		{Durable: "unacked", AckPolicy: jetstream.AckNonePolicy},
		{Name: "brief", InactiveThreshold: time.Hour},
	} {
		must(js.CreateConsumer(t.Context(), "EVENTS", c))(t)
	}
	must(js.CreatePushConsumer(t.Context(), "EVENTS", jetstream.ConsumerConfig{Durable: "push", DeliverSubject: "out"}))(t)
	r := b.run("import-config", "--nats").exits(0).
		says("11 topics in", "push consumer", "retries need explicit acks", "not durable", "refuses max_deliver").
		says(`"EVENTS" is skipped: its topics refer to it as an existing one`)
	out := b.planAt("{}", r.out)
	// Each topic gains a dead-letter queue, and no consumer changes.
	if !strings.Contains(out, "Plan: 11 to import, 11 to add, 11 to change, 0 to destroy") ||
		regexp.MustCompile(`~ (consumer|stream)_settings`).MatchString(out) || strings.Contains(r.out, "allow_message_loss") {
		t.Errorf("the plan changes a consumer:\n%s\n%s", out, r.out)
	}
}

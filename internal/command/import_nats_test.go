package command_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/nats/config"
	"github.com/redeliver/terraform-provider-redeliver/internal/nats/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	natstopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/nats"
)

// TestImportConfigNATS is here because this package builds the provider. Package nats has the other tests on NATS.
func TestImportConfigNATS(t *testing.T) {
	b := offline(t)
	server := natstest.New(t, natstest.Options{})
	_, js := server.Connect(t)
	b.env = append(b.env, config.EnvName("url")+"="+server.URL())
	must(js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "EVENTS", Subjects: []string{"events.>"}}))(t)
	must(js.CreateConsumer(t.Context(), "EVENTS", jetstream.ConsumerConfig{Durable: "archive"}))(t)
	must(js.CreateConsumer(t.Context(), "EVENTS", jetstream.ConsumerConfig{Durable: "limited", MaxDeliver: 3}))(t)
	for topic, s := range map[string]natstopology.Spec{
		"orders": {DeadLetterQueue: "orders-dlq", ParkedQueue: "orders-parked"},
		"mail": {
			DeadLetterQueue: "mail-dlq", Subjects: []string{"mail.>", "sms.*"}, Consumer: "sender", AckWait: time.Minute, MaxAckPending: -1,
			StreamOptions: natstopology.StreamOptions{
				Storage: natstopology.StorageMemory, MaxAge: topology.Day, MaxMessages: 10, MaxBytes: 1 << 20, MaxMessageSize: 4096, DuplicateWindow: time.Hour,
			},
		},
		"billing":  {DeadLetterQueue: "billing-dlq", ExistingStream: "EVENTS", Subjects: []string{"events.paid"}, DeliverPolicy: natstopology.DeliverNew},
		"a${b}?%é": {AllowMessageLoss: true},
	} {
		s.Topic, s.Retry = topic, topology.RetryPolicy{MaxRetries: 1, Delays: []time.Duration{time.Second}}
		server.Provision(t, s)
	}
	for convention, want := range map[string]string{"redeliver": "9", "shove": "8"} {
		r := b.run("import-config", "--nats", "--convention", convention).exits(0).says("5 topics in", `"EVENTS/limited" is skipped`, "max_deliver")
		if out := b.planAt("{}", r.out); !strings.Contains(out, "Plan: "+want+" to import, 0 to add, 0 to change, 0 to destroy") {
			t.Errorf("the plan is not clean:\n%s\n%s", out, r.out)
		}
	}
}

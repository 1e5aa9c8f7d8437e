package kafkatopology

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func TestQueueOf(t *testing.T) {
	t.Parallel()
	manifest := func(topic, group, deadLetters string) topology.Manifest {
		m, err := Spec{
			Identity:        Identity{Names: topology.Names{Topic: topic, ConsumerGroup: group}},
			DeadLetterQueue: deadLetters, AllowMessageLoss: deadLetters == "",
		}.Manifest()
		if err != nil {
			t.Fatal(err)
		}
		return m
	}
	billing, mails := manifest("orders", "billing", "dead"), manifest("mails", "", "mails-dlq")
	whole := billing.Standalone(topology.RoleDeadLetter, Target("foreign").ManifestQueue)
	whole.Discovery.Topics = []topology.Manifest{billing, mails, manifest("orders", "", "")}
	for _, tt := range []struct {
		m                   topology.Manifest
		stream, group, want string
	}{
		{billing, "orders", "billing", "orders-billing"},
		{billing, "orders", "", "orders-billing"},
		{billing, "orders-retry-1000", "billing-retry-1000", "orders-billing"},
		{billing, "orders-billing-replay", "billing", "orders-billing"},
		{billing, "orders", "shipping", "orders (group shipping)"},
		{billing, "mails", "", "mails"},
		{mails, "mails", "shipping", "mails (group shipping)"},
		{whole, "orders", "billing", "orders-billing"},
		{whole, "orders", "expired", "orders"},
		{whole, "orders", "", "orders"},
		{whole, "mails", "", "mails (group unknown)"}, // its replay topic reaches one group only
	} {
		if got := queueOf(tt.m, topology.Origin{Stream: tt.stream, Group: tt.group}); got != tt.want {
			t.Errorf("topic %q, group %q in the queue of %q: got %q, want %q", tt.stream, tt.group, tt.m.Topic, got, tt.want)
		}
	}
}

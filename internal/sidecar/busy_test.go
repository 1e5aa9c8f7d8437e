package sidecar

import (
	"errors"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// On SQS, a 429 is a retry that the consumer may turn into a deferral.
func TestOnlyA429IsBusy(t *testing.T) {
	t.Parallel()
	m, err := sqstopology.Spec{
		Identity:        sqstopology.Identity{Topic: "orders", Region: "us-east-1", Account: "123456789012"},
		Retry:           topology.RetryPolicy{MaxRetries: 3, Delays: []time.Duration{time.Second}},
		DeadLetterQueue: "orders-dlq", Endpoint: "http://127.0.0.1:1",
	}.Manifest()
	if err != nil {
		t.Fatal(err)
	}
	s, err := newSidecar(m, valid(t).cfg, nil)
	if err != nil {
		t.Fatal(err)
	}

	for r, want := range map[response]bool{
		{status: 429}:                    true,
		{status: 429, body: "slow down"}: true,
		{status: 429, outcome: "retry"}:  false,
		{status: 429, outcome: "reject"}: false,
		{status: 503}:                    false,
	} {
		if got := errors.Is(s.outcome(r).Err(), consumer.ErrBusy); got != want {
			t.Errorf("%+v is busy: %t, want %t", r, got, want)
		}
	}
}

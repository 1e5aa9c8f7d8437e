package nats_test

import (
	"testing"

	"github.com/nats-io/nats.go/jetstream"
)

func TestOverviewOfAnOperator(t *testing.T) {
	f := setup(t)
	if got := f.Overview("orders.json"); !got.Topics[0].IsOK() || len(got.Notes) != 1 {
		t.Errorf("a sound topic that the user may not audit: %+v", got)
	}

	config := jetstream.ConsumerConfig{Durable: "orders-consumer", MaxDeliver: 3}
	_, err := f.js.UpdateConsumer(t.Context(), "orders", config)
	f.Must(err)
	if got := f.Overview("orders.json"); len(got.Topics[0].Verdict.Errors) == 0 {
		t.Errorf("with drift: %+v", got)
	}

	f.discovering(f.m)
	if got := f.Overview("--nats"); len(got.Topics[0].Verdict.Errors) != 1 {
		t.Errorf("without the manifest: %+v", got)
	}
}

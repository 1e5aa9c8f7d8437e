package nats_test

import (
	"context"
	"strconv"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// A leader counts a delivery, replicates that, and only then sends the message.
func TestShutdownOnAClusterStrandsNoMessage(t *testing.T) {
	t.Parallel()
	spec := orders()
	spec.Replicas = 3
	o := newTopicOn(t, natstest.New(t, natstest.Options{Nodes: 3}), spec)
	const restarts, callsEach = 10, 50
	for i := range restarts * (callsEach + 80) {
		o.publish(strconv.Itoa(i), nil, nil)
	}
	var acked uint64
	for range restarts {
		calls := make(chan struct{})
		c := o.consume(redeliver.Config{}, func(context.Context, *redeliver.Message) redeliver.Outcome {
			<-calls
			return redeliver.Ack()
		})
		for range callsEach {
			calls <- struct{}{}
		}
		closed := make(chan error)
		go func() { closed <- c.Close() }()
		close(calls)
		testkit.Must(t, <-closed)
		acked += c.Stats().Acked
		if o.left() < callsEach {
			break
		}
	}
	if n := o.durable().Delivered.Consumer; n != acked {
		t.Errorf("%d deliveries for %d acked messages", n, acked)
	}
}

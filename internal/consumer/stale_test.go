package consumer

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// A busy or distant broker takes a while to redeliver, also if its queue no longer delays.
func TestRetryIsNotEarlyHoweverLongARedeliveryTakes(t *testing.T) {
	t.Parallel()
	const delay = time.Second
	spec := func(s *rmqtopology.Spec) {
		s.Retry = topology.RetryPolicy{Strategy: topology.BrokerDelayed, MaxRetries: 5, DelayMin: delay, DelayMax: delay}
	}

	tests := []struct {
		name         string
		requeueTakes time.Duration
		wantWait     time.Duration
		wantHealth   redeliver.HealthStatus
	}{
		{"a small part of the delay", delay / 10, delay, redeliver.HealthDegraded},
		{"half of the delay", delay / 2, delay, redeliver.HealthOK},
		{"nearly the delay", delay - time.Millisecond, delay, redeliver.HealthOK},
		{"the delay", delay, delay, redeliver.HealthOK},
		{"more than the delay", 2 * delay, 2 * delay, redeliver.HealthOK},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				calls := failsThrice(0)
				broker := backlog(1)
				broker.requeueTakes = tt.requeueTakes

				consumer := run(t, setup{broker: broker, handler: calls.handle, spec: spec})
				pass(time.Minute)
				health := consumer.Health()
				consumer.mustStop(t)

				if len(calls.at) != 4 || calls.at[1] != tt.wantWait {
					t.Fatalf("the handler was called after %v, want four calls and the second after %v", calls.at, tt.wantWait)
				}
				for i := 1; i < len(calls.at); i++ {
					if waited := calls.at[i] - calls.at[i-1]; waited < delay {
						t.Errorf("retry %d waited only %v, want %v", i, waited, delay)
					}
				}
				if want := []int{0, 1, 2, 3}; !slices.Equal(calls.counts, want) {
					t.Errorf("the retry counts are %v, want %v", calls.counts, want)
				}
				if health.Status != tt.wantHealth {
					t.Errorf("health is %+v, want %v", health, tt.wantHealth)
				}
			})
		})
	}
}

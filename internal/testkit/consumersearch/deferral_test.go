package consumersearch

import (
	"fmt"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

// The judge lets any deferral on SQS spend a retry, so this test also counts the dead letters.
func TestShortDeferralsOnSQS(t *testing.T) {
	t.Parallel()
	for _, sequenced := range []bool{false, true} {
		t.Run(fmt.Sprint("sequenced=", sequenced), func(t *testing.T) {
			t.Parallel()
			s := simulation{Scenario: Scenario{
				Topic:     redelivertest.Topic{Broker: "sqs", MaxRetries: 10, Delays: Simulated().Tiers, Sequenced: sequenced},
				Instances: 2,
				Bursts: []Burst{
					{N: 100, Kind: Defers, HandlerTime: ms, Times: 12, Delay: 5 * time.Second},
					{At: time.Second, N: 20, Kind: Healthy, HandlerTime: ms},
				},
				Faults: []Fault{{At: 20 * time.Second, Kind: Deploy}},
			}}

			r := simulate(t, s)
			if len(r.violations)+len(r.deadLetterIDs) > 0 {
				t.Errorf("%d dead letters\n%s", len(r.deadLetterIDs), Describe(s.Scenario, r.violations))
			}
		})
	}
}

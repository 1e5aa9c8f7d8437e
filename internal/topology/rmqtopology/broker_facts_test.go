package rmqtopology

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func TestConsumerTimeoutOfAPolicy(t *testing.T) {
	t.Parallel()
	spec := Spec{Retry: topology.RetryPolicy{MaxRetries: 3, Delays: []time.Duration{5 * time.Minute}}}
	policy := Policy{Name: "p", Pattern: "q", Definition: topology.Arguments{"consumer-timeout": int64(60_000)}}
	check := func(kind topology.QueueType, version string) error {
		return spec.CheckConsumerTimeout(Queue{Name: "q", Type: kind}.Effects([]Policy{policy.On(version)}, ""))
	}

	for _, err := range []error{check(Quorum, "4.3.6"), check(Classic, "4.0.5")} {
		if text := fmt.Sprint(err); !strings.Contains(text, "in that policy") || strings.Contains(text, "extra_arguments") {
			t.Errorf("got %v, want the advice to change the policy", err)
		}
	}
	if err := check(Classic, "4.3.6"); err != nil {
		t.Errorf("a classic queue ignores the timeout on 4.3, but: %v", err)
	}
}

func TestAMemoryLimitVoidsAPolicyOnClassicQueues(t *testing.T) {
	t.Parallel()
	policy := Policy{Name: "p", Pattern: "q", Definition: topology.Arguments{"max-in-memory-length": int64(5)}}

	for version, applies := range map[string]bool{"3.10.8": true, "3.12.13": false, "3.13.7": false, "4.3.6": false} {
		got := Queue{Name: "q", Type: Classic}.Policies([]Policy{policy.On(version)}, "")
		if len(got) > 0 != applies {
			t.Errorf("on %s the policy applies: %t, want %t", version, !applies, applies)
		}
	}
}

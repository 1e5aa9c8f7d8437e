package kafka_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/conformance"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// removeHold deletes a hold topic. If the ACLs go with it, Kafka no longer says that the topic is missing.
func (o *topic) removeHold(hold *topology.KafkaQueue, withACLs bool) {
	o.t.Helper()
	if withACLs {
		acls := kadm.NewACLs().Topics(hold.Topic).ResourcePatternType(kadm.ACLPatternLiteral).
			Allow().AllowHosts().Operations(kadm.OpAny)
		if hold.Group != o.group {
			acls.Groups(hold.Group)
		}
		_, err := o.admin.DeleteACLs(o.t.Context(), acls)
		testkit.Must(o.t, err)
	}
	conforming{o}.Remove(hold.Topic)
}

func TestPreviousManifestWithoutItsHoldTopic(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		restarts, withACLs bool
		convention         topology.Convention
	}{
		"running":                    {},
		"running, without ACLs":      {withACLs: true},
		"running, with two groups":   {withACLs: true, convention: topology.Spring},
		"restarted":                  {restarts: true},
		"restarted, without ACLs":    {restarts: true, withACLs: true},
		"restarted, with two groups": {restarts: true, withACLs: true, convention: topology.Spring},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := newTopic(t, republish, func(s *kafkatopology.Spec) { s.Convention = test.convention })
			hold := o.doc.HoldQueues[0].Kafka
			failures := make(chan error, 1)
			settings := redeliver.Config{OnEvent: func(e redeliver.Event) {
				if e.Kind == redeliver.EventHoldQueueMissing || e.Kind == redeliver.EventSetAsideFailed {
					select {
					case failures <- e.Err:
					default:
					}
				}
			}}
			var seen calls
			handler := seen.acking(first("fails", redeliver.Retry(errBoom)))
			c := o.consume(settings, handler)
			o.produce(0, "fails before")
			seen.are(t, "fails before@0", "fails before@1")
			o.untilEmpty()

			o.removeHold(hold, test.withACLs)
			if test.restarts {
				testkit.Must(t, c.Close())
				c = o.consume(settings, handler)
			}
			o.produce(0, "fails after", "healthy")
			testkit.WaitFor(t, func() (bool, string) { return slices.Contains(seen.all(), "healthy@0"), fmt.Sprint(c.Health()) })
			testkit.WaitFor(t, func() (bool, string) { return len(failures) > 0, "no copy has failed" })
			if err := <-failures; !errors.Is(err, consumer.ErrNoQueue) {
				t.Fatalf("the copy failed with %v", err)
			}
			conformance.WaitForHealth(t, c, redeliver.HealthDegraded, "current manifest")
			testkit.WaitFor(t, func() (bool, string) {
				return slices.Contains(seen.all(), "fails after@1"), fmt.Sprint(seen.all())
			})
		})
	}
}

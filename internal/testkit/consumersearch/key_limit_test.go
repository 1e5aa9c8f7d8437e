package consumersearch

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

func TestSimulationWithAKeyLimit(t *testing.T) {
	t.Parallel()
	forSeeds(t, testtier.Size(20, 300), func(t *testing.T, s simulation) {
		s.Topic.Sequenced = false
		s.WorkersPerKey = 1 + s.seed%3
		check(t, s)
	})
}

// onEachModel runs a test on a topic with default settings, for each way in which brokers count a requeue.
func onEachModel(t *testing.T, test func(*testing.T, *model)) {
	t.Helper()
	classic := redelivertest.Topic{Broker: "rabbitmq", Convention: "shove", QueueType: "classic"}
	for name, s := range map[string]Scenario{
		"quorum 3.10": {Version: "3.10", Topic: redelivertest.Topic{Broker: "rabbitmq"}},
		"quorum 4.3":  {Version: "4.3", Topic: redelivertest.Topic{Broker: "rabbitmq"}},
		"classic":     {Version: "4.3", Topic: classic},
		"sqs":         {Topic: redelivertest.Topic{Broker: "sqs"}},
		"nats":        {Topic: redelivertest.Topic{Broker: "nats"}},
		"redis":       {Topic: redelivertest.Topic{Broker: "redis"}},
		"kafka":       {Topic: redelivertest.Topic{Broker: "kafka"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				test(t, newModel(t, simulation{Scenario: s, isConcurrent: true}))
				time.Sleep(time.Hour) // the broker's timers end
			})
		})
	}
}

func TestKeyLimitThroughADeploy(t *testing.T) {
	t.Parallel()
	onEachModel(t, func(t *testing.T, m *model) { checkKeyDeploy(t, m) })
}

func TestKeyLimitSharesABacklogWithNewInstances(t *testing.T) {
	t.Parallel()
	onEachModel(t, func(t *testing.T, m *model) {
		if m.counts.Shutdowns > 0 || m.counts.Partitions {
			return // a requeue would cost a retry, or reach no other instance
		}

		f := &keyFleet{t: t, broker: m, isAcked: map[string]bool{}}
		ctx, cancel := context.WithCancel(t.Context())
		defer f.runs.Wait()
		defer cancel()

		f.start(ctx)
		f.publish("busy", 1000)
		time.Sleep(5 * time.Second)
		f.start(ctx)
		f.start(ctx)
		time.Sleep(time.Minute)

		// An instance can make 60 calls in a minute.
		f.mu.Lock()
		defer f.mu.Unlock()
		if slices.Min(f.calls) < 54 {
			t.Error("the instances have had these calls: ", fmt.Sprint(f.calls))
		}
	})
}

package commandsearch

import (
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/conformance"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

func TestARetryThatAnOperatorDeadLettersNamesItsGroupOnRedis(t *testing.T) {
	t.Parallel()
	o := newOutage(t, "redis", "team-")
	w, _ := o.renamer.(*redisWorld)

	spec := w.spec("team-billing", "billing")
	spec.Retry = topology.RetryPolicy{MaxRetries: 1, Delays: []time.Duration{time.Hour}}
	billing := w.server.Provision(t, spec)

	failing := startRenamed(t, w, billing)
	failing.isDown.Store(true)
	awaitNextSecond()
	w.publishEvent()
	conformance.WaitForStats(t, failing, func(got redeliver.Stats) bool { return got.Retried == 1 })
	testkit.Must(t, failing.Close())

	o.run.expectLine("retries dead-letter --yes "+o.save(billing), 0, "1 dead-lettered")
	o.trim()
	o.replay(billing)

	o.expectHandled(billing)
	o.expectSkipped(o.mailing)
}

// renameByHand renames a group as another client or an earlier provider does.
func (w *redisWorld) renameByHand(from, to string) topology.Manifest {
	w.unsubscribe(from)
	return w.bind(to, to)
}

// deleteIdleConsumers is a clean-up that other clients run.
func (w *redisWorld) deleteIdleConsumers() {
	ctx := w.t.Context()
	for _, group := range w.client.XInfoGroups(ctx, events).Val() {
		for _, consumer := range w.client.XInfoConsumers(ctx, events, group.Name).Val() {
			testkit.Must(w.t, w.client.XGroupDelConsumer(ctx, events, group.Name, consumer.Name).Err())
		}
	}
}

func TestARedisGroupWithoutTheProvidersRecord(t *testing.T) {
	t.Parallel()
	scenes := map[string]func(o *outage, w *redisWorld){
		"its name is reused by hand": func(o *outage, w *redisWorld) {
			o.fail(o.billing)
			invoices := w.renameByHand("billing", "invoices")
			o.replay(w.renameByHand("mailing", "billing"))

			o.expectHandled(invoices)
			o.expectSkipped(o.search)
		},
		"it swaps its name by hand after the replay": func(o *outage, w *redisWorld) {
			o.fail(o.billing)
			o.replay(o.billing)
			w.renameByHand("mailing", "spare")
			w.renameByHand("billing", "mailing")
			w.renameByHand("spare", "billing")

			o.expectHandled(w.bind("mailing", "payments"))
		},
		"a clean-up hides that its name was reused": func(o *outage, w *redisWorld) {
			o.fail(o.billing)
			invoices := o.rename("billing", "invoices", "invoices")
			billing := o.rename("mailing", "billing", "billing")
			w.deleteIdleConsumers()
			o.replay(billing)

			o.expectHandled(invoices)
		},
		"it skips once its service has run": func(o *outage, w *redisWorld) {
			w.deleteIdleConsumers()
			testkit.Must(o, startRenamed(o.T, w, o.mailing).Close())
			o.fail(o.billing)
			o.replay(o.billing)

			o.expectHandled(o.billing)
			o.expectSkipped(o.mailing)
		},
		"it has the owner's default name": func(o *outage, w *redisWorld) {
			owner := w.bind("redeliver", events)
			o.fail(o.billing)
			o.replay(o.billing)
			o.expectSkipped(owner)

			for _, consumer := range w.client.XInfoConsumers(o.Context(), events, "redeliver").Val() {
				if strings.HasPrefix(consumer.Name, redistopology.NamedAtPrefix) {
					o.Errorf("a default group has consumer %s", consumer.Name)
				}
			}
		},
	}

	for name, scene := range scenes {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := newOutage(t, "redis", "")
			w, _ := o.renamer.(*redisWorld)
			scene(o, w)
		})
	}
}

func TestAConsumerRecordsItsGroupsAgeOnce(t *testing.T) {
	t.Parallel()
	redistest.ForEachBuild(t, func(t *testing.T, opts redistest.Options) {
		server := redistest.New(t, opts)
		m := server.Provision(t, redistopology.Spec{
			Identity: redistopology.Identity{Names: topology.Names{Topic: "billing"}},
			Group:    "team", DeadLetterQueue: "{billing}-dlq",
		})
		w := &redisWorld{t: t, url: server.URLForRole(t, m, topology.AccessConsumer)}

		runConsumer := func() time.Time {
			testkit.Must(t, startRenamed(t, w, m).Close())
			namedAt, err := server.Connect(t).NamedAt(t.Context(), "billing", "team")
			testkit.Must(t, err)
			return namedAt["team"]
		}

		before := time.Now()
		first := runConsumer()
		if first.Before(before) || first.After(time.Now().Add(time.Millisecond)) {
			t.Errorf("a consumer that started at %v has recorded %v", before, first)
		}
		if second := runConsumer(); !second.Equal(first) {
			t.Errorf("a restart has changed the record from %v to %v", first, second)
		}
	})
}

package commandsearch

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	natsgo "github.com/nats-io/nats.go"
	goredis "github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/conformance"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

func (w *natsWorld) trim() {
	testkit.Must(w.t, w.stream(events).Purge(w.t.Context()))
}

func (w *redisWorld) trim() {
	testkit.Must(w.t, w.client.XTrimMaxLen(w.t.Context(), events, 0).Err())
}

func (w *natsWorld) putDeadLetter(headers map[string]string) {
	dead := natsgo.NewMsg(w.queue(deadLetters))
	dead.Header.Set(topology.HeaderOriginalRoutingKey, events)
	for name, value := range headers {
		dead.Header.Set(name, value)
	}

	_, err := w.js.PublishMsg(w.t.Context(), dead)
	testkit.Must(w.t, err)
}

func (w *redisWorld) putDeadLetter(headers map[string]string) {
	dead := &goredis.XAddArgs{Stream: w.queue(deadLetters), Values: headers}
	testkit.Must(w.t, w.client.XAdd(w.t.Context(), dead).Err())
}

// outage has the topics billing, mailing and search on one stream. Billing is the service that fails.
type outage struct {
	renamer
	*testing.T
	run                      *run
	billing, mailing, search topology.Manifest
}

// newOutage names each group after its topic, or else with a prefix.
func newOutage(t *testing.T, broker, groupPrefix string) *outage {
	t.Helper()
	r := newRun(t, broker, scenario{Command: "replay"})
	w, _ := r.world.(renamer)

	return &outage{
		renamer: w, T: t, run: r,
		billing: w.create(groupPrefix+"billing", "billing"),
		mailing: w.create(groupPrefix+"mailing", "mailing"),
		search:  w.create(groupPrefix+"search", "search"),
	}
}

// fail dead-letters one message in a topic. The stream then forgets it, so only a replay can deliver it again.
func (o *outage) fail(m topology.Manifest) {
	o.Helper()
	failing := startRenamed(o.T, o, m)
	failing.isDown.Store(true)

	awaitNextSecond()
	o.publishEvent()
	failing.await(0, 1, 0)

	testkit.Must(o, failing.Close())
	o.trim()
}

// save writes a manifest for the command, and returns the file's name.
func (o *outage) save(m topology.Manifest) string {
	o.Helper()
	const name = "topic.json"

	testkit.Must(o, os.WriteFile(filepath.Join(o.run.dir, name), m.Encode(), 0o600))
	return name
}

func (o *outage) replay(m topology.Manifest) string {
	o.Helper()
	return o.run.expectLine("dlq replay "+o.save(m), 0, "1 replayed")
}

// handles starts a topic's service, and reports whether its handler gets the replayed message.
func (o *outage) handles(m topology.Manifest) bool {
	o.Helper()
	s := startRenamed(o.T, o, m)

	conformance.WaitForStats(o.T, s, func(got redeliver.Stats) bool { return got.Acked+got.Skipped == 1 })
	return s.Stats().Acked == 1
}

func (o *outage) expectHandled(m topology.Manifest) {
	o.Helper()
	if !o.handles(m) {
		o.Errorf("%s skips the replay", m.Topic)
	}
}

func (o *outage) expectSkipped(m topology.Manifest) {
	o.Helper()
	if o.handles(m) {
		o.Errorf("%s handles the replay", m.Topic)
	}
}

func runOutages(t *testing.T, name, groupPrefix string, scene func(o *outage)) {
	t.Helper()
	for _, broker := range []string{"nats", "redis"} {
		t.Run(broker+"/"+name, func(t *testing.T) {
			t.Parallel()
			scene(newOutage(t, broker, groupPrefix))
		})
	}
}

const doubtNote = "may not be the group that failed"

func TestAFailedServiceWhoseNameIsReusedGetsItsReplay(t *testing.T) {
	t.Parallel()

	runOutages(t, "by a renamed topic", "", func(o *outage) {
		o.fail(o.billing)
		invoices := o.rename("billing", "invoices", "invoices")
		output := o.replay(o.rename("mailing", "billing", "billing"))

		o.expectHandled(invoices)
		o.expectSkipped(o.search)
		if !strings.Contains(output, doubtNote) {
			o.Errorf("the replay does not say that more groups handle the message:\n%s", output)
		}
	})

	runOutages(t, "by a new topic", "", func(o *outage) {
		o.fail(o.billing)
		invoices := o.rename("billing", "invoices", "invoices")
		o.replay(o.create("billing", "billing"))

		o.expectHandled(invoices)
		o.expectSkipped(o.search)
	})

	runOutages(t, "after it was destroyed and created", "", func(o *outage) {
		o.fail(o.billing)
		o.unsubscribe("billing")
		invoices := o.create("invoices", "invoices")
		o.replay(o.create("billing", "billing"))

		o.expectHandled(invoices)
		o.expectSkipped(o.search)
	})

	// The broker sees no change here, so the failure can also come from a service that still has its old manifest.
	runOutages(t, "while both groups keep their names", "team-", func(o *outage) {
		o.fail(o.billing)
		o.replay(o.bind("team-mailing", "billing"))

		o.expectHandled(o.bind("team-billing", "invoices"))
		o.expectSkipped(o.search)
	})

	runOutages(t, "before its dead letter is moved", "", func(o *outage) {
		invoices := o.rename("billing", "invoices", "invoices")
		billing := o.rename("mailing", "billing", "billing")
		o.putDeadLetter(map[string]string{
			topology.HeaderFailedIn: "billing",
			topology.HeaderFailedAt: time.Now().Add(-time.Hour).UTC().Format(time.RFC3339),
		})
		o.replay(billing)

		o.expectHandled(invoices)
	})

	runOutages(t, "after it came from another stream", "", func(o *outage) {
		o.putDeadLetter(map[string]string{
			topology.HeaderFailedIn:    "billing",
			topology.HeaderFailedGroup: "archive/" + o.billing.WorkQueue.Reader(),
		})
		time.Sleep(time.Millisecond) // the resolution of a dead letter's time on Redis
		invoices := o.create("invoices", "invoices")
		o.replay(o.billing)

		o.expectHandled(invoices)
		o.expectSkipped(o.search)
	})

	runOutages(t, "if its dead letter names no group", "team-", func(o *outage) {
		o.putDeadLetter(map[string]string{topology.HeaderFailedIn: "billing"})
		o.replay(o.bind("team-mailing", "billing"))

		o.expectHandled(o.bind("team-billing", "invoices"))
	})
}

func TestAHealthyServiceSkipsAReplayAfterAnOrdinaryEdit(t *testing.T) {
	t.Parallel()

	runOutages(t, "custom group names", "team-", func(o *outage) {
		o.fail(o.billing)
		output := o.replay(o.billing)

		o.expectHandled(o.billing)
		o.expectSkipped(o.mailing)
		if strings.Contains(output, doubtNote) {
			o.Errorf("the replay doubts a group that has not changed:\n%s", output)
		}
	})

	runOutages(t, "the failed group is renamed", "", func(o *outage) {
		o.fail(o.billing)
		billing := o.rename("billing", "team-billing", "billing")
		output := o.replay(billing)

		o.expectHandled(billing)
		o.expectSkipped(o.mailing)
		if strings.Contains(output, doubtNote) {
			o.Errorf("the replay has a doubt, but every other group skips the message:\n%s", output)
		}
	})

	runOutages(t, "healthy groups are renamed and added", "", func(o *outage) {
		o.fail(o.billing)
		letters := o.rename("mailing", "letters", "letters")
		audit := o.create("audit", "audit")
		o.replay(o.billing)

		o.expectSkipped(letters)
		o.expectSkipped(audit)
	})

	runOutages(t, "a name was reused before the failure", "", func(o *outage) {
		invoices := o.rename("billing", "invoices", "invoices")
		billing := o.rename("mailing", "billing", "billing")
		o.fail(billing)
		o.replay(billing)

		o.expectHandled(billing)
		o.expectSkipped(invoices)
	})

	runOutages(t, "the dead letter is from an earlier release", "", func(o *outage) {
		o.putDeadLetter(map[string]string{topology.HeaderFailedIn: "billing"})
		o.replay(o.billing)

		o.expectHandled(o.billing)
		o.expectSkipped(o.mailing)
	})
}

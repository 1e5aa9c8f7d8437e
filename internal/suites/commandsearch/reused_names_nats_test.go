package commandsearch

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

func TestADeadLetterOfAnEarlierReleaseNamesItsConsumerOnNATS(t *testing.T) {
	t.Parallel()
	o := newOutage(t, "nats", "team-")
	o.putDeadLetter(map[string]string{
		topology.HeaderFailedIn:      "billing",
		natstopology.HeaderMessageID: fmt.Sprintf("events.team-billing-consumer.1.%d", time.Now().UnixNano()),
	})

	o.replay(o.bind("team-mailing", "billing"))

	o.expectHandled(o.bind("team-billing", "invoices"))
	o.expectSkipped(o.search)
}

// filter creates a topic that reads one subject of the stream.
func (w *natsWorld) filter(topic, subject string) topology.Manifest {
	return w.server.Provision(w.t, natstopology.Spec{
		Names: topology.Names{Topic: topic}, ExistingStream: events, Subjects: []string{subject},
		DeadLetterQueue: w.queue(deadLetters),
	})
}

// failOnOneSubject gives the stream a second subject, and lets billing fail on the first.
func failOnOneSubject(t *testing.T) (*outage, *natsWorld) {
	t.Helper()
	o := newOutage(t, "nats", "")
	w, _ := o.renamer.(*natsWorld)

	_, err := w.js.UpdateStream(t.Context(), jetstream.StreamConfig{Name: events, Subjects: []string{events, "letters"}})
	testkit.Must(t, err)
	o.fail(o.billing)
	return o, w
}

func TestAReplayKeepsItsSubjectForTheConsumerThatFailed(t *testing.T) {
	t.Parallel()
	o, w := failOnOneSubject(t)

	invoices := o.rename("billing", "invoices", "invoices")
	billing := w.filter("billing", "letters")
	for _, arguments := range []string{
		"--all-topics --nats", "--all-topics --nats --all-groups", strings.Join(o.run.byName(), " "), o.save(billing),
	} {
		o.run.expectLine("dlq replay --yes "+arguments, 1, `may have failed in consumer "invoices-consumer"`)
	}

	o.run.expectLine("dlq replay --other-topics "+o.save(invoices), 0, "1 replayed")
	o.expectHandled(invoices)
}

func TestAReplayWithoutManifestsFollowsAnEditedFilter(t *testing.T) {
	t.Parallel()
	o, w := failOnOneSubject(t)

	billing := w.filter("billing", "letters")
	o.run.expectLine("dlq replay --all-topics --nats --yes", 0, "1 replayed")

	o.expectHandled(billing)
	o.expectSkipped(o.mailing)
}

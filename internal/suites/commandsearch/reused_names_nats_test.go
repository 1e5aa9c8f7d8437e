package commandsearch

import (
	"fmt"
	"strings"
	"testing"
	"time"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natstransfer"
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

// failOnAWorkQueue lets billing fail on a work-queue stream, whose other subject belongs to mailing.
func failOnAWorkQueue(t *testing.T) (*outage, *natsWorld) {
	t.Helper()
	r := newRun(t, "nats", scenario{Command: "replay"})
	w, _ := r.world.(*natsWorld)

	_, err := w.js.CreateStream(t.Context(), jetstream.StreamConfig{
		Name: events, Subjects: []string{events, "letters"}, Retention: jetstream.WorkQueuePolicy,
	})
	testkit.Must(t, err)

	o := &outage{renamer: w, T: t, run: r, billing: w.filter("billing", events), mailing: w.filter("mailing", "letters")}
	o.fail(o.billing)
	return o, w
}

func TestAReplayKeepsItsSubjectOnAWorkQueue(t *testing.T) {
	t.Parallel()
	o, w := failOnAWorkQueue(t)

	w.unsubscribe("billing")
	w.unsubscribe("mailing")
	invoices := w.filter("invoices", events)
	w.filter("billing", "letters")
	o.run.expectLine("dlq replay --all-topics --nats --yes", 1, `may have failed in consumer "invoices-consumer"`)

	o.run.expectLine("dlq inspect --other-topics "+o.save(invoices), 0, "the database is down")
	o.run.expectLine("dlq replay --other-topics "+o.save(invoices), 0, "1 replayed")
	o.expectHandled(invoices)
}

func TestAReplayToAWorkQueueHasNoMarkOrNote(t *testing.T) {
	t.Parallel()
	o, w := failOnAWorkQueue(t)

	if output := o.replay(o.billing); strings.Contains(output, "other consumers") {
		t.Errorf("the replay warns of consumers that cannot receive the message:\n%s", output)
	}

	replayed, err := w.stream(events).GetLastMsgForSubject(t.Context(), events)
	testkit.Must(t, err)
	if mark := replayed.Header.Get(topology.HeaderReplayMark); mark != "" {
		t.Errorf("the replay has the mark %s", mark)
	}
	o.expectHandled(o.billing)
}

func TestAReplayKeepsItsSubjectIfTheConsumersAreUnknown(t *testing.T) {
	t.Parallel()
	_, w := failOnOneSubject(t)
	w.filter("billing", "letters")

	url, err := w.server.SetUser(t.Context(), "limited", `{publish: {deny: ["$JS.API.CONSUMER.LIST.*"]}}`)
	testkit.Must(t, err)
	conn, err := natsapi.Dial(t.Context(), natsapi.Config{URL: url})
	testkit.Must(t, err)
	defer conn.Close()

	target := natstransfer.Target{Stream: events, Consumer: "billing-consumer", Topic: "billing", Redirect: true}
	route, err := natstransfer.OpenRoute(t.Context(), conn, target, natstransfer.Load{})
	testkit.Must(t, err)

	for _, c := range []struct {
		failedIn, subject string
		isRefused         bool
	}{
		{"billing", events, true},
		{"billing", "letters", false},
		{"search", events, false},
	} {
		header := natsgo.Header{topology.HeaderFailedIn: {c.failedIn}, topology.HeaderOriginalRoutingKey: {c.subject}}
		if _, err := route.SubjectOf(&natstransfer.Message{Header: header}); (err != nil) != c.isRefused {
			t.Errorf("%+v: the error is %v", c, err)
		}
	}
}

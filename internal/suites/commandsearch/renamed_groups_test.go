package commandsearch

import (
	"errors"
	"fmt"
	"testing"
	"time"

	natsgo "github.com/nats-io/nats.go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natstransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redistransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// renamer is a world in which groups change their names, also in the middle of a replay.
type renamer interface {
	fanOut
	// bind returns the manifest of a topic that reads an existing group.
	bind(group, topic string) topology.Manifest
	// create adds a group as the provider does, and returns the manifest of a topic that reads it.
	create(group, topic string) topology.Manifest
	// rename gives a group another name, and returns the manifest of a topic that reads it.
	rename(from, to, topic string) topology.Manifest
	// beginReplay lists the groups for a replay to billing. The function that it returns sends the one message.
	beginReplay() func()
	// trim deletes the stream's messages.
	trim()
	putDeadLetter(headers map[string]string)
}

func (w *natsWorld) bind(group, topic string) topology.Manifest {
	return w.server.Provision(w.t, natstopology.Spec{
		Names: topology.Names{Topic: topic}, ExistingStream: events, Consumer: natstopology.ConsumerName(group),
		DeadLetterQueue: w.queue(deadLetters),
	})
}

func (w *natsWorld) create(group, topic string) topology.Manifest {
	w.createEvents()
	return w.bind(group, topic)
}

func (w *natsWorld) rename(from, to, topic string) topology.Manifest {
	w.unsubscribe(from)
	return w.bind(to, topic)
}

func (w *natsWorld) beginReplay() func() {
	failedAt := time.Now()
	conn, _ := w.server.Connect(w.t)
	target := natstransfer.Target{
		Stream: events, Subject: events, Consumer: "billing-consumer", Replay: true, Topic: "billing",
	}
	route, err := natstransfer.OpenRoute(w.t.Context(), conn, target, natstransfer.Load{})
	testkit.Must(w.t, err)

	return func() {
		dead := &natstransfer.Message{Time: failedAt, Header: natsgo.Header{topology.HeaderFailedIn: {"billing"}}}
		out, err := route.Copy(dead, "replayed")
		testkit.Must(w.t, err)
		testkit.Must(w.t, errors.Join(route.Publish([]*natsgo.Msg{out})...))
	}
}

func (w *redisWorld) spec(group, topic string) redistopology.Spec {
	return redistopology.Spec{
		Identity: redistopology.Identity{Names: topology.Names{Topic: topic}, ExistingStream: events},
		Group:    group, DeadLetterQueue: w.queue(deadLetters),
	}
}

func (w *redisWorld) bind(group, topic string) topology.Manifest {
	return w.server.Provision(w.t, w.spec(group, topic))
}

func (w *redisWorld) create(group, topic string) topology.Manifest {
	w.createEvents()

	change := redisadmin.Change{To: new(w.spec(group, topic).Queue()), Start: redisadmin.StartAtFirst}
	testkit.Must(w.t, redisadmin.Write(w.t.Context(), w.server.Connect(w.t), change))
	return w.bind(group, topic)
}

func (w *redisWorld) rename(from, to, topic string) topology.Manifest {
	before, after := w.spec(from, topic).Queue(), w.spec(to, topic).Queue()

	change := redisadmin.Change{From: &before, To: &after, Origin: &before}
	testkit.Must(w.t, redisadmin.Write(w.t.Context(), w.server.Connect(w.t), change))
	return w.bind(to, topic)
}

func (w *redisWorld) beginReplay() func() {
	id := fmt.Sprintf("%d-0", time.Now().UnixMilli())
	target := redistransfer.Target{Stream: events, Group: "billing", Replay: true, MarkFor: "billing"}
	route, err := redistransfer.OpenRoute(w.t.Context(), w.server.Connect(w.t), target)
	testkit.Must(w.t, err)

	return func() {
		dead := &redistransfer.Entry{ID: id, Fields: []string{"payload", "{}", topology.HeaderFailedIn, "billing"}}
		testkit.Must(w.t, errors.Join(route.Add(w.t.Context(), []*redistransfer.Entry{dead})...))
	}
}

func newRenamer(t *testing.T, broker string) renamer {
	t.Helper()
	w, _ := newRun(t, broker, scenario{Command: "replay"}).world.(renamer)
	w.create("billing", "billing")
	w.create("mailing", "mailing")
	return w
}

func startRenamed(t *testing.T, w renamer, m topology.Manifest) *service {
	t.Helper()
	parsed, err := redeliver.ParseManifest(m.Encode())
	testkit.Must(t, err)
	return startService(t, w, parsed)
}

// swapNames swaps the names of the two groups, and renames the topic billing. It returns that topic's manifest.
func swapNames(w renamer) topology.Manifest {
	w.rename("mailing", "spare", "mailing")
	payments := w.rename("billing", "mailing", "payments")
	w.rename("spare", "billing", "mailing")
	return payments
}

func TestAFailedGroupThatSwapsItsNameGetsItsReplay(t *testing.T) {
	t.Parallel()
	for _, broker := range []string{"nats", "redis"} {
		t.Run(broker+"/after the replay", func(t *testing.T) {
			t.Parallel()
			w := newRenamer(t, broker)

			w.beginReplay()()
			payments := swapNames(w)

			startRenamed(t, w, payments).await(1, 0, 0)
		})

		t.Run(broker+"/during the replay", func(t *testing.T) {
			t.Parallel()
			w := newRenamer(t, broker)

			send := w.beginReplay()
			payments := swapNames(w)
			send()

			startRenamed(t, w, payments).await(1, 0, 0)
		})
	}
}

func TestAGroupThatWasRenamedEarlierSkipsAReplay(t *testing.T) {
	t.Parallel()
	for _, broker := range []string{"nats", "redis"} {
		t.Run(broker, func(t *testing.T) {
			t.Parallel()
			w := newRenamer(t, broker)

			letters := w.rename("mailing", "letters", "letters")
			w.beginReplay()()

			startRenamed(t, w, letters).await(0, 0, 1)
		})
	}
}

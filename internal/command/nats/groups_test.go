package nats_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/dedupe"
	redelivernats "github.com/redeliver/terraform-provider-redeliver/redeliver/nats"
)

// withGroups adds two groups of the topic events. Only the queue of audit has a name that discovery links to it.
func withGroups(t *testing.T) *fixture {
	t.Helper()
	f := setup(t)
	_, err := f.js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "LOG", Subjects: []string{"events.>"}})
	f.Must(err)

	var manifests []topology.Manifest
	for group, queue := range map[string]string{"audit": "audit-dlq", "billing": "events-billing-dlq"} {
		s := spec("events", queue)
		s.ExistingStream = "LOG"
		s.Consumer = group

		m := f.server.Provision(t, s)
		f.Write(group+".json", m.Encode())
		manifests = append(manifests, m)
	}
	f.discovering(manifests...)
	f.dead("events-billing-dlq", "events", "a", "b")
	return f
}

func TestStatusOfAGroupWhoseQueueIsUnknown(t *testing.T) {
	f := withGroups(t)
	f.Run("status --nats --consumer-group billing", 1, `which dead-letter queue belongs to group "billing"`)
	f.Run("status --nats --consumer-group audit", 0)
}

func TestAllTopicsNameOtherReceiversBeforeThePrompt(t *testing.T) {
	f := withGroups(t)
	f.Run("dlq replay --all-topics billing.json", 2, `also receive these messages: "audit"`, "pass --yes")
	f.has("LOG")
}

// guardedGroup is a consumer with the duplicate guard. Its handler rejects messages until it has recovered.
type guardedGroup struct {
	*redelivernats.Consumer
	hasRecovered atomic.Bool
	successes    chan string
}

func (g *guardedGroup) Handle(_ context.Context, msg *redeliver.Message) redeliver.Outcome {
	if !g.hasRecovered.Load() {
		return redeliver.Reject(errors.New("the database is down"))
	}
	g.successes <- string(msg.Body)
	return redeliver.Ack()
}

func (f *fixture) startGuarded(name string, m topology.Manifest) *guardedGroup {
	f.T.Helper()
	manifest, err := redeliver.ParseManifest(m.Encode())
	f.Must(err)
	guard, err := dedupe.New(dedupe.Config{Store: &dedupe.MemoryStore{}, Group: name})
	f.Must(err)

	group := &guardedGroup{successes: make(chan string, 10)}
	group.Consumer, err = redelivernats.Open(f.T.Context(), redelivernats.Config{
		URL:      f.server.URL(),
		Manifest: manifest,
		Handler:  redeliver.Chain(group, guard),
		Consumer: redeliver.Config{Workers: 1, Logger: slog.New(slog.DiscardHandler)},
	})
	f.Must(err)

	ended := make(chan error, 1)
	go func() { ended <- group.Run(f.T.Context()) }()
	f.T.Cleanup(func() { f.Must(<-ended) })
	return group
}

// Both groups dead-letter each message, so a replay of all topics sends each group two copies of it. The guard
// knows them as one message only if its publisher has set an id.
func TestDuplicateGuardSkipsTheCopyOfAnotherGroup(t *testing.T) {
	f := setup(t)
	_, err := f.js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "LOG", Subjects: []string{"events.>"}})
	f.Must(err)

	groups := map[string]*guardedGroup{}
	var manifests []topology.Manifest
	for _, name := range []string{"audit", "billing"} {
		s := spec("events", name+"-dlq")
		s.ExistingStream = "LOG"
		s.Consumer = name

		m := f.server.Provision(t, s)
		f.Write(name+".json", m.Encode())
		manifests = append(manifests, m)
		groups[name] = f.startGuarded(name, m)
	}
	f.discovering(manifests...)

	_, err = f.js.Publish(t.Context(), "events.created", []byte("with an id"), jetstream.WithMsgID("a"))
	f.Must(err)
	_, err = f.js.Publish(t.Context(), "events.created", []byte("without an id"))
	f.Must(err)
	for name, group := range groups {
		testkit.WaitFor(t, func() (bool, string) {
			return group.Stats().DeadLettered == 2, name + " has not dead-lettered both messages"
		})
		group.hasRecovered.Store(true)
	}

	f.Run("dlq replay --all-topics audit.json billing.json --yes", 0)
	for name, group := range groups {
		testkit.WaitFor(t, func() (bool, string) {
			stats := group.Stats()
			return stats.Acked == 4, fmt.Sprintf("%s has %+v, want four acks", name, stats)
		})

		got := map[string]int{}
		for len(group.successes) > 0 {
			got[<-group.successes]++
		}
		if want := map[string]int{"with an id": 1, "without an id": 2}; !maps.Equal(got, want) {
			t.Errorf("%s handled %v, want %v", name, got, want)
		}
	}
}

package nats_test

import (
	"encoding/json"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/conformance"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sharedtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/nats"
)

// service has many topics, and one user with their computed permissions.
type service struct {
	*sharedtest.Service
	server  *natstest.Server
	configs []nats.Config
}

func newService(t *testing.T, topics int, ackWait time.Duration) service {
	t.Helper()
	s := service{server: natstest.New(t, natstest.Options{})}
	for i := range topics {
		spec := orders()
		spec.Topic, spec.AckWait = sharedtest.Name(i), ackWait
		m, err := redeliver.ParseManifest(s.server.Provision(t, spec).Encode())
		testkit.Must(t, err)
		s.configs = append(s.configs, nats.Config{Manifest: m})
	}
	s.Service = sharedtest.New(t, s.grant(t, "", ""))
	for i := range s.configs {
		cfg := &s.configs[i]
		cfg.URL, cfg.Handler, cfg.Consumer = s.URL, s, s.Settings
		c, err := nats.Open(t.Context(), *cfg)
		p, errPublisher := nats.OpenPublisher(t.Context(), *cfg)
		s.Add(c, p, err, errPublisher)
	}
	return s
}

// grant gives the user all permissions but those of one topic to "publish" or to "subscribe".
func (s service) grant(t *testing.T, exceptTopic, exceptVerb string) (url string) {
	t.Helper()
	all := map[string]map[string][]string{"publish": {}, "subscribe": {}}
	for _, cfg := range s.configs {
		for _, role := range []topology.AccessRole{topology.AccessConsumer, topology.AccessPublisher} {
			grant, err := natstopology.Broker.Grant(topology.ManifestOf(cfg.Manifest), role)
			var own map[string]map[string][]string
			testkit.Must(t, errors.Join(err, json.Unmarshal([]byte(grant.Policy), &own)))
			for verb := range own {
				if topology.ManifestOf(cfg.Manifest).Topic != exceptTopic || verb != exceptVerb {
					all[verb]["allow"] = append(all[verb]["allow"], own[verb]["allow"]...)
				}
			}
		}
	}
	var policy strings.Builder
	encoder := json.NewEncoder(&policy)
	encoder.SetEscapeHTML(false)
	testkit.Must(t, encoder.Encode(all))
	url, err := s.server.SetUser(t.Context(), "service", policy.String())
	testkit.Must(t, err)
	return url
}

func TestTopicsShareConnections(t *testing.T) {
	t.Parallel()
	for _, harm := range []string{"delete", "subscribe", "publish"}[:testtier.Size(2, 3)] {
		t.Run(harm, func(t *testing.T) {
			t.Parallel()
			s := newService(t, sharedtest.Topics, 10*time.Second)
			s.Check(4, func(topic string) {
				want := redeliver.ErrPermission
				if harm == "delete" {
					_, js := s.server.Connect(t)
					testkit.Must(t, js.DeleteStream(t.Context(), topic))
					want = redeliver.ErrQueueNotFound
				} else {
					s.grant(t, topic, harm)
					conformance.WaitForHealth(t, s.Topics[2].Consumer.(*nats.Consumer), redeliver.HealthDown, "may not "+harm)
				}
				if _, err := nats.Open(t.Context(), s.configs[2]); !errors.Is(err, want) {
					t.Errorf("got %v, want %v", err, want)
				}
			})
		})
	}
}

// The server drops a connection that lags by 64 MiB.
func TestTopicsWithLargeBacklogs(t *testing.T) {
	t.Parallel()
	const messages = 16
	s := newService(t, 2*sharedtest.Topics, time.Minute)
	for _, topic := range s.Topics {
		testkit.Must(t, topic.Close())
		for range messages {
			testkit.Must(t, topic.Publisher.Publish(t.Context(), redeliver.Outgoing{Body: make([]byte, 1000_000)}))
		}
	}
	consumers, errs := make([]*nats.Consumer, len(s.configs)), make([]error, len(s.configs))
	var opening sync.WaitGroup
	for i, cfg := range s.configs {
		cfg.Consumer.Workers = 64 // many workers allow more bytes in transit
		opening.Go(func() { consumers[i], errs[i] = nats.Open(t.Context(), cfg) })
	}
	opening.Wait()
	for i, c := range consumers {
		s.Add(c, s.Topics[i].Publisher, errs[i])
	}
	for _, c := range consumers {
		conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.Acked == messages })
		if stats := c.Stats(); stats.RequestsFailed+stats.SessionsLost > 0 {
			t.Errorf("%+v", stats)
		}
	}
	s.WantConnections(7)
}

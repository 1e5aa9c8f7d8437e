package rabbitmq_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sharedtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
)

// service has many topics and one user, who may not read the topic "orders".
type service struct {
	*sharedtest.Service
	w *world
}

func newService(t *testing.T, query string, topics int) service {
	t.Helper()
	return newWorld(t).service(query, topics)
}

func (w *world) service(query string, topics int) service {
	t := w.t
	w.user, w.pass = rmqtest.User(t, w.broker, w.vhost, "^$", ".*", "^topic")
	s := service{sharedtest.New(t, w.url()+query), w}
	for i := range topics {
		s.add(s.provision(i))
	}
	return s
}

func (s service) must(err error) {
	s.w.t.Helper()
	if err != nil {
		s.w.t.Fatal(err)
	}
}

func (s service) provision(i int) rabbitmq.Config {
	w := *s.w
	w.spec.Topic = sharedtest.Name(i)
	w.declare()
	doc, err := w.spec.Manifest()
	s.must(err)
	m, err := redeliver.ParseManifest(doc.Encode())
	s.must(err)
	return rabbitmq.Config{URL: s.URL, Manifest: m, Handler: s, Consumer: s.Settings}
}

func (s service) add(cfg rabbitmq.Config) sharedtest.Topic {
	c, err := rabbitmq.Open(s.w.t.Context(), cfg)
	p, errPublisher := rabbitmq.OpenPublisher(s.w.t.Context(), cfg)
	s.Add(c, p, err, errPublisher)
	return s.Topics[len(s.Topics)-1]
}

func (s service) remove(queue string) {
	_, err := rmqtest.Channel(s.w.t, s.w.broker, s.w.vhost).QueueDelete(queue, false, false, false)
	s.must(err)
}

func TestTopicsShareConnections(t *testing.T) {
	t.Parallel()
	s := newService(t, "", sharedtest.Topics)
	cfg := s.provision(2)
	s.Check(2, func(topic string) {
		s.remove(topic)
		if _, err := rabbitmq.Open(t.Context(), cfg); !errors.Is(err, redeliver.ErrQueueNotFound) {
			t.Errorf("without a queue: %v", err)
		}
		cfg.Manifest = s.w.manifest
		if _, err := rabbitmq.Open(t.Context(), cfg); !errors.Is(err, redeliver.ErrPermission) {
			t.Errorf("without permission: %v", err)
		}
	})
}

// A leaked channel would exceed channel_max, and a frame on a closed channel would end the connection.
func TestTopicsComeAndGo(t *testing.T) {
	t.Parallel()
	s := newService(t, "?channel_max=48", 1)
	cfg := s.provision(1)
	for range testtier.Size(5, 50) {
		topic := s.add(cfg)
		s.must(topic.Publisher.Publish(t.Context(), make([]redeliver.Outgoing, 100)...))
		s.WantConnections(2)
		s.must(errors.Join(topic.Publisher.Close(), topic.Close()))
	}
	s.WantUndisturbed(s.Topics[:1])
}

func TestTopicsUnderASmallChannelMax(t *testing.T) {
	t.Parallel()
	s := newService(t, "?channel_max=4", 5)
	s.WantUndisturbed(s.Topics)
}

// RabbitMQ 4.4 lowers the default channel_max to 256. That leaves channels for 16 publishers on a connection.
func TestTopicsUnderTheChannelMaxOf44(t *testing.T) {
	t.Parallel()
	s := newService(t, "?channel_max=256", 17)
	s.WantConnections(3)
	s.WantUndisturbed(s.Topics)
}

func TestTopicsShareConnectionsForWaitingMessages(t *testing.T) {
	t.Parallel()
	const waiting = 300
	s := newService(t, "", 1)
	for i := range 5 {
		cfg := s.provision(1 + i)
		cfg.Handler = redeliver.HandlerFunc(func(context.Context, *redeliver.Message) redeliver.Outcome {
			return waitLong
		})
		topic := s.add(cfg)
		s.must(topic.Publisher.Publish(t.Context(), make([]redeliver.Outgoing, waiting)...))
		testkit.WaitFor(t, func() (bool, string) {
			return topic.Stats().Retried == waiting, fmt.Sprint(topic.Stats())
		})
	}
	s.WantConnections(4)
	for i, topic := range s.Topics[1:] {
		s.must(topic.Close())
		s.w.waitDepth(sharedtest.Name(1+i), waiting)
		if stats := topic.Stats(); stats.Delivered != waiting {
			t.Errorf("%+v", stats)
		}
	}
	s.WantUndisturbed(s.Topics[:1])
}

func TestTopicsShareOnlyEqualCredentials(t *testing.T) {
	t.Parallel()
	s := newService(t, "", 0)
	login := func(password string) func(context.Context) (rabbitmq.Credentials, error) {
		return func(context.Context) (rabbitmq.Credentials, error) {
			return rabbitmq.Credentials{User: s.w.user, Password: password}, nil
		}
	}
	cfg := s.provision(0)
	cfg.Credentials = login(s.w.pass)
	s.add(cfg)
	s.add(cfg)
	s.WantConnections(2)
	cfg.Credentials = login("wrong")
	if _, err := rabbitmq.Open(t.Context(), cfg); !errors.Is(err, redeliver.ErrCredentials) {
		t.Errorf("with another password: %v", err)
	}
}

// The broker closes a connection that exceeds the user's channels. That disturbs the other topics only once.
func TestTopicsUnderAChannelLimit(t *testing.T) {
	t.Parallel()
	s := newService(t, "", 2)
	cfg, limit := s.provision(2), "/api/user-limits/"+s.w.user+"/max-channels"
	for range 3 {
		rmqtest.Request(t, s.w.broker, http.MethodPut, limit, map[string]int{"value": 1})
		if _, err := rabbitmq.Open(t.Context(), cfg); !errors.Is(err, redeliver.ErrRefused) {
			t.Fatalf("beyond the limit: %v", err)
		}
		rmqtest.Request(t, s.w.broker, http.MethodDelete, limit, nil)
		s.PublishAndAwait(s.Topics, 20)
	}
	if stats := s.Topics[0].Stats(); stats.SessionsLost > 1 {
		t.Errorf("%+v", stats)
	}
}

func TestTopicsOutlastADeletionUnderLoad(t *testing.T) {
	t.Parallel()
	s := newService(t, "", 1)
	for i := 1; i <= 10; i++ {
		cfg := s.provision(i)
		cfg.Consumer.Prefetch = 20 // the broker can fail if a queue is deleted while its window changes
		topic := s.add(cfg)
		topic.Pause()
		s.must(topic.Publisher.Publish(t.Context(), make([]redeliver.Outgoing, 2000)...))
		topic.Consumer.(*rabbitmq.Consumer).Resume()
		testkit.WaitFor(t, func() (bool, string) { return topic.Stats().Acked > 100, fmt.Sprint(topic.Stats()) })
		s.remove(sharedtest.Name(i))
		s.WantUndisturbed(s.Topics[:1])
	}
}

func TestTopicsOutlastARenewal(t *testing.T) {
	t.Parallel()
	s := newService(t, "", 1)
	s.w.spec.Sequenced = true
	cfg := s.provision(1)
	cfg.Consumer.Sequence = &redeliver.Sequence{Key: redeliver.KeyFromRoutingKey}
	doc := topology.ManifestOf(cfg.Manifest)
	doc.Retry.ConsumerTimeout = topology.Duration(3 * time.Second)
	var err error
	cfg.Manifest, err = redeliver.ParseManifest(doc.Encode())
	s.must(err)
	topic := s.add(cfg)
	topic.Pause()
	rmqtest.Publish(t, s.w.broker, s.w.vhost, "", sharedtest.Name(1), make([]amqp091.Publishing, 5)...)
	testkit.WaitFor(t, func() (bool, string) { return topic.Stats().Reconnects >= 2, fmt.Sprint(topic.Stats()) })
	topic.Consumer.(*rabbitmq.Consumer).Resume()
	testkit.WaitFor(t, func() (bool, string) { return topic.Stats().Acked == 5, fmt.Sprint(topic.Stats()) })
	s.WantUndisturbed(s.Topics[:1])
}

// Topics consume, open and close while their publishing connection is blocked.
func TestTopicsInAnAlarm(t *testing.T) {
	t.Parallel()
	s := newWorldOn(t, rmqtest.Dedicated(t, rmqtest.Options{}), parking).service("", 2)
	s.PublishAndAwait(s.Topics, 1)
	cfg, memory := s.provision(2), &bulk{T: t, broker: s.w.broker}
	rmqtest.Publish(t, s.w.broker, s.w.vhost, "", sharedtest.Name(2), make([]amqp091.Publishing, 500)...)
	memory.limit("absolute", "1MB")
	testkit.WaitFor(t, func() (bool, string) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		return s.Topics[1].Publisher.Publish(ctx, redeliver.Outgoing{}) != nil, "no alarm"
	})
	late, published := s.add(cfg), make(chan error)
	go func() { published <- late.Publisher.Publish(t.Context(), redeliver.Outgoing{}) }()
	testkit.WaitFor(t, func() (bool, string) {
		return late.Stats().Acked == 500 && late.Health().Status == redeliver.HealthDegraded, fmt.Sprint(late.Health())
	})
	s.must(errors.Join(s.Topics[0].Close(), s.Topics[0].Publisher.Close()))
	memory.limit("0.9")
	s.must(<-published)
	s.WantUndisturbed(s.Topics[1:])
	s.WantConnections(2)
}

// Package sharedtest runs many topics in one process, through a proxy that counts and cuts their connections.
package sharedtest

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"sync"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tcpproxy"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Topics is how many topics a large service has.
const Topics = 20

// Service is a process with a consumer and a publisher for each topic.
type Service struct {
	// URL reaches the broker through the proxy.
	URL string
	// Settings are the defaults, without a log.
	Settings redeliver.Config
	Topics   []Topic

	t     *testing.T
	proxy *tcpproxy.Proxy
	mu    sync.Mutex
	// pendingIDs are the ids of the messages that no handler has received yet.
	pendingIDs map[string]bool
}

// Consumer is a consumer of any broker.
type Consumer interface {
	redeliver.Runner
	Stats() redeliver.Stats
	Pause()
}

// Topic is one of a service's topics.
type Topic struct {
	Consumer
	Publisher redeliver.Publisher
}

// New starts the proxy to a broker.
func New(t *testing.T, brokerURL string) *Service {
	t.Helper()
	s := &Service{t: t, pendingIDs: map[string]bool{}}
	s.Settings.Logger = slog.New(slog.DiscardHandler)
	u, err := url.Parse(brokerURL)
	s.must(err)
	s.proxy = tcpproxy.New(t, u.Host, nil)
	s.URL = s.proxy.Rewrite(brokerURL)
	return s
}

func (s *Service) withLock(do func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	do()
}

func (s *Service) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// Handle acks a message.
func (s *Service) Handle(_ context.Context, m *redeliver.Message) redeliver.Outcome {
	s.withLock(func() { delete(s.pendingIDs, m.ID) })
	return redeliver.Ack()
}

// Add runs a topic until the test ends. errs are the errors from opening its consumer and publisher.
func (s *Service) Add(c Consumer, p redeliver.Publisher, errs ...error) {
	s.t.Helper()
	s.must(errors.Join(errs...))
	go func() { _ = c.Run(context.Background()) }() // Close returns the same error
	s.t.Cleanup(func() { _, _ = c.Close(), p.Close() })
	s.Topics = append(s.Topics, Topic{c, p})
}

// PublishAndAwait publishes n messages to each topic, and waits until all are handled.
func (s *Service) PublishAndAwait(topics []Topic, n int) {
	s.t.Helper()
	var publishers sync.WaitGroup
	errs := make([]error, len(topics))
	for i, topic := range topics {
		batch := make([]redeliver.Outgoing, n)
		for j := range batch {
			batch[j].ID = rand.Text()
			s.withLock(func() { s.pendingIDs[batch[j].ID] = true })
		}
		publishers.Go(func() { errs[i] = topic.Publisher.Publish(s.t.Context(), batch...) })
	}
	publishers.Wait()
	s.must(errors.Join(errs...))
	s.awaitAtMost(0, "messages are not handled", func() int { return len(s.pendingIDs) })
}

func (s *Service) awaitAtMost(limit int, description string, count func() int) (n int) {
	s.t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		s.withLock(func() { n = count() })
		if n <= limit {
			return n
		} else if time.Now().After(deadline) {
			s.t.Fatalf("%d %s, want at most %d", n, description, limit)
		}
	}
}

// WantConnections waits until at most limit connections are open.
func (s *Service) WantConnections(limit int) {
	s.t.Helper()
	s.t.Log(s.awaitAtMost(limit, "connections are open", s.proxy.Open), "connections are open")
}

// WantUndisturbed checks that topics work, and have never lost a subscription.
func (s *Service) WantUndisturbed(topics []Topic) {
	s.t.Helper()
	s.PublishAndAwait(topics, 20)
	for _, topic := range topics {
		if stats := topic.Stats(); stats.SessionsLost > 0 {
			s.t.Fatalf("a topic was disturbed: %+v", stats)
		}
	}
}

// Check closes the first topic, pauses the second, and calls breakTopic for the third. The other topics must be
// unaffected. They must then survive two losses of all connections, and leave no connection open once they are closed.
func (s *Service) Check(connections int, breakTopic func(topic string)) {
	s.t.Helper()
	s.PublishAndAwait(s.Topics, 20)
	s.WantConnections(connections)
	closedTopic, pausedTopic, brokenTopic, others := s.Topics[0], s.Topics[1], s.Topics[2], s.Topics[3:]
	s.must(errors.Join(closedTopic.Close(), closedTopic.Publisher.Close()))
	pausedTopic.Pause()
	s.must(pausedTopic.Publisher.Publish(s.t.Context(), make([]redeliver.Outgoing, 500)...))
	breakTopic(Name(2))
	s.awaitAtMost(0, "broken topic has not noticed", func() int {
		if brokenTopic.Stats().SessionsLost > 0 {
			return 0
		}
		return 1
	})
	s.WantUndisturbed(others)
	for range 2 {
		s.proxy.Cut()
		s.PublishAndAwait(others, 20)
		s.WantConnections(connections)
	}
	for _, topic := range s.Topics {
		_, _ = topic.Close(), topic.Publisher.Close() // some are broken
	}
	s.WantConnections(0)
}

// Name returns the name of a service's topic with index i.
func Name(i int) string { return fmt.Sprint("topic", i) }

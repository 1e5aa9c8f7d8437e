package rabbitmq_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tcpproxy"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/dedupe"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
)

// TestKilledBetweenCopyAndAck kills a consumer after the broker has taken or returned a retry's copy, and before it has
// the ack. No message is lost, and behind a duplicate guard each one succeeds exactly once.
func TestKilledBetweenCopyAndAck(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		strategy         topology.Strategy
		classic, missing bool
	}{
		"republish":                   {strategy: topology.Republish},
		"republish, missing":          {strategy: topology.Republish, missing: true},
		"republish, classic":          {strategy: topology.Republish, classic: true},
		"republish, classic, missing": {strategy: topology.Republish, classic: true, missing: true},
		"hybrid":                      {strategy: topology.Hybrid},
		"hybrid, missing":             {strategy: topology.Hybrid, missing: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, func(s *rmqtopology.Spec) {
				s.Retry.Strategy, s.HoldDelays = tt.strategy, s.Retry.Delays
				if tt.strategy == topology.Hybrid {
					s.Retry.HoldFrom = s.Retry.Delays[0]
				}
				if tt.classic {
					s.Convention, s.QueueType = topology.AceMQ, rmqtopology.Classic
				}
			})
			hold, deliveries := w.doc.HoldQueues[0].Name, 2
			if tt.missing {
				deliveries = 1
				if _, err := rmqtest.Channel(t, w.broker, w.vhost).QueueDelete(hold, false, false, false); err != nil {
					t.Fatal(err)
				}
			}
			guard, err := dedupe.New(dedupe.Config{Store: new(dedupe.MemoryStore), Group: "test"})
			if err != nil {
				t.Fatal(err)
			}
			reached := make(chan struct{}, 1)
			p := tcpproxy.New(t, w.broker.Address(), func(client, server net.Conn) {
				go passUntilSettled(client, server, hold, reached)
				passUntilSettled(server, client, hold, reached)
			})
			for _, id := range ids(testtier.Size(2, 200)) {
				w.publish(id)
				w.killRetrying(p.Rewrite(w.url()), reached)
				w.waitDepth("orders", deliveries)
				var successes atomic.Int32
				l := w.open(redeliver.Config{}, guard(redeliver.HandlerFunc(
					func(context.Context, *redeliver.Message) redeliver.Outcome {
						successes.Add(1)
						return redeliver.Ack()
					})))
				l.run()
				for _, e := range l.await(redeliver.EventAcked, deliveries) {
					if e.Message.ID != id {
						t.Fatalf("message %s was acked, want %s", e.Message.ID, id)
					}
				}
				l.mustStop()
				if n := successes.Load(); n != 1 {
					t.Fatalf("message %s succeeded %d times, want once", id, n)
				}
			}
			w.waitDepth("orders", 0)
			w.waitDepth(w.doc.DeadLetter.Name, 0)
		})
	}
}

// killRetrying starts a process that retries one message, and kills it on a signal.
func (w *world) killRetrying(url string, signal <-chan struct{}) {
	w.t.Helper()
	text, err := json.Marshal(childConfig{URL: url, Manifest: w.doc.Encode(), RetryOnce: true})
	if err != nil {
		w.t.Fatal(err)
	}
	cmd := exec.CommandContext(w.t.Context(), os.Args[0])
	cmd.Env, cmd.Stderr = append(os.Environ(), envChild+"="+string(text)), os.Stderr
	if _, err := cmd.StdinPipe(); err != nil {
		w.t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		w.t.Fatal(err)
	}
	defer func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}()
	select {
	case <-signal:
	case <-time.After(waitTimeout):
		w.t.Fatal("the consumer has published no copy")
	}
}

// retryOnce is the process of killRetrying. It ends with its standard input.
func retryOnce(cfg childConfig, manifest redeliver.Manifest) error {
	var retried atomic.Bool
	c, err := rabbitmq.Open(context.Background(), rabbitmq.Config{
		URL: cfg.URL, Manifest: manifest, Consumer: redeliver.Config{Logger: slog.New(slog.DiscardHandler)},
		Handler: redeliver.HandlerFunc(func(context.Context, *redeliver.Message) redeliver.Outcome {
			if retried.Swap(true) {
				select {}
			}
			return redeliver.Retry(errBoom)
		}),
	})
	if err != nil {
		return err
	}
	go func() { _ = c.Run(context.Background()) }()
	_, _ = io.Copy(io.Discard, os.Stdin)
	return fmt.Errorf("the test has ended: %w", io.EOF)
}

// passUntilSettled copies AMQP frames until the client acks, or the broker returns a copy for the hold queue. It
// signals that, and drops this frame and all later ones.
func passUntilSettled(to, from net.Conn, hold string, reached chan<- struct{}) {
	defer to.Close()
	passFrames(to, from, func(f frame, fromClient bool) bool {
		settles := fromClient && f.is(basicAck) || f.is(basicReturn) && bytes.Contains(f, []byte(hold))
		if settles {
			reached <- struct{}{}
			_, _ = io.Copy(io.Discard, from)
		}
		return !settles
	})
}

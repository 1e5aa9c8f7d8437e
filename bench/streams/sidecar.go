package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"time"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
	"github.com/redeliver/terraform-provider-redeliver/bench/harness/topics"
	"github.com/redeliver/terraform-provider-redeliver/internal/sidecar"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// measureSidecar compares "redeliver consume" with a bare loop that posts to the same application, on NATS.
func measureSidecar(ctx context.Context, o harness.Options) (r harness.Report, _ error) {
	node, err := natstest.Start(ctx, natstest.Options{})
	if err != nil {
		return r, err
	}
	s := natsServer{node}
	defer s.Close()
	t, err := s.Topic(ctx, "orders")
	if err != nil {
		return r, err
	}
	r.Setting = fmt.Sprintf("nats, runs of up to %d messages of %d bytes", o.Messages, topics.BodySize)
	applications := []struct {
		work time.Duration
		echo bool // whether the response repeats the request id
	}{{0, true}, {0, false}, {time.Millisecond, false}, {10 * time.Millisecond, false}}
	o.Limit /= time.Duration(len(applications))
	for _, a := range applications {
		app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			if id := r.Header["Redeliver-Request-Id"]; a.echo && id != nil {
				w.Header()["Redeliver-Request-Id"] = id
			}
			time.Sleep(a.work)
		}))
		defer app.Close()
		n := max(1, o.Messages/max(1, int(a.work.Milliseconds())))
		figures, err := harness.CompareRates(ctx, o, harness.Pair{
			Name: fmt.Sprintf("sidecar / bare, %s of work, echo %t", a.work, a.echo), Ours: t.rate(t.sidecar(app.URL), n),
			Baseline: t.rate(s.bareLoop(t.Doc.WorkQueue.JetStream, post(app.URL)), n),
		})
		if err != nil {
			return r, err
		}
		r.Figures = append(r.Figures, figures...)
	}
	return r, nil
}

// sidecar returns a loop that runs "redeliver consume" with the command's defaults. Its time includes the shutdown,
// which waits for the confirmations.
func (t topic) sidecar(url string) loop {
	return func(ctx context.Context, n int) (time.Duration, error) {
		runCtx, stop := context.WithCancel(ctx)
		defer stop()
		var acked atomic.Int64
		cfg := redeliver.Config{
			Workers: workers, MaxMessageSize: redeliver.DefaultMaxMessageSize, DrainTimeout: redeliver.DefaultDrainTimeout,
			Logger: slog.New(slog.DiscardHandler),
			OnEvent: func(e redeliver.Event) {
				if e.Kind == redeliver.EventAcked && acked.Add(1) == int64(n) {
					stop()
				}
			},
		}
		s, err := sidecar.New(sidecar.Config{
			URL: url, Timeout: requestTimeout, OrderingHeader: redeliver.OrderingKeyHeader, Consumer: cfg,
			AdaptsConcurrency: true,
		}, t.Doc)
		if err != nil {
			return 0, err
		}
		var start time.Time
		open := func(ctx context.Context, cfg redeliver.Config, h redeliver.Handler) (sidecar.Consumer, error) {
			c, err := t.Open(ctx, cfg, h)
			consumer, _ := c.(sidecar.Consumer)
			start = time.Now()
			return consumer, err
		}
		err = s.Run(runCtx, sidecar.Broker{Open: open, Login: func(context.Context) error { return nil }})
		return time.Since(start), errors.Join(err, ctx.Err())
	}
}

const requestTimeout = 30 * time.Second

// post returns the baseline for the sidecar: a simple forwarder, as an application's team would write it. Its workers
// POST only the body and its content type to url, and then ack without waiting for the server's confirmation.
func post(url string) acker {
	client := &http.Client{Timeout: requestTimeout, Transport: &http.Transport{MaxIdleConnsPerHost: workers}}
	send := func(ctx context.Context, body []byte) error {
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
		if err != nil {
			return err
		}
		request.Header.Set("Content-Type", "application/octet-stream")
		response, err := client.Do(request)
		if err != nil {
			return err
		}
		return response.Body.Close()
	}
	return func(ctx context.Context, conn *natsgo.Conn, confirmed func(error)) (jetstream.MessageHandler, error) {
		ack, err := pipelinedAck(ctx, conn, confirmed)
		return inWorkers(ctx, func(m jetstream.Msg) {
			if err := send(ctx, m.Data()); err != nil {
				confirmed(err)
			} else {
				ack(m)
			}
		}), err
	}
}

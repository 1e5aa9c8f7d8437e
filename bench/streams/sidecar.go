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
	"time"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
	"github.com/redeliver/terraform-provider-redeliver/bench/harness/contest"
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
	r.Setting = contest.Setting("nats", o)
	applications := []struct {
		work time.Duration
		echo bool // whether the response repeats the request id
	}{{0, true}, {0, false}, {time.Millisecond, false}, {10 * time.Millisecond, false}}
	o.Limit /= time.Duration(len(applications))
	for _, a := range applications {
		name := fmt.Sprintf("sidecar / bare, %s of work, echo %t", a.work, a.echo)
		if !o.Selects(name) {
			continue
		}
		app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			if id := r.Header["Redeliver-Request-Id"]; a.echo && id != nil {
				w.Header()["Redeliver-Request-Id"] = id
			}
			time.Sleep(a.work)
		}))
		defer app.Close()
		size := o
		size.Messages = max(1, o.Messages/max(1, int(a.work.Milliseconds())))
		ours := t.consumer("sidecar", t.sidecar(app.URL))
		bare := t.consumer("bare", s.bareLoop(t.Doc.WorkQueue.JetStream, contest.Prefetch, post(app.URL)))
		figures, err := harness.CompareRates(ctx, o, harness.Pair{
			Name: name, Ours: ours.Case(size, 0).Run, Baseline: bare.Case(size, 0).Run,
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
func (t topic) sidecar(url string) contest.Loop {
	return func(ctx context.Context, m *contest.Meter) error {
		runCtx, stop := context.WithCancel(ctx)
		defer stop()
		cfg := redeliver.Config{
			Workers: contest.Workers, MaxMessageSize: redeliver.DefaultMaxMessageSize,
			DrainTimeout: redeliver.DefaultDrainTimeout, Logger: slog.New(slog.DiscardHandler),
			OnEvent: func(e redeliver.Event) {
				if e.Kind == redeliver.EventAcked && m.Handle() {
					stop()
				}
			},
		}
		s, err := sidecar.New(sidecar.Config{
			URL: url, Timeout: requestTimeout, OrderingHeader: redeliver.OrderingKeyHeader, Consumer: cfg,
			AdaptsConcurrency: true,
		}, t.Doc)
		if err != nil {
			return err
		}
		open := func(ctx context.Context, cfg redeliver.Config, h redeliver.Handler) (sidecar.Consumer, error) {
			c, err := t.Open(ctx, cfg, h)
			consumer, _ := c.(sidecar.Consumer)
			return consumer, err
		}
		err = s.Run(runCtx, sidecar.Broker{Open: open, Login: func(context.Context) error { return nil }})
		m.Extend()
		return errors.Join(err, ctx.Err())
	}
}

const requestTimeout = 30 * time.Second

// post returns the baseline for the sidecar: a simple forwarder, as an application's team would write it. It posts only
// the body and its content type to url.
func post(url string) forwarder {
	client := &http.Client{Timeout: requestTimeout, Transport: &http.Transport{MaxIdleConnsPerHost: contest.Workers}}
	return func(ctx context.Context, body []byte) error {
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
}

package redelivertest_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

// errWithPassword has a customer and a credential.
var errWithPassword = fmt.Errorf("order of ada@example.com: cannot reach postgres://shop:hunter2@db/shop: %w", io.EOF)

// witness records the log of a consumer, and the errors of its events.
type witness struct {
	mu   sync.Mutex
	log  strings.Builder
	errs []error
}

func (w *witness) Write(line []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.log.Write(line)
}

func (w *witness) config() redeliver.Config {
	return redeliver.Config{
		Logger: slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{Level: slog.LevelDebug})),
		OnEvent: func(e redeliver.Event) {
			w.mu.Lock()
			defer w.mu.Unlock()
			if e.Err != nil {
				w.errs = append(w.errs, e.Err)
			}
		},
	}
}

func TestCredentialsInAHandlersErrorAreMasked(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]func() redeliver.Outcome{
		"retry":  func() redeliver.Outcome { return redeliver.Retry(errWithPassword) },
		"reject": func() redeliver.Outcome { return redeliver.Reject(errWithPassword) },
		"park":   func() redeliver.Outcome { return redeliver.Park(errWithPassword) },
		"panic":  func() redeliver.Outcome { panic(errWithPassword) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var w witness
			b := redelivertest.New(t, redelivertest.Manifest(t, redelivertest.Topic{DeadLetterVia: "publish"}))
			b.Consume(w.config(), redeliver.HandlerFunc(func(context.Context, *redeliver.Message) redeliver.Outcome {
				return fail()
			}))

			b.Publish(redeliver.Message{ID: "order-1"})
			b.Advance(24 * time.Hour)
			dead := b.Dead()

			w.mu.Lock()
			defer w.mu.Unlock()
			for place, text := range map[string]string{
				"log": w.log.String(), "events": fmt.Sprint(w.errs), "dead letter": fmt.Sprintf("%+v", dead),
			} {
				if strings.Contains(text, "hunter2") || !strings.Contains(text, "ada@example.com: cannot reach postgres://") {
					t.Errorf("the %s: %.600s", place, text)
				}
			}
			if len(w.errs) == 0 || !errors.Is(w.errs[len(w.errs)-1], io.EOF) {
				t.Errorf("the events hide the cause: %v", w.errs)
			}
		})
	}
}

func TestAnOrdinaryErrorStaysTheSameValue(t *testing.T) {
	t.Parallel()
	var w witness
	declined := errors.New(`order "7": the token of ada@example.com has expired (status=401)`)
	b := redelivertest.New(t, redelivertest.Manifest(t, redelivertest.Topic{}))
	b.Consume(w.config(), redeliver.HandlerFunc(func(context.Context, *redeliver.Message) redeliver.Outcome {
		return redeliver.Retry(declined)
	}))

	b.Publish(redeliver.Message{ID: "order-1"})
	b.Wait()

	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.errs) != 1 || w.errs[0] != declined { //nolint:errorlint // it must not be wrapped
		t.Errorf("the events have %v", w.errs)
	}
}

func TestReadinessQuotesNoHandler(t *testing.T) {
	t.Parallel()
	var w witness
	b := redelivertest.New(t, redelivertest.Manifest(t, redelivertest.Topic{}))
	c := b.Consume(w.config(), redeliver.HandlerFunc(func(context.Context, *redeliver.Message) redeliver.Outcome {
		return redeliver.Retry(errWithPassword)
	}))
	for _, id := range numbered(100) {
		b.Publish(redeliver.Message{ID: id})
	}
	b.Wait()

	answer := httptest.NewRecorder()
	request := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/readyz", nil)
	redeliver.HealthHandler(c).ServeHTTP(answer, request)
	if body := answer.Body.String(); !strings.Contains(body, "every message has failed") || strings.Contains(body, "ada") {
		t.Error(body)
	}
}

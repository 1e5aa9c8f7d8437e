package sqslambda_test

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/lambda"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/sqslambda"
)

const (
	reading = `{"State":"Enabled","FunctionResponseTypes":["ReportBatchItemFailures"]}`
	deaf    = `{"State":"Enabled"}`
)

func listing(mappings string) string { return `{"EventSourceMappings":[` + mappings + `]}` }

// lambdaAPI answers the SDK's requests without a network.
type lambdaAPI func(*http.Request) (status int, body string)

func (api lambdaAPI) Do(r *http.Request) (*http.Response, error) {
	status, body := api(r)
	return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader(body))}, r.Context().Err()
}

func (api lambdaAPI) client() *lambda.Client {
	return lambda.New(lambda.Options{Region: "us-east-1", BaseEndpoint: new("http://127.0.0.1"), HTTPClient: api})
}

// mappings returns a client that lists the topic's mapping as it is now.
func (p *topic) mappings() *lambda.Client {
	return lambdaAPI(func(r *http.Request) (int, string) {
		switch {
		case r.URL.Query().Get("EventSourceArn") != p.doc.WorkQueue.ARN:
			return http.StatusOK, listing("")
		case p.reports:
			return http.StatusOK, listing(reading)
		default:
			return http.StatusOK, listing(deaf)
		}
	}).client()
}

func TestEditedMappingLosesNothing(t *testing.T) {
	inFake(t, func(t *testing.T, w *world) {
		w.publish("retry")
		w.open(sqslambda.Config{Mappings: w.mappings()}, obey)
		for _, w.reports = range []bool{true, false} {
			if _, err := w.invoke(); (err == nil) != w.reports {
				t.Errorf("error %v under a mapping with reports = %v", err, w.reports)
			}
			w.expect(w.work(), "retry")
		}
	})
}

func TestDoubtfulMappingsFailTheInvocation(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		status      int
		first, next string
		wait        time.Duration
	}{
		"none":        {first: listing("")},
		"one of two":  {first: listing(reading + "," + deaf)},
		"second page": {first: `{"NextMarker":"2",` + listing(reading)[1:], next: listing(deaf)},
		"updating":    {first: listing(strings.Replace(reading, "Enabled", "Updating", 1))},
		"denied":      {status: http.StatusForbidden, first: "{}"},
		"throttled":   {status: http.StatusTooManyRequests, first: "{}"},
		"slow":        {first: listing(reading), wait: 2 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			inFake(t, func(t *testing.T, w *world) {
				asked := 0
				api := lambdaAPI(func(r *http.Request) (int, string) {
					if r.URL.Query().Has("Marker") {
						return http.StatusOK, tc.next
					}
					asked++
					time.Sleep(tc.wait)
					return cmp.Or(tc.status, http.StatusOK), tc.first
				})
				w.publish("retry")
				w.open(sqslambda.Config{Mappings: api.client()}, obey)
				for range 2 {
					if _, err := w.invoke(); !errors.Is(err, sqslambda.ErrUnfinished) || asked != 1 {
						t.Errorf("error %v after %d checks", err, asked)
					}
				}
				w.expect(w.work(), "retry")
			})
		})
	}
}

func TestDeclaredMappingGetsAPartialResponse(t *testing.T) {
	inFake(t, func(t *testing.T, w *world) {
		w.reports = true
		w.publish("ack", "retry", "reject")
		w.open(sqslambda.Config{ReportBatchItemFailures: true}, obey)
		batch := must(receive(t.Context(), w.role, w.doc.WorkQueue.URL, 0))(t)
		response := must(w.function.Handle(t.Context(), w.event(batch)))(t)
		w.expect(w.work(), "ack", "reject", "retry") // the function has deleted nothing
		if again := must(receive(t.Context(), w.role, w.doc.WorkQueue.URL, 1))(t); len(again) > 0 {
			t.Errorf("%d records were released", len(again))
		}
		w.succeed(batch, response)
		w.expect(w.work(), "retry")
		w.drain()
		w.expect(w.dead(), "reject", "retry")
	})
}

func TestDeclaredMappingRepeatsNoSuccessAfterATimeout(t *testing.T) {
	inFake(t, func(t *testing.T, w *world) {
		w.reports = true
		w.publish("ack", "hang")
		release := make(chan struct{})
		defer close(release)
		cfg := sqslambda.Config{ReportBatchItemFailures: true}
		w.open(cfg, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
			if string(m.Body) == "hang" {
				<-release
			}
			return redeliver.Ack()
		})
		if _, err := w.invoke(); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("error %v, want a timeout", err)
		}
		w.expect(w.work(), "hang")
	})
}

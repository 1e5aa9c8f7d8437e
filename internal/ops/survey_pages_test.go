package ops

import (
	"context"
	"errors"
	"log/slog"
	"net/http/httptest"
	"strconv"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

func TestSurveyReadsEveryPage(t *testing.T) {
	t.Parallel()
	const waiting = 2*retrying.MaxMessages + 1
	manifest := redelivertest.Manifest(t, redelivertest.Topic{Delays: []time.Duration{time.Minute}})
	token := func() (string, error) { return "a token of this test", nil }

	b := redelivertest.New(t, manifest)
	fail := func(context.Context, *redeliver.Message) redeliver.Outcome {
		return redeliver.Retry(errors.New("refused"))
	}
	cfg := redeliver.Config{Logger: slog.New(slog.DiscardHandler), ActionToken: token}
	c := b.Consume(cfg, redeliver.HandlerFunc(fail))
	for i := range waiting {
		b.Publish(redeliver.Message{ID: strconv.Itoa(i)})
		b.Wait() // its timeout is for one blocked handler, and not for thousands of messages
	}

	server := httptest.NewServer(redeliver.HealthHandler(c))
	t.Cleanup(server.Close)

	for listsAll, want := range map[bool]int{false: retrying.MaxMessages, true: waiting} {
		replicas := Replicas{Addresses: []string{server.URL}, Token: token, listsAll: listsAll}
		found, err := replicas.survey(t.Context(), topology.ManifestOf(manifest), nil, 0)
		testkit.Must(t, errors.Join(err, errors.Join(found.unknown.causes...)))

		if len(found.reports) != want || len(found.byID) != want || found.unlisted != waiting-want {
			t.Errorf("%d are listed, and %d are not; want %d listed", len(found.reports), found.unlisted, want)
		}
	}
}

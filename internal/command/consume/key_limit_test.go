package consume

import (
	"net/http"
	"sync"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

func TestWorkersPerKey(t *testing.T) {
	t.Parallel()
	onEachBroker(t, func(t *testing.T, b broker) {
		t.Helper()
		f := newFixture(t, b, spec{retries: 5})
		publishFor := func(customer string, ids []string) {
			var jobs []redeliver.Outgoing
			for _, id := range ids {
				jobs = append(jobs, redeliver.Outgoing{ID: id, Body: []byte(id), Headers: map[string]any{"customer": customer}})
			}
			testkit.Must(t, f.publisher.Publish(t.Context(), jobs...))
		}
		publishFor("stuck", numbers(0, 200))
		publishFor("other", numbers(200, 210))

		recovered := make(chan struct{})
		recoverCustomer := sync.OnceFunc(func() { close(recovered) })
		defer recoverCustomer()
		f.serve(func(w http.ResponseWriter, r request) {
			if r.header.Get("Redeliver-Header-Customer") == "stuck" {
				<-recovered
			}
			accept(w, r)
		})

		f.start("--key-header", "Customer", "--workers-per-key", "2")
		f.untilMetric("acked_total", 10)
		f.until("both slots are taken", func() bool { return len(f.seen()) >= 12 })
		if n := len(f.seen()); n != 12 {
			t.Errorf("%d requests, want ten and two that hang", n)
		}

		recoverCustomer()
		f.untilMetric("acked_total", 210)
		for _, id := range numbers(0, 210) {
			f.wantAttempts(id, 1)
		}
		f.stop()
	})
}

package consume

import (
	"crypto/rand"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

func TestSidecarServesItsRetries(t *testing.T) {
	t.Parallel()
	onEachBroker(t, func(t *testing.T, on broker) {
		f, v := newFixture(t, on, spec{retries: 1, delay: 10 * time.Minute}), volume{t, t.TempDir()}
		var isFixed atomic.Bool
		f.publish("poison", "waits")
		f.serve(func(w http.ResponseWriter, r request) {
			if !isFixed.Load() {
				http.Error(w, "cannot book "+r.body, http.StatusInternalServerError)
			}
		})
		oldToken, token := rand.Text(), rand.Text()
		f.start("--action-token-file", v.write("token", oldToken))
		client, err := retrying.NewClient(f.monitor)
		testkit.Must(t, err)
		client.Token = func() (string, error) { return oldToken, nil }
		var listed []retrying.Message
		f.until("both messages wait", func() bool {
			report, _ := client.List(t.Context()) // it fails until the sidecar listens
			listed = report.Messages
			return len(listed) == 2
		})
		slices.SortFunc(listed, func(a, b retrying.Message) int { return strings.Compare(a.Error, b.Error) })
		if m := listed[0]; !strings.Contains(m.Error, "cannot book poison") || m.Attempts != 1 || time.Until(m.DueAt) <= 0 {
			t.Fatalf("%+v", m)
		}
		v.write("token", token)
		if _, err := client.Act(t.Context(), oldToken, retrying.Retry, []string{listed[0].Handle}); err == nil {
			t.Error("the old token is accepted")
		}
		isFixed.Store(true)
		for i, action := range []retrying.Action{retrying.DeadLetter, retrying.Retry} {
			results, err := client.Act(t.Context(), token, action, []string{listed[i].Handle})
			if err != nil || results[0].Reason != []string{listed[0].CannotDeadLetter, listed[1].CannotRetry}[i] {
				t.Fatalf("%s: %+v, %v", action, results, err)
			}
		}
		if listed[0].Place.IsInProcess() {
			f.untilDead("poison")
		}
		if listed[1].CannotRetry == "" {
			f.until("the retry has run", func() bool { return len(f.attempts("waits")) == 2 })
			f.wantAttempts("waits", 1, 2)
		}
		f.stop()
		if log := f.log(); strings.Contains(log, token) || strings.Contains(log, oldToken) ||
			strings.Count(log, "an operator's action") != 2 {
			t.Errorf("the log is %s", log)
		}
	})
}

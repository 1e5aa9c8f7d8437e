package consume

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

func zipped(t *testing.T, text string) []byte {
	t.Helper()
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, err := io.WriteString(w, text)
	testkit.Must(t, errors.Join(err, w.Close()))
	return out.Bytes()
}

func TestFrameworksCanReadTheRequest(t *testing.T) {
	t.Parallel()
	f := newFixture(t, onKafka, spec{retries: 1})
	encoded, bomb := map[string]any{"content-encoding": "gzip"}, zipped(t, strings.Repeat("x", 10_001))
	testkit.Must(t, f.publisher.Publish(t.Context(),
		redeliver.Outgoing{Body: []byte(`{"id":1}`), Headers: map[string]any{"tenant_id": "7"}},
		redeliver.Outgoing{Body: []byte("[INFO] text")}, redeliver.Outgoing{ID: "deleted"},
		redeliver.Outgoing{Body: zipped(t, " [2]"), Headers: encoded},
		redeliver.Outgoing{Body: bomb, Headers: encoded}, redeliver.Outgoing{Body: bomb[:20], Headers: encoded}))
	f.serve(func(w http.ResponseWriter, r request) {
		if r.attempt == 1 {
			w.WriteHeader(http.StatusInternalServerError)
		}
	})
	f.start("--max-message-size", "10000")
	f.untilMetric("acked_total", 4)
	f.until("two messages are parked", func() bool { return len(f.parked()) == 2 })
	f.stop()
	want := map[string]string{
		`{"id":1}`: "application/json77", " [2]": "application/json",
		"[INFO] text": "application/octet-stream", "": "application/octet-stream" + "true",
	}
	for _, r := range f.seen() {
		got := r.header.Get("Content-Type")
		for _, name := range []string{"Header-Tenant-Id", "Header-Tenant_id", "Header-Content-Encoding", "Tombstone"} {
			got += r.header.Get("Redeliver-" + name)
		}
		if got != want[r.body] {
			t.Errorf("the headers of %q are %v", r.body, r.header)
		}
	}
	if !slices.Contains(f.parked(), string(bomb)) {
		t.Error("a parked body has changed")
	}
}

func TestStaticHeadersKeepTheirSecrets(t *testing.T) {
	t.Parallel()
	f := newFixture(t, onRedis, spec{retries: 0})
	testkit.Must(t, os.WriteFile(filepath.Join(f.dir, "token"), []byte("Bearer hunter2\r\n"), 0o600))
	f.env = append(slices.Clone(f.env), "KEY=hunter3")
	f.publish("a")
	f.serve(func(w http.ResponseWriter, _ request) { http.Error(w, "bad hunter2, hunter3", http.StatusForbidden) })
	f.start("--header", "Team: a, b", "--header-file", "Authorization=token", "--header-env", "X-Key=KEY")
	f.untilDead("a")
	f.stop()
	h := f.seen()[0].header
	if h.Get("Team") != "a, b" || h.Get("Authorization") != "Bearer hunter2" || h.Get("X-Key") != "hunter3" {
		t.Errorf("the headers are %v", h)
	}
	if log := f.log(); strings.Contains(log, "hunter") {
		t.Error(log)
	}
}

func TestOneProcessServesSeveralManifests(t *testing.T) {
	t.Parallel()
	f, other := newFixture(t, onRedis, spec{}), newFixture(t, onKafka, spec{})
	f.env = slices.Concat(f.env, other.env)
	f.publish("/" + f.manifest.Topic())
	other.publish("/" + other.manifest.Topic())
	f.serve(func(_ http.ResponseWriter, r request) {
		if r.path != r.body {
			t.Errorf("the message for %s came to %s", r.body, r.path)
		}
	})
	f.start(filepath.Join(other.dir, "orders.json"), "--url", "http://"+f.address+"/{topic}")
	acked := regexp.MustCompile(`counter\n(redeliver_acked_total\{.*\} 1\n){2}`)
	f.until("both topics have an ack", func() bool { _, text := f.get("/metrics"); return acked.MatchString(text) })
	f.untilReadiness(http.StatusOK)
	f.stop()
	if len(f.seen()) != 2 || f.left()+other.left() != 0 {
		t.Errorf("%d requests, %d left", len(f.seen()), f.left()+other.left())
	}
}

package fields

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// runSidecar delivers the samples, and a message of "redeliver publish", to an HTTP application.
func (j *journey) runSidecar() {
	shell := shellOf(j.t, topology.ManifestOf(j.manifest), j.env)
	const body = "from the command"
	publish := shell.Command("publish topic.json")
	publish.Args = append(publish.Args, "--body", body)
	for _, c := range j.start() {
		value := text(c.value)
		switch c.row.flag {
		case "", "--body":
			continue
		case "--id":
			c.value, value = "id-2", "id-2" // NATS would drop a second message with the sample's id
		case "--header":
			value = c.key + ": " + value
		case "--delay":
			value = delay.String()
		}
		c.body = body
		publish.Args, j.claims = append(publish.Args, c.row.flag, value), append(j.claims, c)
	}
	if out, err := publish.CombinedOutput(); err != nil {
		j.t.Fatalf("%v: %s", err, out)
	}

	var mu sync.Mutex
	requests := map[string]http.Header{}
	app := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		mu.Lock()
		defer mu.Unlock()
		requests[string(body)] = r.Header
	}))
	defer app.Close()
	consume := shell.Command("consume topic.json --url " + app.URL)
	consume.Stderr = j.t.Output()
	testkit.Must(j.t, consume.Start())
	defer func() {
		_ = consume.Process.Kill()
		_ = consume.Wait()
	}()
	testkit.WaitFor(j.t, func() (bool, string) {
		mu.Lock()
		defer mu.Unlock()
		return len(requests) == len(j.bodies)+1, fmt.Sprint(len(requests), " requests")
	})
	mu.Lock()
	defer mu.Unlock()
	for _, c := range j.claims {
		c.checkRequest(j.t, requests[c.body])
	}
}

// checkRequest checks that a request has the claim's value, or counts it as omitted if HTTP has no form for it.
func (c claim) checkRequest(t *testing.T, header http.Header) {
	t.Helper()
	if c.row.header == "" && c.row.field != headers && header != nil {
		return
	}
	if _, isText := c.value.(string); !isText && c.row.field == headers {
		if got, _ := url.PathUnescape(header.Get("Redeliver-Header-" + c.key)); got == jsonOf(c.value) {
			return
		}
	}
	if c.row.header == "" || c.value == nil || c.key != strings.ToValidUTF8(c.key, "") {
		if header.Get("Redeliver-Headers-Omitted") == "" {
			t.Errorf("%s %s is omitted in silence: %q", c.row.name(), c.key, header)
		}
		return
	}
	want := []string{text(c.value)}
	if list, ok := c.value.([]any); ok {
		want = nil
		for _, item := range list {
			want = append(want, text(item))
		}
	}
	name := strings.Replace(c.row.header, "NAME", c.key, 1)
	if c.row.field == "ID" && strings.HasPrefix(header.Get("Redeliver-Header-X-Message-Id"), "id-") {
		name = "Redeliver-Header-X-Message-Id" // SQS assigns its own id
	}
	got := slices.Clone(header.Values(name))
	for i := range got {
		got[i], _ = url.PathUnescape(got[i])
		if at, err := time.Parse(time.RFC3339, got[i]); err == nil && equal(at, c.value) {
			got[i] = want[0]
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("%s is %q, want %q", name, got, want)
	}
}

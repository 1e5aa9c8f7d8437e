package interop_test

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// frameworks installs the examples, the test's routes and their packages. Its command runs a shell line among them.
var frameworks = built("frameworks", func(cache string) ([]string, error) {
	for _, step := range [][]string{
		{"cp", "-R", "testdata/frameworks/.", "../../../examples/sidecar/.", cache},
		{"python3", "-m", "venv", cache},
		{filepath.Join(cache, "bin", "pip"), "install", "-r", "testdata/frameworks/requirements.txt"},
		{"npm", "ci", "--prefer-offline", "--prefix", cache},
	} {
		if err := tool(step[0], step[1:]...); err != nil {
			return nil, err
		}
	}
	return []string{"sh", "-c", `cd "$0" && eval "exec $1"`, cache}, nil
})

// The servers run with their defaults, except for the address.
const (
	flask   = "bin/gunicorn --bind 127.0.0.1:$PORT flask_routes:app"
	fastAPI = "bin/uvicorn --port $PORT fastapi_routes:app"
	express = "node express_routes.mjs"
	django  = "bin/gunicorn --bind 127.0.0.1:$PORT django_routes:app"
	php     = "php -n -d display_errors=0 -S 127.0.0.1:$PORT php_routes.php"
)

// handlerRun matches the text that a handler prints. Threads can print on the same line.
var handlerRun = regexp.MustCompile(`order (\d+|undefined)( of acme| attempt \d)?`)

// workload is some orders for one route, and their expected result.
type workload struct {
	route        string
	orders, dead int
	headers      map[string]any
	// runs has the text that each run of an order prints after the id.
	runs []string
	// job is the duration of one run.
	job time.Duration
	// flags are passed to the sidecar.
	flags []string
	// causes has a part of the error of each group of dead letters.
	causes []string
}

func TestFrameworks(t *testing.T) {
	parallel(t)
	once, typed := []string{""}, map[string]any{"content-type": "application/json"}
	for name, server := range map[string]string{"Flask": flask, "FastAPI": fastAPI, "Express": express} {
		workloads := map[string]workload{
			"JSON":            {route: "/orders", orders: 5, runs: once, headers: typed},
			"no content type": {route: "/orders", orders: 5, runs: once},
			"gzip":            {route: "/orders", orders: 5, runs: once, headers: map[string]any{"content-encoding": "gzip"}},
			"underscore": {
				route: "/tenant", orders: 5, runs: []string{" of acme"},
				headers: map[string]any{"content-type": "application/json", "tenant_id": "acme"},
			},
			"exception": {
				route: "/failing", orders: 20, dead: 20, headers: typed, runs: []string{" attempt 1", " attempt 2", " attempt 3"},
			},
		}
		if server == flask {
			workloads["slow jobs"] = workload{route: "/slow", orders: 20, runs: once, headers: typed, job: 5 * time.Second}
		}
		for title, w := range workloads {
			t.Run(name+"/"+title, func(t *testing.T) {
				t.Parallel()
				w.check(t, server)
			})
		}
	}
}

func TestErrorPages(t *testing.T) {
	parallel(t)
	attempts := []string{" attempt 1", " attempt 2", " attempt 3"}
	healthy := workload{route: "/orders", orders: 5, runs: []string{""}}
	failing := workload{
		route: "/orders/failing", orders: 4, dead: 4, runs: attempts, causes: []string{"card declined", "ledger is closed"},
	}
	asText := failing
	asText.flags = []string{"--header", "Accept: text/plain"}
	for name, tt := range map[string]struct {
		server string
		workload
	}{
		"Django":                  {django, healthy},
		"Django's exception":      {django, failing},
		"Django's debug text":     {"env DEBUG=1 " + django, asText},
		"Django's debug page":     {"env DEBUG=1 " + django, failing},
		"PHP":                     {php, healthy},
		"PHP's exception":         {php, failing},
		"PHP without its setting": {strings.Replace(php, "-d display_errors=0", "", 1), failing},
		"PHP's exit": {
			php, workload{route: "/orders/exit", orders: 2, dead: 2, runs: attempts, causes: []string{"no database"}},
		},
		"PHP's syntax error": {php, workload{route: "/orders/syntax", orders: 2, dead: 2}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			tt.check(t, tt.server)
		})
	}
}

// check runs "redeliver consume", and counts in the application and at the broker.
func (w workload) check(t *testing.T, server string) {
	var messages []redeliver.Outgoing
	var want []string
	for id := range w.orders {
		body := fmt.Appendf(nil, `{"id":"%d"}`, id)
		if w.headers["content-encoding"] == "gzip" {
			body = compress(t, body)
		}
		messages = append(messages, redeliver.Outgoing{Body: body, Headers: w.headers})
		for _, run := range w.runs {
			want = append(want, fmt.Sprintf("order %d%s", id, run))
		}
	}
	command, dir := frameworks(t, server), t.TempDir()
	b := newBacklog(t, dir, messages...)

	ports, err := testproc.Ports(1)
	testkit.Must(t, err)
	port := strconv.Itoa(ports[0])
	url := "http://127.0.0.1:" + port
	app := serve(t, append([]string{"PORT=" + port, "HOME=" + dir, "PATH=" + os.Getenv("PATH")}, command...)...)
	ping := func() error {
		response, err := (&http.Client{Timeout: patience}).Get(url)
		if err != nil {
			return err
		}
		return response.Body.Close()
	}
	testkit.Must(t, app.Await(t.Context(), ping))

	consume := []string{b.env, tftest.CommandBinary(t), "consume", b.file, "--url", url + w.route}
	sidecar := serve(t, append(consume, w.flags...)...)
	b.drain(t, sidecar, patience+time.Duration(w.orders)*w.job, w.dead)
	testkit.Must(t, ping()) // gunicorn first runs any abandoned requests in its queue.
	got := handlerRun.FindAllString(app.Log(), -1)
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("got %d runs: %s\nwant %d: %s", len(got), strings.Join(got, ", "), len(want), strings.Join(want, ", "))
	}
	if w.causes != nil {
		b.checkGroups(t, w.causes)
	}
}

func compress(t *testing.T, body []byte) []byte {
	t.Helper()
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, err := w.Write(body)
	testkit.Must(t, err)
	testkit.Must(t, w.Close())
	return out.Bytes()
}

package sqslambda_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-lambda-go/lambda"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/sqslambda"
)

const envManifest, envPartial = "REDELIVER_TEST_LAMBDA_MANIFEST", "REDELIVER_TEST_LAMBDA_PARTIAL"

// TestMain runs the test binary as a Lambda function if a sandbox has started it.
func TestMain(m *testing.M) {
	text := os.Getenv(envManifest)
	if text == "" {
		os.Exit(m.Run())
	}
	manifest, err := redeliver.ParseManifest([]byte(text))
	if err != nil {
		log.Fatal(err)
	}
	cfg := sqslambda.Config{
		Manifest: manifest, Handler: redeliver.HandlerFunc(askTheTest),
		Consumer: redeliver.Config{Logger: slog.New(slog.DiscardHandler)},
	}
	if os.Getenv(envPartial) == "true" {
		cfg.Mappings = (&topic{doc: topology.ManifestOf(manifest), reports: true}).mappings()
	}
	function, err := sqslambda.Open(context.Background(), cfg)
	if err != nil {
		log.Fatal(err)
	}
	lambda.Start(function.Handle)
}

// askTheTest reports a call to the test, which chooses the outcome.
func askTheTest(ctx context.Context, m *redeliver.Message) redeliver.Outcome {
	address := "http://" + os.Getenv("AWS_LAMBDA_RUNTIME_API") + "/call"
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, address, bytes.NewReader(m.Body))
	if err != nil {
		return redeliver.Retry(err)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return redeliver.Retry(err)
	}
	defer response.Body.Close()
	if m.Body, err = io.ReadAll(response.Body); err != nil {
		return redeliver.Retry(err)
	}
	return obey(ctx, m)
}

// onFaux is a topic on fauxqs. Its role reaches the emulator through a proxy that enforces the role's policy.
func onFaux(t *testing.T, options ...option) (p *topic, roleEndpoint string) {
	t.Helper()
	s := sqstest.Faux(t)
	id := sqstopology.Identity{Topic: sqstest.UniqueName(t), Region: s.Region(), Account: s.Account()}
	p = newTopic(t, s.Client(t), id, s.Endpoint(), options...)
	type statement struct{ Action, Resource []string }
	var policy struct{ Statement []statement }
	if err := json.Unmarshal([]byte(p.policy()), &policy); err != nil {
		t.Fatal(err)
	}
	emulator := httputil.NewSingleHostReverseProxy(must(url.Parse(s.Endpoint()))(t))
	emulator.ErrorLog = log.New(io.Discard, "", 0) // killed functions abort their requests
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var in struct{ QueueURL string }
		body, err := io.ReadAll(r.Body)
		if err != nil || json.Unmarshal(body, &in) != nil {
			panic(http.ErrAbortHandler)
		}
		action := "sqs:" + strings.TrimSuffix(strings.TrimPrefix(r.Header.Get("X-Amz-Target"), "AmazonSQS."), "Batch")
		arn := s.QueueARN(path.Base(in.QueueURL))
		if !slices.ContainsFunc(policy.Statement, func(s statement) bool {
			return slices.Contains(s.Action, action) && slices.Contains(s.Resource, arn)
		}) {
			t.Errorf("the role lacks %s on %s", action, arn)
			w.WriteHeader(http.StatusForbidden)
			return
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		emulator.ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)
	p.role = s.Client(t, func(o *sqs.Options) { o.BaseEndpoint = &proxy.URL })
	return p, proxy.URL
}

// sandbox is a Lambda runtime API on loopback, and the process of its function.
type sandbox struct {
	*topic
	env     []string
	timeout time.Duration
	// ready takes a channel from the process when it asks for an event.
	ready   chan chan []byte
	results chan result
	crashes chan struct{}

	kill   context.CancelFunc // nil without a process
	exited chan struct{}
}

type result struct {
	invocation string
	failed     bool
	response   events.SQSEventResponse
}

// newSandbox serves the runtime API. answer returns a word for [obey], or "crash" to have the process killed.
func newSandbox(p *topic, endpoint string, partial bool, answer func(body string) string) *sandbox {
	s := &sandbox{
		topic: p, timeout: 5 * time.Second,
		ready: make(chan chan []byte), results: make(chan result), crashes: make(chan struct{}),
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /2018-06-01/runtime/invocation/next", func(w http.ResponseWriter, r *http.Request) {
		next := make(chan []byte, 2)
		select {
		case s.ready <- next:
			w.Header().Set("Lambda-Runtime-Aws-Request-Id", string(<-next))
			w.Header().Set("Lambda-Runtime-Deadline-Ms", strconv.FormatInt(time.Now().Add(s.timeout).UnixMilli(), 10))
			_, _ = w.Write(<-next)
		case <-r.Context().Done():
		}
	})
	mux.HandleFunc("POST /2018-06-01/runtime/invocation/{id}/{kind}", func(w http.ResponseWriter, r *http.Request) {
		got := result{invocation: r.PathValue("id")}
		body, err := io.ReadAll(r.Body)
		got.failed = err != nil || r.PathValue("kind") != "response" || json.Unmarshal(body, &got.response) != nil
		select {
		case s.results <- got:
			w.WriteHeader(http.StatusAccepted)
		case <-r.Context().Done():
		}
	})
	mux.HandleFunc("POST /call", func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			panic(http.ErrAbortHandler)
		}
		word := answer(string(body))
		if word == "crash" {
			select {
			case s.crashes <- struct{}{}:
			case <-r.Context().Done():
			}
			panic(http.ErrAbortHandler)
		}
		_, _ = io.WriteString(w, word)
	})
	api := httptest.NewServer(mux)
	p.t.Cleanup(func() { s.stop(); api.Close() })
	s.env = []string{
		envManifest + "=" + string(p.doc.Encode()), fmt.Sprint(envPartial, "=", partial),
		"AWS_LAMBDA_RUNTIME_API=" + api.Listener.Addr().String(),
		"AWS_ENDPOINT_URL=" + endpoint, "AWS_ENDPOINT_URL_STS=" + endpoint,
		"AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=test", "AWS_EC2_METADATA_DISABLED=true",
		"HOME=" + p.t.TempDir(),
	}
	return s
}

func (s *sandbox) start() {
	ctx, kill := context.WithCancel(s.t.Context())
	cmd := exec.CommandContext(ctx, os.Args[0])
	cmd.Env, cmd.Stderr = s.env, s.t.Output()
	exited := make(chan struct{})
	s.kill, s.exited = kill, exited
	go func() { _ = cmd.Run(); close(exited) }() // it ends by a kill, and invoke reports any other end
}

func (s *sandbox) stop() {
	if s.kill != nil {
		s.kill()
		<-s.exited
		s.kill = nil
	}
}

// invoke passes a batch to the function, and acts on the result as Lambda does. It reports whether it killed the
// process, after a crash or at the deadline.
func (s *sandbox) invoke(batch []types.Message) (killed bool) {
	if s.kill == nil {
		s.start()
	}
	id := strconv.FormatInt(time.Now().UnixNano(), 10)
	for timeout := (<-chan time.Time)(nil); ; {
		select {
		case next := <-s.ready:
			next <- []byte(id)
			next <- s.payload(batch)
			timeout = time.After(s.timeout)
			continue
		case got := <-s.results:
			if got.invocation != id {
				continue
			}
			if !got.failed {
				s.succeed(batch, got.response)
			}
			return false
		case <-s.exited:
			s.t.Error("the function exited")
		case <-s.crashes:
		case <-timeout:
		}
		s.stop()
		return true
	}
}

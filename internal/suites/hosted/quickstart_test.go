package hosted_test

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

func TestMain(m *testing.M) {
	testtier.OnServers()
	tftest.Main(m)
}

const config = `
provider "redeliver" {}

resource "redeliver_%[1]s_dead_letter_queue" "a" {
  topic = %[2]q
  %[3]s
}

resource "redeliver_%[1]s_topic" "a" {
  name              = %[2]q
  dead_letter_queue = redeliver_%[1]s_dead_letter_queue.a.name
  retry             = { delays = ["1s"], max_retries = 1 }
  %[4]s
}

output "manifest" { value = redeliver_%[1]s_topic.a.manifest }
`

func TestQuickstart(t *testing.T) {
	t.Parallel()
	for name, start := range profiles {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := start(t)
			q := &quickstart{t: t, calls: map[string][]time.Time{}}
			q.terraform = tftest.NewCLI(t, fmt.Sprintf(config, s.broker, s.topic, s.queueSettings, s.topicSettings))
			q.terraform.Setenv(s.env...)
			if s.refusal != "" {
				tftest.Expect(t, q.terraform.PlanFails(), "Error", s.refusal)
				if s.commandRefuses {
					tftest.Expect(t, q.run(2, "status"), s.refusal)
				}
				return
			}
			q.follow(s)
		})
	}
}

func TestKafkaWithoutIncrementalAlterConfigsRefusesOnlyAnEdit(t *testing.T) {
	t.Parallel()
	versions := maps.Clone(serverlessVersions)
	delete(versions, kmsg.IncrementalAlterConfigs)
	s := kafkaWith(t, limits{versions: versions})
	terraform := tftest.NewCLI(t, fmt.Sprintf(config, s.broker, s.topic, "", `retention = "7d"`))
	terraform.Setenv(s.env...)
	tftest.Expect(t, terraform.Apply(), "2 added")

	terraform.Edit(`"7d"`, `"8d"`)
	tftest.Expect(t, terraform.PlanFails(), "Error", "IncrementalAlterConfigs for an edit")

	terraform.Edit(`"8d"`, `"7d"`)
	tftest.Expect(t, terraform.Plan(), "No changes")
}

type quickstart struct {
	t         *testing.T
	terraform *tftest.CLI

	mu    sync.Mutex
	calls map[string][]time.Time
}

func (q *quickstart) follow(s service) {
	t := q.t
	tftest.Expect(t, q.terraform.Apply(), "2 added")
	q.terraform.Write("a.json", q.terraform.Must("output", "-raw", "manifest"))
	plan := q.terraform.Plan()
	tftest.Expect(t, plan, "No changes")
	tftest.ExpectNot(t, plan, "was not checked", "policy")
	q.run(s.verifyCode, "verify", "a.json")

	// A Kafka client compresses only what gets smaller.
	padding := strings.Repeat(" ", 2000)
	q.terraform.Write("in.jsonl", `["good"`+padding+"]\n"+`["bad"`+padding+"]\n")
	q.run(0, "publish", "a.json", "--jsonl", "in.jsonl")

	app := httptest.NewServer(http.HandlerFunc(q.handle))
	defer app.Close()
	sidecar := q.command("consume", "a.json", "--url", app.URL)
	sidecar.Stderr = t.Output()
	testkit.Must(t, sidecar.Start())
	q.awaitCalls(2)
	testkit.WaitFor(t, func() (bool, string) {
		out := q.run(0, "dlq", "inspect", "a.json")
		return strings.Contains(out, "bad"), out
	})
	tftest.Expect(t, q.run(0, "dlq", "replay", "a.json"), "1 replayed")
	q.awaitCalls(3)
	testkit.Must(t, sidecar.Process.Signal(os.Interrupt))
	testkit.Must(t, sidecar.Wait())
	if good, bad := q.calls["good"], q.calls["bad"]; len(good) != 1 || len(bad) != 3 ||
		bad[1].Sub(bad[0]) < 800*time.Millisecond {
		t.Errorf("the calls are %v, want one, and three with a second before the retry, less the jitter", q.calls)
	}
	tftest.Expect(t, q.terraform.Must("destroy", "-no-color", "-auto-approve"), "2 destroyed")
}

// handle fails the message "bad" until it is replayed.
func (q *quickstart) handle(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	name := strings.Trim(string(body), `[]" `)
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.calls[name] = append(q.calls[name], time.Now()); name == "bad" && len(q.calls[name]) <= 2 {
		w.WriteHeader(http.StatusInternalServerError)
	}
}

func (q *quickstart) awaitCalls(bad int) {
	q.t.Helper()
	testkit.WaitFor(q.t, func() (bool, string) {
		q.mu.Lock()
		defer q.mu.Unlock()
		return len(q.calls["good"]) > 0 && len(q.calls["bad"]) >= bad, fmt.Sprint(q.calls)
	})
}

func (q *quickstart) command(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(q.t.Context(), tftest.CommandBinary(q.t), args...)
	cmd.Dir, cmd.Env = q.terraform.Dir, q.terraform.Env
	return cmd
}

// run runs the command, which must end with an exit code.
func (q *quickstart) run(code int, args ...string) string {
	q.t.Helper()
	cmd := q.command(args...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != code {
		q.t.Fatalf("redeliver %s: %v, want exit code %d\n%s", strings.Join(args, " "), err, code, out)
	}
	return string(out)
}

package consume

import (
	"net/http"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/commandtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// between returns the text between two marks in a file of the repository.
func between(t *testing.T, file, from, to string) string {
	t.Helper()
	raw, err := os.ReadFile("../../../" + file)
	testkit.Must(t, err)
	_, rest, _ := strings.Cut(string(raw), from)
	text, _, found := strings.Cut(rest, to)
	if !found {
		t.Fatalf("%s lacks %q", file, from)
	}
	return text
}

// documented returns the permissions in a row of the guide.
func documented(t *testing.T, row string) []string {
	t.Helper()
	return strings.Fields(strings.ReplaceAll(between(t, "templates/guides/alerts.md", row+" | `", "`"), `\|`, "|"))
}

func (f *fixture) readOnlyShell() (_ *commandtest.Shell, discover string) {
	env, discover := f.readOnly()
	shell := commandtest.New(f.t, "hunter2")
	shell.Dir = f.dir
	shell.SetEnv(slices.Concat(f.env, env)...)
	return shell, discover
}

func TestExporterWithAReadOnlyUser(t *testing.T) {
	t.Parallel()
	onEachBroker(t, func(t *testing.T, b broker) {
		t.Helper()
		f := newFixture(t, b, spec{retries: 1, delay: 10 * time.Minute})
		shell, discover := f.readOnlyShell()
		e, name := shell.Listen("orders.json"), topology.ManifestOf(f.manifest).Topic
		e.AwaitBacklog(name, 0, 0)
		e.Await("/metrics", `problems{.*} 0$`, `drifted_objects{.*} 0$`, `^redeliver_status_unchecked 0$`)

		f.publish(append(numbers(0, 20), "dead", "retry1", "retry2")...)
		e.AwaitBacklog(name, 23, 23)
		e.Await("/metrics", `problems{.*} 1$`)

		f.serve(func(w http.ResponseWriter, r request) {
			switch strings.TrimRight(r.body, "123") {
			case "dead":
				w.WriteHeader(http.StatusUnprocessableEntity)
			case "retry":
				w.WriteHeader(http.StatusInternalServerError)
			case "slow":
				<-t.Context().Done()
			}
		})
		f.start("--reject-on=422", "--timeout=5m", "--workers=8")
		e.AwaitBacklog(name, 1, 2)
		const deadLetter = `^redeliver_queue_messages{.*role="dead_letter"} 1$`
		e.Await("/metrics", deadLetter, `problems{.*} 0$`)

		f.publish("slow1", "slow2", "slow3")
		f.untilMetric("running", 3)
		e.Await("/backlog/"+name, `:3,"unsettled":5,"counts_running":true|:1,"unsettled":5,"counts_running":false`)
		testkit.Must(t, e.Cmd.Process.Signal(syscall.SIGTERM))
		testkit.Must(t, e.Cmd.Wait())

		e = shell.Listen(discover)
		e.Await("/backlog/"+name, `"unsettled":5,`)
		if text := e.Await("/metrics", deadLetter, `_unchecked 0$`); strings.Contains(text, "drifted_objects{") {
			t.Errorf("drift is known without a manifest:\n%s", text)
		}
		f.untilDead("dead")
		if f.kill != nil {
			f.kill()
			e.Await("/backlog/"+name, "^503 no recent poll")
		}
	})
}

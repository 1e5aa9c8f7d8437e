package consume

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
)

const monitoring = "../../../monitoring/"

func needPrometheus(t *testing.T) {
	t.Helper()
	testtier.Slow(t)
	testtier.Program(t, "prometheus", "prometheus")
}

func TestStatusRules(t *testing.T) {
	t.Parallel()
	needPrometheus(t)
	cmd := exec.CommandContext(t.Context(), "promtool", "test", "rules", monitoring+"status.test.yml",
		monitoring+"environments.test.yml")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("promtool: %v\n%s", err, out)
	}
}

func TestPrometheusAlertsOnOneDeadLetter(t *testing.T) {
	t.Parallel()
	needPrometheus(t)
	f := newFixture(t, onRedis, spec{retries: 1})
	f.serve(func(w http.ResponseWriter, r request) {
		if r.body == "dead" {
			w.WriteHeader(http.StatusUnprocessableEntity)
		}
	})
	f.publish("dead")
	f.start("--reject-on=422")
	f.untilDead("dead")
	f.stop()
	f.publish("waits")
	shell, _ := f.readOnlyShell()
	e := shell.Listen("orders.json")

	rules, err := os.ReadFile(monitoring + "status.rules.yml")
	testkit.Must(t, err)
	shell.Write("status.rules.yml", rules)
	config := between(t, "templates/guides/alerts.md", "```yaml", "```")
	shell.Write("prometheus.yml", []byte("global: {scrape_interval: 3s, evaluation_interval: 1s}"+
		strings.Replace(config, "redeliver-status:9464", e.Address, 1)))
	ports, err := testproc.Ports(1)
	testkit.Must(t, err)
	address := fmt.Sprint("127.0.0.1:", ports[0])
	prometheus, err := testproc.Start(filepath.Join(f.dir, "prometheus.log"), "prometheus",
		"--web.listen-address="+address, "--config.file="+filepath.Join(f.dir, "prometheus.yml"),
		"--storage.tsdb.path="+t.TempDir())
	testkit.Must(t, err)
	defer prometheus.Stop(os.Kill)
	hasData := func(query string) {
		t.Helper()
		testkit.Must(t, prometheus.Await(t.Context(), func() error {
			answer := shell.Get("http://" + address + "/api/v1/query?query=" + url.QueryEscape(query))
			if !strings.Contains(answer, `"value":`) {
				return fmt.Errorf("%s has no data: %s", query, answer)
			}
			return nil
		}))
	}
	hasData(`ALERTS{alertname="RedeliverDeadLettersExist",alertstate="firing",redeliver_queue="{orders}-dlq"}`)
	hasData(`count(ALERTS{alertstate="firing"}) == 1`)
	for _, selector := range regexp.MustCompile(`redeliver_(queue|topic|status)_\w+({.*?})?`).FindAll(rules, -1) {
		if string(selector) != "redeliver_topic_refusing" { // only a full broker has it: see suites/commandsearch
			hasData(string(selector))
		}
	}

	raw, err := os.ReadFile(monitoring + "grafana.json")
	testkit.Must(t, err)
	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	if testkit.Must(t, json.Unmarshal(raw, &dashboard)); len(dashboard.Panels) == 0 {
		t.Error("the dashboard has no panels")
	}
	for _, panel := range dashboard.Panels {
		hasData(strings.NewReplacer("$topic", "orders", "$namespace", ".*").Replace(panel.Targets[0].Expr))
	}

	lint := exec.CommandContext(t.Context(), "promtool", "check", "metrics")
	lint.Stdin = strings.NewReader(strings.TrimPrefix(e.Await("/metrics", "drifted_objects{"), "200 "))
	if out, err := lint.CombinedOutput(); err != nil {
		t.Errorf("promtool: %v\n%s", err, out)
	}
	for _, file := range []string{"monitoring/scaledobject.yml", "templates/guides/alerts.md"} {
		e.Await(between(t, file, "svc:9464", "\n"), `"`+between(t, file, "valueLocation: ", "\n")+`":1,`)
	}
}

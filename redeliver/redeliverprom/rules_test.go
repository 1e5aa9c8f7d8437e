package redeliverprom_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redeliverprom"
)

const rulesTest = `rule_files: [rules.yml]
tests:
  - interval: 1m
    input_series: [%s]
    promql_expr_test:
      - expr: group by (alertname, redeliver_topic) (ALERTS{alertstate="firing"})
        eval_time: 19m
        exp_samples: [%s]
`

// Every alert must fire for a broken topic, and none for a healthy topic.
func TestAlertRules(t *testing.T) {
	t.Parallel()
	testtier.Program(t, "prometheus", "promtool")
	rules, err := os.ReadFile("../../monitoring/prometheus.rules.yml")
	testkit.Must(t, err)

	var alerts strings.Builder
	for _, match := range regexp.MustCompile(`- alert: (\w+)`).FindAllSubmatch(rules, -1) {
		fmt.Fprintf(&alerts, `{labels: '{alertname=%q, redeliver_topic="broken"}', value: 1},`, match[1])
	}
	test := fmt.Appendf(nil, rulesTest, recordReplica(t, "a")+recordReplica(t, "b"), &alerts)

	promtool := exec.CommandContext(t.Context(), "promtool", "test", "rules", "test.yml")
	promtool.Dir = t.TempDir()
	testkit.Must(t, os.WriteFile(filepath.Join(promtool.Dir, "rules.yml"), rules, 0o600))
	testkit.Must(t, os.WriteFile(filepath.Join(promtool.Dir, "test.yml"), test, 0o600))
	if out, err := promtool.CombinedOutput(); err != nil {
		t.Fatalf("promtool: %v\n%s", err, out)
	}
}

// recordReplica returns twenty scrapes of a collector as promtool's input series.
func recordReplica(t *testing.T, instance string) string {
	t.Helper()
	c := redeliverprom.New(redeliverprom.Config{})
	healthy := redeliver.Stats{Running: 1}
	broken := redeliver.Stats{Running: 1, SetAsideFailures: map[string]uint64{}}
	watch(c, "healthy", &healthy, redeliver.Health{Status: redeliver.HealthOK, Policy: "same"})
	watch(c, "broken", &broken, redeliver.Health{Status: redeliver.HealthDown, Policy: instance})
	// A healthy publisher must not hide that the consumers are down.
	c.WatchPublisher(redeliver.WatchedPublisher{
		System: "rabbitmq", VHost: "/", Topic: "broken", Health: redeliver.NewGroup().Health,
	})

	values := map[string]string{}
	for range 20 {
		healthy.Handled++
		broken.HeldFull++
		broken.HoldQueueMissing++
		broken.SetAsideFailures["dlq"]++
		broken.DeadLettered += 20

		for _, sample := range scrape(t, c) {
			series, value, _ := strings.Cut(sample, "}")
			values[series] += value
		}
	}

	var input strings.Builder
	for series, list := range values {
		fmt.Fprintf(&input, `{series: '%s,instance=%q}', values: %q},`, series, instance, strings.TrimSpace(list))
	}
	return input.String()
}

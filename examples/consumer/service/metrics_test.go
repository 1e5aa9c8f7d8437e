package main

import (
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"regexp"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redeliverotel"
)

const monitoring = "../../../monitoring/"

// TestAlertRulesUseExportedNames: a rule with a misspelled metric or label would never fire.
func TestAlertRulesUseExportedNames(t *testing.T) {
	t.Parallel()
	meters, handler, err := prometheusMeters()
	if err != nil {
		t.Fatal(err)
	}
	telemetry, err := redeliverotel.New(redeliverotel.Config{MeterProvider: meters})
	if err != nil {
		t.Fatal(err)
	}
	telemetry.Watch(redeliver.Watched{
		System: "rabbitmq", VHost: "/", Topic: "orders", Queue: "orders",
		Stats:  func() redeliver.Stats { return redeliver.Stats{SetAsideFailures: map[string]uint64{"orders-dlq": 1}} },
		Health: func() redeliver.Health { return redeliver.Health{} },
	})
	scrape := httptest.NewRecorder()
	handler.ServeHTTP(scrape, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics", nil))
	rules, err := os.ReadFile(monitoring + "prometheus.rules.yml")
	if err != nil {
		t.Fatal(err)
	}
	names := regexp.MustCompile(`\b(redeliver|messaging)_\w+`).FindAll(rules, -1)
	if len(names) < 10 {
		t.Fatalf("the rules have only %d names", len(names))
	}
	for _, name := range names {
		if !regexp.MustCompile(`\b` + string(name) + `[{=]`).Match(scrape.Body.Bytes()) {
			t.Errorf("the rules use %s, which is not exported", name)
		}
	}
}

func TestAlertRules(t *testing.T) {
	t.Parallel()
	promtool := testtier.Program(t, "prometheus", "promtool")
	if out, err := exec.CommandContext(t.Context(), promtool, "test", "rules", monitoring+"prometheus.test.yml").CombinedOutput(); err != nil {
		t.Fatalf("promtool: %v\n%s", err, out)
	}
}

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
)

// TestMain serves the idle provider where terraform started this program.
func TestMain(m *testing.M) {
	testtier.OnServers()
	if isPlugin() {
		if err := serveIdle(); err != nil {
			panic(err)
		}
		return
	}
	os.Exit(m.Run())
}

// TestSmoke measures so few topics that the figures mean nothing, so that the benchmark still works when somebody wants
// it. What it counts means something: a plan without changes does not ask more for more.
func TestSmoke(t *testing.T) {
	t.Parallel()
	testtier.Full(t)
	rmqtest.Shared(t)
	testtier.Require(t, testtier.Terraform)
	dir := t.TempDir()
	o := options{
		provider: filepath.Join(dir, "terraform-provider-redeliver"), terraform: os.Getenv("TF_ACC_TERRAFORM_PATH"),
		topics: 5, parallelism: 10, withoutAMQP: true, retryDelay: 5 * time.Second,
	}
	if o.terraform == "" {
		o.terraform = "terraform"
	}
	build := exec.CommandContext(t.Context(), "go", "build", "-C", "../..", "-o", o.provider)
	if text, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	report, err := run(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]float64{}
	for _, f := range report.Figures {
		if got[f.Name] = f.Value; f.Unit == "" || f.Value <= 0 || f.Baseline <= 0 {
			t.Errorf("%s was not measured: %+v", f.Name, f)
		}
	}
	for _, name := range []string{"plan_requests", "apply_wall", "plan_wall", "peak_memory"} { // others read these
		if got[name] == 0 {
			t.Errorf("%s is not among the results: %v", name, got)
		}
	}
	if got["plan_requests"] > goalRequests {
		t.Errorf("a plan without changes sent %.0f requests, want at most %d", got["plan_requests"], goalRequests)
	}
	o.planOnly = true // it fails if the replicated state or objects differ from the configuration
	if _, err := run(t.Context(), o); err != nil {
		t.Fatalf("-plan-only: %v", err)
	}
}

package main

import (
	"os"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
)

func TestMain(m *testing.M) {
	testtier.OnServers()
	m.Run()
}

// TestSmoke plays every scene so fast that the figures mean nothing.
func TestSmoke(t *testing.T) {
	t.Parallel()
	testtier.Full(t)
	o := options{brokers: allBrokers(), rabbitMQ: os.Getenv(rmqtest.EnvVersion), second: 20 * time.Millisecond}
	report, err := measureScenarios(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	if want := len(starters) * len(scenarios); len(report.Figures) != want {
		t.Errorf("got %d figures, want %d", len(report.Figures), want)
	}
	for _, f := range report.Figures {
		if f.Value == 0 || f.Baseline <= 0 {
			t.Errorf("%+v was not measured", f)
		}
	}
}

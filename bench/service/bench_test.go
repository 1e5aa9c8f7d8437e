package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/bench/results"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
)

// TestSmoke plays every scene so fast that the figures mean nothing.
func TestSmoke(t *testing.T) {
	t.Parallel()
	testtier.Full(t)
	o := options{
		brokers: allBrokers(), rabbitMQ: os.Getenv(rmqtest.EnvVersion), second: 20 * time.Millisecond,
		output: filepath.Join(t.TempDir(), "service.json"),
	}
	var table strings.Builder
	if err := run(t.Context(), o, &table); err != nil {
		t.Fatalf("%v\n%s", err, &table)
	}
	text, err := os.ReadFile(o.output)
	if err != nil {
		t.Fatal(err)
	}
	var figures []results.Figure
	if err := json.Unmarshal(text, &figures); err != nil {
		t.Fatal(err)
	}
	if want := len(starters) * len(scenarios); len(figures) != want {
		t.Errorf("got %d figures, want %d", len(figures), want)
	}
	for _, f := range figures {
		if f.Value == 0 || f.Baseline <= 0 || !strings.Contains(table.String(), f.Name) {
			t.Errorf("%+v was not measured, or is not in the table:\n%s", f, &table)
		}
	}
}

package main

import (
	"regexp"
	"slices"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
)

func TestMain(m *testing.M) {
	testtier.OnServers()
	m.Run()
}

// TestSmoke measures everything once, with so few messages that the figures mean
// nothing, so that the benchmark still works when somebody wants it.
func TestSmoke(t *testing.T) {
	t.Parallel()
	testtier.Full(t)
	b := rmqtest.Shared(t)
	o := options{
		Options: harness.Options{Messages: 200, Runs: 1}, url: b.AMQPURL(rmqtest.VHost(t, b)), heldCount: 1000,
	}
	report, err := o.measure(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, r := range report.Figures {
		names = append(names, r.Name)
		if r.Unit == "" || r.Baseline <= 0 || r.Ratio <= 0 {
			t.Errorf("%s was not measured: %+v", r.Name, r)
		}
	}
	// Others read these.
	for _, name := range []string{
		"ack_coalesced_p100_w8", "ack_coalesced_p1000_w1", "ack_coalesced_p1000_w8", "ack_coalesced_p1000_w64",
		"ack_each_p1000_w8", "allocs_per_message", "republish_retry", "held_10000_bytes",
	} {
		if !slices.Contains(names, name) {
			t.Errorf("%s is not among the results: %q", name, names)
		}
	}
}

func TestOnly(t *testing.T) {
	t.Parallel()
	tests := map[string][]string{
		"^ack_coalesced_p1000_w8$": {"ack_coalesced_p1000_w8"},
		"^allocs_per_message$":     {"allocs_per_message"},
		"p100_":                    {"ack_coalesced_p100_w1", "ack_coalesced_p100_w8", "ack_coalesced_p100_w64", "ack_each_p100_w8"},
		"nothing":                  nil,
	}
	for only, want := range tests {
		var got []string
		for _, c := range selectCases(regexp.MustCompile(only)) {
			for _, f := range c.figures {
				got = append(got, f.name)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("-only %s measures %q, want %q", only, got, want)
		}
	}
}

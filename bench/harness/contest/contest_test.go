package contest

import (
	"context"
	"regexp"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
)

func TestMeasure(t *testing.T) {
	t.Parallel()
	runs := 0
	consumer := func(name string, extraCalls int) Consumer {
		fill := func(context.Context, int) error { runs++; return nil }
		return Consumer{name, fill, func(_ context.Context, m *Meter) error {
			for range m.Messages + extraCalls {
				m.Handle()
			}
			return nil
		}}
	}
	library := consumer("library", 0)
	o := harness.Options{Messages: 3, Runs: 1, Only: regexp.MustCompile("^1ms")}
	figures, err := Measure(t.Context(), o, Ratios(library, consumer("peer", 0), consumer("bare", 0), Consumer{}))
	if err != nil || runs != 3 || len(figures) != 2 || figures[0].Name != "1ms: library / peer" {
		t.Errorf("got %+v from %d runs, %v", figures, runs, err)
	}
	for _, c := range []Consumer{consumer("loses a message", -1), consumer("repeats a message", 1)} {
		if _, err := Measure(t.Context(), o, []Ratio{{Work, library, c}}); err == nil {
			t.Errorf("a consumer that %s was measured", c.Name)
		}
	}
}

package harness

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestRounds(t *testing.T) {
	t.Parallel()
	// Each sample is the number of its run, which shows the order.
	for limit, want := range map[time.Duration][][]int{
		0: {{1, 4, 5}, {2, 3, 6}}, time.Hour: {{1, 4, 5}, {2, 3, 6}}, time.Nanosecond: {{1}, {2}},
	} {
		runs := 0
		count := Case[int]{"count", func(context.Context) (int, error) { runs++; return runs, nil }}
		got, err := Rounds(t.Context(), Options{Runs: 3, Limit: limit}, count, count)
		if err != nil || !slices.EqualFunc(got, want, slices.Equal) {
			t.Errorf("limit %s: got %v, %v, want %v", limit, got, err, want)
		}
	}
}

func TestSized(t *testing.T) {
	t.Parallel()
	o := Options{Messages: 10, Runs: 2, MinTime: 2 * time.Second}
	for _, each := range []time.Duration{time.Microsecond, time.Millisecond} {
		var total time.Duration
		got, err := Rounds(t.Context(), o, Sized(o, "sized", func(_ context.Context, n int) (int, time.Duration, error) {
			total += time.Duration(n) * each
			return n, time.Duration(n) * each, nil
		}))
		if err != nil || time.Duration(slices.Min(got[0]))*each < o.MinTime || total > 4*o.MinTime {
			t.Errorf("%s a message: got sizes %v in %s, %v", each, got, total, err)
		}
	}
}

func TestFigures(t *testing.T) {
	t.Parallel()
	f := Compare("", "", []float64{90, 99, 40}, []float64{100, 100, 50}).RatioAtLeast(0.95)
	if f.Value != 90 || f.Ratio != 0.9 || f.Goal != "ratio at least 0.95: MISSED" {
		t.Errorf("got %+v", f)
	}
	f = Difference("", "", []float64{28, 30, 29}, []float64{27, 27, 26}).AtMost(3)
	if f.Value != 3 || f.Goal != "at most 3: reached" {
		t.Errorf("got %+v", f)
	}
	if f = Single("", "", 1, 0).AtMost(0); f.Ratio != 0 || f.Goal != "" {
		t.Errorf("without a baseline and a goal, got %+v", f)
	}
	if m := median([]float64{4, 1, 3, 2}); m != 2.5 {
		t.Errorf("the median of 1, 2, 3, 4 is %g", m)
	}
}

func TestFlags(t *testing.T) {
	t.Parallel()
	for args, isValid := range map[string]bool{"-runs 1 -messages 1": true, "-runs 0": false, "-messages 0": false} {
		o := Options{Messages: 10, Runs: 3}
		if err := o.parse(flag.NewFlagSet("", flag.ContinueOnError), strings.Fields(args)); (err == nil) != isValid {
			t.Errorf("%s: got %v", args, err)
		}
	}
}

func TestResultsFile(t *testing.T) {
	t.Parallel()
	o := Options{Output: filepath.Join(t.TempDir(), "results.json")}
	measure := func(value float64, err error) error {
		return o.run(func(context.Context) (Report, error) {
			return Report{"a test", []Figure{Single("speed", "m/s", value, 2)}}, err
		})
	}
	if err := errors.Join(measure(1, nil), measure(4, io.EOF)); !errors.Is(err, io.EOF) {
		t.Fatalf("got %v, want the measurement's error", err)
	}
	text, err := os.ReadFile(o.Output)
	var got [1]record
	if err := errors.Join(err, json.Unmarshal(text, &got)); err != nil {
		t.Fatal(err)
	}
	if r := got[0]; r.Ratio != 0.5 || r.Setting != "a test" || !strings.Contains(r.Machine, runtime.Version()) {
		t.Errorf("got %+v, want the measurement that succeeded", r)
	}
}

func TestPeakMemory(t *testing.T) {
	t.Parallel()
	if peak := PeakMemory(os.Getpid()); runtime.GOOS == "linux" && peak < 1<<20 {
		t.Errorf("this process has %g bytes", peak)
	}
}

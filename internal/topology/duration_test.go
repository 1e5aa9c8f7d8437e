package topology

import (
	"encoding/json"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/topologytest"
)

func TestParseDuration(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		in        string
		want      time.Duration
		canonical string
	}{
		{"500ms", 500 * time.Millisecond, "500ms"},
		{"5s", 5 * time.Second, "5s"},
		{"2m", 2 * time.Minute, "2m"},
		{"1h30m", 90 * time.Minute, "1h30m"},
		{"1d", 24 * time.Hour, "1d"},
		{"0s", 0, "0s"},
		{"0d0ms", 0, "0s"},
		{"90s", 90 * time.Second, "1m30s"},
		{"60m", time.Hour, "1h"},
		{"24h", Day, "1d"},
		{"1500ms", 1500 * time.Millisecond, "1s500ms"},
		{"007s", 7 * time.Second, "7s"},
		{"1d2h3m4s5ms", Day + 2*time.Hour + 3*time.Minute + 4*time.Second + 5*time.Millisecond, "1d2h3m4s5ms"},
		{"1.5s", 1500 * time.Millisecond, "1s500ms"},
		{".5h", 30 * time.Minute, "30m"},
		{"4.35m", 261 * time.Second, "4m21s"}, // not exact as a float
		{" +5 s\n", 5 * time.Second, "5s"},
		{"5\u00a0S", 5 * time.Second, "5s"},
		{"5min", 5 * time.Minute, "5m"},
		{"5MIN", 5 * time.Minute, "5m"},
		{"250MS", 250 * time.Millisecond, "250ms"},
		{"1 Hour 30 minutes", 90 * time.Minute, "1h30m"},
		{"1H30M", 90 * time.Minute, "1h30m"},
		{"2 weeks", 14 * Day, "14d"},
		{"2000µs", 2 * time.Millisecond, "2ms"},
		{"PT5M", 5 * time.Minute, "5m"},
		{"P1DT0.5S", Day + 500*time.Millisecond, "1d500ms"},
		{"01:02:03", time.Hour + 2*time.Minute + 3*time.Second, "1h2m3s"},
		{"106751d23h47m16s854ms", math.MaxInt64 / time.Millisecond * time.Millisecond, "106751d23h47m16s854ms"},
	} {
		t.Run(tc.in, func(t *testing.T) {
			t.Parallel()
			got, err := ParseDuration(tc.in)
			if err != nil || got != tc.want {
				t.Fatalf("ParseDuration = %v, %v; want %v", got, err, tc.want)
			}
			if text := FormatDuration(got); text != tc.canonical {
				t.Errorf("FormatDuration = %q, want %q", text, tc.canonical)
			}
			if again, err := ParseDuration(tc.canonical); err != nil || again != got {
				t.Errorf("round trip = %v, %v", again, err)
			}
		})
	}
}

func TestParseDurationRefuses(t *testing.T) {
	t.Parallel()
	for in, why := range map[string]string{
		"":                             "is empty",
		" ":                            "is empty",
		"5":                            "5 has no unit and could mean seconds or milliseconds",
		"1.5":                          "1.5 has no unit",
		"1h30":                         "30 has no unit",
		"5M":                           `"M" could mean minutes or months`,
		"5 M":                          `"M" could mean minutes or months`,
		"P5M":                          `"M" could mean minutes or months`,
		"1:30":                         "could mean hours and minutes, or minutes and seconds",
		"1,500s":                       "comma could mark decimals, thousands or a list",
		"1m, 30s":                      "comma could mark",
		"1 month":                      "no fixed length",
		"1y":                           "no fixed length",
		"-5s":                          "is negative",
		"s":                            `expected a number at "s"`,
		"PT":                           "expected a number",
		"1.2.3s":                       "1.2 has no unit",
		"1 000ms":                      "1 has no unit",
		"1e3s":                         `unknown unit "e"`,
		"5us":                          "whole number of milliseconds",
		"1.0005s":                      "whole number of milliseconds",
		"5m5min":                       `unit "min" is repeated or out of order`,
		"5s1m":                         `unit "m" is repeated or out of order`,
		"1h1d":                         `unit "d" is repeated or out of order`,
		"106751d23h47m16s855ms":        "longer than 292 years",
		"106752d":                      "longer than 292 years",
		"99999999999999999999s":        "longer than 292 years",
		strings.Repeat("0", 100) + "s": "longer than 100 characters",
	} {
		t.Run(in, func(t *testing.T) {
			t.Parallel()
			_, err := ParseDuration(in)
			topologytest.ExpectError(t, err, why, "write it as 500ms, 5s, 2m, 1h30m or 1d")
		})
	}
}

func TestParseGoDuration(t *testing.T) {
	t.Parallel()
	for in, want := range map[string]time.Duration{"1500us": 1500 * time.Microsecond, "1s1m": 61 * time.Second, "1 day": Day} {
		if got, err := ParseGoDuration(in); err != nil || got != want {
			t.Errorf("ParseGoDuration(%q) = %v, %v; want %v", in, got, err, want)
		}
	}
	_, err := ParseGoDuration("5M")
	topologytest.ExpectError(t, err, "minutes or months")
}

// A spelling that Go accepts too has the same meaning in both.
func FuzzDurationAgreesWithGo(f *testing.F) {
	for _, seed := range []string{"1.5s", "1h30m", ".25h", "1.s", "3000us", "PT1M", "1:02:03", "5 min"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got, err := ParseDuration(text)
		want, goErr := time.ParseDuration(text)
		if err == nil && goErr == nil && (got-want).Abs() > time.Microsecond { // Go computes fractions as floats
			t.Fatalf("%q is %v, but %v in Go", text, got, want)
		}
	})
}

func TestFormatDuration(t *testing.T) {
	t.Parallel()
	for d, want := range map[time.Duration]string{
		-5 * time.Second:           "-5s",
		-time.Millisecond:          "-1ms",
		-time.Microsecond:          "0s",
		time.Microsecond:           "0s",
		time.Second + 1:            "1s",
		math.MinInt64:              "-106751d23h47m16s854ms",
		math.MaxInt64:              "106751d23h47m16s854ms",
		MaxDelay:                   "3650d",
		48*time.Hour + time.Minute: "2d1m",
	} {
		if got := FormatDuration(d); got != want {
			t.Errorf("FormatDuration(%d) = %q, want %q", d, got, want)
		}
	}
}

func TestDurationJSON(t *testing.T) {
	t.Parallel()
	text, err := json.Marshal(map[string]Duration{"wait": Duration(90 * time.Minute)})
	if err != nil || string(text) != `{"wait":"1h30m"}` {
		t.Fatalf("marshal = %s, %v", text, err)
	}
	var back map[string]Duration
	if err := json.Unmarshal(text, &back); err != nil || back["wait"] != Duration(90*time.Minute) {
		t.Errorf("unmarshal = %v, %v", back, err)
	}
	topologytest.ExpectError(t, json.Unmarshal([]byte(`{"wait":"soon"}`), &back), `"soon"`)
	if err := json.Unmarshal([]byte(`{"wait":90}`), &back); err == nil {
		t.Error("a number was read as a duration")
	}
}

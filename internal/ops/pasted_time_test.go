package ops

import (
	"strings"
	"testing"
	"time"
	_ "time/tzdata"
)

// chicagoNow is 2027-01-01 02:00 UTC.
func chicagoNow(t *testing.T) time.Time {
	t.Helper()
	zone, err := time.LoadLocation("America/Chicago")
	if err != nil {
		t.Fatal(err)
	}
	return time.Date(2026, 12, 31, 20, 0, 0, 0, zone)
}

func TestPastedTimes(t *testing.T) {
	t.Parallel()
	for want, texts := range map[string][]string{
		"2026-12-30T03:10:00Z": {
			"2026-12-30 04:10 +0100", "2026-12-30T04:10+01:00", " 2026-12-30 04:10:00+01\n", "2026-12-30 03:10 utc",
			"2026-12-30t03:10:00z", "2026-12-30T03:10:00Z (1d22h ago)", `"2026-12-30T03:10:00Z",`,
			"2026-12-30 04:10:00 +0100 CET m=+0.01", "2026-12-30T04:10+01:00[Europe/Berlin]", "2026/12/30 04:10 UTC+1",
			"2026-12-30 08:40 +0530", "2026-12-29 23:40 \u221203:30", "2026-12-30 04:10 Europe/Berlin",
			"Wed Dec 30 03:10:00 UTC 2026", "Wed Dec 30 04:10:00 AM CET 2026", "Tue 29 Dec 2026 10:10:00 PM EST",
			"Wed, 30 Dec 2026 04:10:00 +0100", "Wed Dec 30 04:10:00 2026 +0100", "[30/Dec/2026:04:10:00 +0100]",
			"Wed Dec 30 2026 04:10:00 GMT+0100 (Central European Standard Time)", "Wed Dec 30 00:10:00 -03 2026",
			"December 30th, 2026 at 4:10\u202fAM CET", "Dec 30 03:10:00 UTC", "30.12.2026, 04:10 CET",
			"December 30, 2026, 04:10:00 (UTC+01:00)", "2026-12-29 21:10 local", "2026-12-29 21:10 CST",
			"1798600200", "@1798600200", "1798600200000", "1798600200000000000", "46h50m", "46h50m ago", "now-2810m",
		},
		"2026-12-30T03:10:00.25Z": {
			"2026-12-30 03:10:00,250 UTC", "2026-12-30 04:10:00.25 +01:00", "1798600200.250000", "p1798600200250000",
		},
		"2026-12-30T00:00:00Z": {"2026-12-30 UTC", "2026-12-30 12:00am Z"},
		"2026-12-31T10:00:00Z": {"Today at 4:00 AM local", "yesterday 10:00 UTC"},
		"2026-07-01T10:00:00Z": {"Wed Jul  1 12:00:00 CEST 2026", "2026-07-01 12:00 Europe/Berlin"},
	} {
		for _, text := range texts {
			at, err := ParseTimeOrAge(text, chicagoNow(t), nil)
			if got := at.UTC().Format(time.RFC3339Nano); got != want || err != nil {
				t.Errorf("%q is %s, want %s: %v", text, got, want, err)
			}
		}
	}
}

func TestAmbiguousTimesAreRefused(t *testing.T) {
	t.Parallel()
	for fix, texts := range map[string][]string{
		"has no zone: add UTC": {"2026-12-30 04:10:00", "2026-12-30", "Today at 4:10 AM"},
		"ambiguous zone":       {"2026-12-30 04:10 IST", "2026-12-30 04:10 ERROR", "2026-12-30 04:10 +2500"},
		"clocks change":        {"2026-10-25 02:30 Europe/Berlin", "2026-03-29 02:30 Europe/Berlin"},
		"write an age": {
			"01/02/2026 04:10 UTC", "2026-02-30 04:10Z", "2026-12-30 25:10Z", "2026123004", "30", "-1h", " ",
		},
	} {
		for _, text := range texts {
			if at, err := ParseTimeOrAge(text, chicagoNow(t), nil); err == nil || !strings.Contains(err.Error(), fix) {
				t.Errorf("%q is %v, want %q: %v", text, at, fix, err)
			}
		}
	}
	now := chicagoNow(t)
	if at, err := ParseTimeOrAge("2026-12-31 20:00", now, now.Location()); err != nil || !at.Equal(now) {
		t.Errorf("in the default zone: %v, %v", at, err)
	}
}

func TestTheEndOfARangeIsTodaysOnlyIfItWouldPrecedeTheStart(t *testing.T) {
	t.Parallel()
	now := chicagoNow(t) // 20:00
	for _, c := range []struct{ start, end, want string }{
		{"19:00", "21:00", "12-31 21:00"},
		{"1h", " 9:00 PM CST", "12-31 21:00"},
		{"19:00", "19:30", "12-31 19:30"},
		{"21:00", "22:00", "12-30 22:00"},
		{"23:00", "01:00", "12-31 01:00"},
		{"2d", "21:00", "12-30 21:00"},
		{"", "21:00", "12-30 21:00"},
		{"19:00", "18:00", "12-31 18:00"},
		{"19:00", "yesterday 21:00", "12-30 21:00"},
	} {
		at, err := ParseTimeOrAge(EndOfRange(c.start, c.end, now, now.Location()), now, now.Location())
		if got := at.Format("01-02 15:04"); got != c.want || err != nil {
			t.Errorf("from %q until %q ends at %s with the error %v, want %s", c.start, c.end, got, err, c.want)
		}
	}
}

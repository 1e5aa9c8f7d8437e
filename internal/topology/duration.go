package topology

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

// Day is the largest unit of the canonical form. It is always 24 hours.
const Day = 24 * time.Hour

// durationUnits are the units of the canonical form, largest first.
var durationUnits = []struct {
	suffix string
	size   time.Duration
}{
	{"d", Day},
	{"h", time.Hour},
	{"m", time.Minute},
	{"s", time.Second},
	{"ms", time.Millisecond},
}

// FormatDuration prints d in the one canonical form: the fewest units, larger
// first, none of them zero ("1h30m", "1m30s", "1d"); zero is "0s". Parts below
// a millisecond are dropped, and a negative duration has a leading "-", which
// [ParseDuration] refuses.
func FormatDuration(d time.Duration) string {
	if d <= -time.Millisecond {
		return "-" + FormatDuration(-max(d, -math.MaxInt64)) // negating math.MinInt64 would overflow
	}
	var b strings.Builder
	for _, u := range durationUnits {
		if n := d / u.size; n > 0 {
			fmt.Fprintf(&b, "%d%s", n, u.suffix)
			d -= n * u.size
		}
	}
	if b.Len() == 0 {
		return "0s"
	}
	return b.String()
}

// ShowDuration is [FormatDuration] for a sentence. It writes "1.5s" instead of "1s500ms".
func ShowDuration(d time.Duration) string {
	seconds := (d % time.Minute).Truncate(time.Millisecond)
	if d < time.Second || seconds%time.Second == 0 {
		return FormatDuration(d)
	}

	text := strconv.FormatFloat(float64(seconds.Milliseconds())/1000, 'f', -1, 64) + "s"
	if d < time.Minute {
		return text
	}
	return FormatDuration(d.Truncate(time.Minute)) + text
}

// Duration is a time.Duration that is written in JSON in the canonical form of
// [FormatDuration].
type Duration time.Duration

// MarshalText implements encoding.TextMarshaler.
func (d Duration) MarshalText() ([]byte, error) { return []byte(FormatDuration(time.Duration(d))), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (d *Duration) UnmarshalText(text []byte) error {
	parsed, err := ParseDuration(string(text))
	if err != nil {
		return err
	}
	*d = Duration(parsed)
	return nil
}

// String implements fmt.Stringer.
func (d Duration) String() string { return FormatDuration(time.Duration(d)) }

// JoinDurations lists durations, separated by commas.
func JoinDurations[D Duration | time.Duration](delays []D) string {
	texts := make([]string, len(delays))
	for i, d := range delays {
		texts[i] = FormatDuration(time.Duration(d))
	}
	return strings.Join(texts, ", ")
}

// FormatWait formats ns nanoseconds, rounded up to milliseconds and capped at the largest [time.Duration].
func FormatWait(ns float64) string {
	if ns >= math.MaxInt64 {
		return ShowDuration(time.Duration(math.MaxInt64).Truncate(time.Millisecond))
	}
	return ShowDuration(RoundUp(time.Duration(math.Ceil(ns)), time.Millisecond))
}

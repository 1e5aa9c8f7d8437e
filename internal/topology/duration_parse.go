package topology

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"regexp"
	"strings"
	"time"
	"unicode"
)

const maxDurationLength = 100

var (
	durationTerm  = regexp.MustCompile(`^(\d+\.?\d*|\.\d+) ?(\pL*) ?`)
	clockDuration = regexp.MustCompile(`^(\d+):([0-5]\d):([0-5]\d(?:\.\d+)?)$`)
)

// ParseDuration reads a duration such as "5s", "1h30m", "1.5 hours", "PT5M" or "00:05:00". Larger units come first,
// and each appears once. The result is a whole number of milliseconds, the broker's resolution. Negative durations
// and ambiguous spellings, such as "5" and "5M", are errors.
func ParseDuration(s string) (time.Duration, error) {
	d, err := parseDuration(s)
	if err != nil {
		return 0, fmt.Errorf("duration %.*q: %w; write it as 500ms, 5s, 2m, 1h30m or 1d", maxDurationLength, s, err)
	}
	return d, nil
}

// ParseGoDuration accepts everything that [time.ParseDuration] or [ParseDuration] accepts. It is for timeouts and
// intervals, which may be finer than a millisecond.
func ParseGoDuration(s string) (time.Duration, error) {
	if d, err := time.ParseDuration(s); err == nil {
		return d, nil
	}
	return ParseDuration(s)
}

func parseDuration(s string) (time.Duration, error) {
	rest, err := durationTerms(s)
	if err != nil {
		return 0, err
	}
	total := new(big.Rat) // nanoseconds; a float would round 4.35m
	previous := time.Duration(math.MaxInt64)
	for first := true; first || rest != ""; first = false {
		term := durationTerm.FindStringSubmatch(rest)
		if term == nil {
			return 0, fmt.Errorf("expected a number at %q", rest)
		}
		number, unit := term[1], term[2]
		size, err := durationUnit(unit)
		switch {
		case unit == "":
			return 0, fmt.Errorf("%s has no unit and could mean seconds or milliseconds, for example", number)
		case unit == "M" && previous > time.Hour: // months cannot follow hours
			return 0, errors.New(`"M" could mean minutes or months`)
		case err != nil:
			return 0, err
		case size >= previous:
			return 0, fmt.Errorf("unit %q is repeated or out of order", unit)
		}
		n, _ := new(big.Rat).SetString(number) // durationTerm matched a decimal number
		total.Add(total, n.Mul(n, big.NewRat(int64(size), 1)))
		previous, rest = size, rest[len(term[0]):]
	}
	switch {
	case total.Cmp(big.NewRat(math.MaxInt64, 1)) > 0:
		return 0, errors.New("it is longer than 292 years")
	case !total.IsInt() || total.Num().Int64()%int64(time.Millisecond) != 0:
		return 0, errors.New("it is not a whole number of milliseconds")
	}
	return time.Duration(total.Num().Int64()), nil
}

// durationTerms rewrites a duration as numbers with units, with at most one space between them.
func durationTerms(s string) (string, error) {
	if len(s) > maxDurationLength {
		return "", fmt.Errorf("it is longer than %d characters", maxDurationLength)
	}
	s = strings.Join(strings.FieldsFunc(s, unicode.IsSpace), " ")
	s = clockDuration.ReplaceAllString(strings.TrimPrefix(s, "+"), "${1}h${2}m${3}s")
	switch {
	case s == "":
		return "", errors.New("it is empty")
	case s[0] == '-':
		return "", errors.New("it is negative")
	case strings.Contains(s, ","):
		return "", errors.New("the comma could mark decimals, thousands or a list")
	case strings.Count(s, ":") == 1:
		return "", errors.New("it could mean hours and minutes, or minutes and seconds")
	case s[0] == 'P' || s[0] == 'p': // ISO 8601: M is months before the T, and minutes after it
		date, clock, _ := strings.Cut(strings.ToUpper(s[1:]), "T")
		return date + strings.ToLower(clock), nil
	}
	return s, nil
}

func durationUnit(name string) (time.Duration, error) {
	switch strings.ToLower(name) {
	case "w", "wk", "wks", "week", "weeks":
		return 7 * Day, nil
	case "d", "day", "days":
		return Day, nil
	case "h", "hr", "hrs", "hour", "hours":
		return time.Hour, nil
	case "m", "min", "mins", "minute", "minutes":
		return time.Minute, nil
	case "s", "sec", "secs", "second", "seconds":
		return time.Second, nil
	case "ms", "msec", "msecs", "millis", "millisecond", "milliseconds":
		return time.Millisecond, nil
	case "us", "µs", "μs":
		return time.Microsecond, nil
	case "ns":
		return time.Nanosecond, nil
	case "mo", "month", "months", "y", "yr", "yrs", "year", "years":
		return 0, errors.New("months and years have no fixed length")
	}
	return 0, fmt.Errorf("unknown unit %q", name)
}

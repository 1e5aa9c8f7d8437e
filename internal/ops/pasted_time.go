package ops

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

var (
	// timeRemarks matches text that follows a time and adds nothing: "(5m ago)", Java's zone after an offset, and Go's
	// monotonic clock.
	timeRemarks = regexp.MustCompile(`\s+\([^()]*( ago|Time)\)$|\b\[[\w/+-]+\]$|\sm=[+-][\d.]+$`)
	// unixTime matches seconds and their fraction. Milliseconds and smaller units are a fraction without its point.
	unixTime = regexp.MustCompile(`^[@p]?(\d{10})(?:\.(\d{1,9})|((?:\d{3}){0,3}))$`)
	// dateAndClock splits a text into its date, hours and minutes, seconds, AM or PM, and the rest.
	dateAndClock = regexp.MustCompile(`(?i)^(.*?)[ T:](\d\d?:\d\d)(:\d\d(?:[.,]\d+)?)? ?([ap]m\b)?(.*)$`)
	dateFillers  = regexp.MustCompile(`(?i)^(mon|tue|wed|thu|fri|sat|sun)[a-z]*|,| (?:at|@)$|(\d)(?:st|nd|rd|th)\b`)
	onlyClock    = regexp.MustCompile(`^\d\d?:\d\d`)
	yearWord     = regexp.MustCompile(`(^| )\d{4}\b`)
	zoneOffset   = regexp.MustCompile(`(?i)^(?:UTC|GMT)? ?([+-])([01]?\d)(?::?([0-5]\d))?(?: [a-z]+| [+-]\d+)?$`)

	errNotATime = errors.New("is not valid")
)

// dateLayouts has no layout such as 1/2/2006, because its order of day and month depends on the country.
var dateLayouts = []string{
	"2006-1-2", "2006/1/2", "2.1.2006", "2/Jan/2006", "2-Jan-2006",
	"Jan 2 2006", "2 Jan 2006", "January 2 2006", "2 January 2006",
}

// zoneHours has the offsets of common zones. It lacks CST, IST and BST, which each name several.
var zoneHours = map[string]int{
	"Z": 0, "UTC": 0, "GMT": 0, "WET": 0, "WEST": 1, "CET": 1, "CEST": 2, "EET": 2, "EEST": 3, "MSK": 3, "SGT": 8,
	"HKT": 8, "JST": 9, "KST": 9, "AEST": 10, "AEDT": 11, "NZST": 12, "NZDT": 13, "BRT": -3, "EDT": -4, "EST": -5,
	"CDT": -5, "MDT": -6, "MST": -7, "PDT": -7, "PST": -8,
}

// ParseTimeOrAge reads a duration before now, or a time as logs, dashboards and chats print it. The zone of now is the
// user's. A time without a zone is in defaultZone. If that is nil, such a time is refused, because server logs and the
// user's machine often use different zones.
func ParseTimeOrAge(text string, now time.Time, defaultZone *time.Location) (time.Time, error) {
	text = strings.ReplaceAll(strings.Join(strings.Fields(text), " "), "\u2212", "-")
	text = strings.Trim(timeRemarks.ReplaceAllString(text, ""), "\"'`[],")
	if text == "now" {
		return now, nil
	}
	age, ageErr := topology.ParseDuration(strings.TrimSuffix(strings.TrimPrefix(text, "now-"), " ago"))
	if ageErr == nil {
		return now.Add(-age), nil
	}
	if m := unixTime.FindStringSubmatch(text); m != nil {
		seconds, _ := strconv.ParseInt(m[1], 10, 64)
		nanoseconds, _ := strconv.ParseInt((m[2] + m[3] + "000000000")[:9], 10, 64)
		if at := time.Unix(seconds, nanoseconds); at.Before(now.AddDate(1, 0, 0)) { // 2026123004 is no Unix time
			return at, nil
		}
	}
	if strings.Contains(text, " @ ") { // Kibana shows the browser's zone
		defaultZone = cmp.Or(defaultZone, now.Location())
	}
	at, err := parseTime(text, now, defaultZone)
	if onlyClock.MatchString(text) { // the latest such time
		if at, err = parseTime("today "+text, now, defaultZone); at.After(now) {
			at, err = parseTime("yesterday "+text, now, defaultZone)
		}
	}
	switch {
	case errors.Is(err, errNotATime):
		return at, fmt.Errorf("%.60q %w: write an age such as 1h30m or 2d, or a time with its date and zone, such as %q",
			text, err, now.Format("2006-01-02 15:04 -0700"))
	case err != nil:
		return at, fmt.Errorf("%.60q %w", text, err)
	}
	return at, nil
}

// EndOfRange returns the text of a range's end for [ParseTimeOrAge]. A time of day becomes today's if yesterday's would
// precede the start, as in "from 04:00 until 05:00" at 04:30.
func EndOfRange(start, end string, now time.Time, defaultZone *time.Location) string {
	if !onlyClock.MatchString(strings.TrimSpace(end)) {
		return end
	}

	startAt, startErr := ParseTimeOrAge(start, now, defaultZone)
	endAt, endErr := ParseTimeOrAge(end, now, defaultZone)
	if startErr != nil || endErr != nil || endAt.After(startAt) {
		return end
	}
	return "today " + end
}

func parseTime(text string, now time.Time, defaultZone *time.Location) (time.Time, error) {
	date, zoneName, _ := strings.Cut(text, " ")
	clock, clockLayout := "0:00:00", "15:04:05"
	if m := dateAndClock.FindStringSubmatch(text); m != nil {
		date, clock, zoneName = m[1]+" "+yearWord.FindString(m[5]), m[2]+m[3], yearWord.ReplaceAllString(m[5], "")
		if m[3] == "" {
			clock += ":00"
		}
		if m[4] != "" {
			clock, clockLayout = clock+strings.ToUpper(m[4]), "3:04:05PM"
		}
	}
	timeOfDay, err := time.Parse(clockLayout, clock)
	if _, isDate := parseDate(date, now); err != nil || !isDate {
		return time.Time{}, errNotATime
	}
	zoneName = strings.Trim(zoneName, " ,()")
	zone := defaultZone
	if zoneName != "" {
		if zone = parseZone(zoneName, now.Location()); zone == nil {
			return time.Time{}, fmt.Errorf("has the unknown or ambiguous zone %.30q: use an offset such as +0100, or a "+
				"name such as Europe/Berlin", zoneName)
		}
	}
	if zone == nil {
		return time.Time{}, fmt.Errorf("has no zone: add UTC, an offset such as +0100, a name such as Europe/Berlin, "+
			"or local for this machine's zone (%s)", now.Format("MST"))
	}
	day, _ := parseDate(date, now.In(zone)) // "today" depends on the zone
	return inZone(day.Add(timeOfDay.Sub(timeOfDay.Truncate(24*time.Hour))), zone)
}

// parseDate returns midnight in UTC of a date. A date without a year is the latest such date up to tomorrow.
func parseDate(text string, now time.Time) (day time.Time, ok bool) {
	text = strings.Join(strings.Fields(dateFillers.ReplaceAllString(strings.TrimSpace(text), "$2")), " ")
	today := time.Date(now.Year(), now.Month(), now.Day(), 0, 0, 0, 0, time.UTC)
	if days, isRelative := map[string]int{"today": 0, "yesterday": -1}[strings.ToLower(text)]; isRelative {
		return today.AddDate(0, 0, days), true
	}
	tomorrow := today.AddDate(0, 0, 1)
	for _, layout := range dateLayouts {
		if day, err := time.Parse(layout, text); err == nil {
			return day, true
		}
		for _, year := range []int{tomorrow.Year(), tomorrow.Year() - 1} {
			if day, err := time.Parse(layout, text+" "+strconv.Itoa(year)); err == nil && !day.After(tomorrow) {
				return day, true
			}
		}
	}
	return day, false
}

// parseZone returns nil if the name is unknown. An abbreviation that the user's zone has takes its meaning from there.
func parseZone(name string, local *time.Location) *time.Location {
	if m := zoneOffset.FindStringSubmatch(name); m != nil {
		hours, _ := strconv.Atoi(m[1] + m[2])
		minutes, _ := strconv.Atoi(m[1] + "0" + m[3])
		return time.FixedZone("", hours*3600+minutes*60)
	}
	for _, month := range []time.Month{time.January, time.July} {
		if abbreviation, offset := time.Date(time.Now().Year(), month, 1, 0, 0, 0, 0, local).Zone(); abbreviation == name {
			return time.FixedZone(name, offset)
		}
	}
	if hours, isKnown := zoneHours[strings.ToUpper(name)]; isKnown {
		return time.FixedZone(name, hours*3600)
	}
	if strings.EqualFold(name, "local") {
		return local
	}
	if zone, err := time.LoadLocation(name); err == nil && strings.Contains(name, "/") {
		return zone
	}
	return nil
}

// inZone returns the instant at which a zone's clocks show wall, which is given in UTC.
func inZone(wall time.Time, zone *time.Location) (at time.Time, _ error) {
	matches := map[int]bool{}
	for _, days := range []int{-1, 1} {
		_, offset := wall.AddDate(0, 0, days).In(zone).Zone()
		candidate := wall.Add(-time.Duration(offset) * time.Second).In(zone)
		if _, actual := candidate.Zone(); actual == offset {
			at, matches[offset] = candidate, true
		}
	}
	if len(matches) != 1 {
		return at, fmt.Errorf("is skipped or repeated when the clocks change in zone %s: use an offset such as +0100", zone)
	}
	return at, nil
}

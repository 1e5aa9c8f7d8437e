package rmqtopology

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// MaxPatternBytes is the length of the longest pattern that RabbitMQ 4.3 accepts. Older versions have no limit.
const MaxPatternBytes = 1024

// FitPermissions shortens the patterns that exceed [MaxPatternBytes]. They match the same names as before. A note
// reports a pattern that is still too long.
func FitPermissions(set topology.PermissionSet) topology.PermissionSet {
	set.Write, set.Read = fitPattern(set.Write), fitPattern(set.Read)
	if n := max(len(set.Write), len(set.Read)); n > MaxPatternBytes {
		set.Notes = append(slices.Clip(set.Notes),
			fmt.Sprintf("A pattern has %d bytes, and RabbitMQ 4.3 accepts %d.", n, MaxPatternBytes))
	}
	return set
}

// patternToken matches one character of a name as [escapePattern] writes it, or an operator.
var patternToken = regexp.MustCompile(`\\x..|\\.|.`)

// fitPattern shortens a result of [exactPattern] or [anyOf] if it is too long, by writing the beginnings and the ends
// that names share only once.
func fitPattern(pattern string) string {
	if len(pattern) <= MaxPatternBytes {
		return pattern
	}
	names := [][]string{nil}
	for _, token := range patternToken.FindAllString(pattern, -1) {
		switch token {
		case "^", "$", "(", ")":
		case "|":
			names = append(names, nil)
		default:
			names[len(names)-1] = append(names[len(names)-1], token)
		}
	}
	if short := "^" + strings.Join(shareStarts(names), "") + "$"; len(short) < len(pattern) {
		return short
	}
	return pattern
}

// shareStarts returns a sequence that matches exactly what the given sequences match. The elements of a sequence are
// characters, or groups of alternatives.
func shareStarts(sequences [][]string) []string {
	var alternatives [][]string
	rests := map[string][][]string{}
	for _, s := range sequences {
		if len(s) == 0 {
			alternatives = [][]string{nil}
		} else {
			rests[s[0]] = append(rests[s[0]], s[1:])
		}
	}
	for _, first := range slices.Sorted(maps.Keys(rests)) {
		alternatives = append(alternatives, append([]string{first}, shareStarts(rests[first])...))
	}
	return shareEnds(alternatives)
}

// shareEnds is like shareStarts, for the ends of the sequences.
func shareEnds(sequences [][]string) []string {
	if len(sequences) == 1 {
		return sequences[0]
	}
	var alternatives []string
	starts := map[string][][]string{}
	for _, s := range sequences {
		if last := len(s) - 1; last < 0 {
			alternatives = []string{""}
		} else {
			starts[s[last]] = append(starts[s[last]], s[:last])
		}
	}
	for _, last := range slices.Sorted(maps.Keys(starts)) {
		merged := slices.Concat(shareEnds(starts[last]), []string{last})
		if len(starts[last]) == len(sequences) {
			return merged
		}
		alternatives = append(alternatives, strings.Join(merged, ""))
	}
	return []string{"(" + strings.Join(alternatives, "|") + ")"}
}

package ops

import (
	"regexp"
	"slices"
	"strings"
)

var (
	// causeWord matches a word of an error that is not a value.
	causeWord = regexp.MustCompile(`(?:^|\s)\pL[\pL'/-]*`)
	// needsSubject matches a clause that does not say what it is about.
	needsSubject = regexp.MustCompile(`(?i)^(not |is |was |has |must |cannot be |does not |already |too (long|large)|` +
		`invalid (syntax|value|argument)$|(permission|access) denied$|no such file)`)
	exceptionName = regexp.MustCompile(`^[\w.$\\]*(Error|Exception)$`)

	// peers match the other end of a failed call, most specific first. A name precedes an address, because it can have
	// several.
	peers = []peerPattern{
		{regexp.MustCompile(`\bhttps?://(?:[^/\s"@]*@)?([\w.-]+(?::\d+)?)`), []string{"://"}},
		{regexp.MustCompile(`\blookup ([\w.-]+)(?::| on )`), []string{"lookup "}},
		{
			regexp.MustCompile(`\b(?:dial|read|write) (?:tcp|udp|unix)[46]? (?:\S+->)?(\S+): `),
			[]string{" tcp", " udp", " unix"},
		},
		{
			regexp.MustCompile(`\b(?:to|ECONNREFUSED|ETIMEDOUT) ([\w.-]+:\d{2,5})\b`),
			[]string{"to ", "ECONNREFUSED ", "ETIMEDOUT "},
		},
	}
)

// peerPattern captures a peer. Every match has one of the hints, which spare most errors the slow search.
type peerPattern struct {
	*regexp.Regexp
	hints []string
}

// innermostCause returns an error without what its callers have added, and masks it. The result names the peer of a
// failed call, because one error from two servers is two causes.
func innermostCause(line string) string {
	exception, _, _ := strings.Cut(line, "; wrapped in ")
	clauses := splitClauses(exception)

	start := len(clauses) - 1
	for start > 0 && !recentWholeCauses.get(strings.Join(clauses[start:], " "), isWholeCause) {
		start--
	}
	if start > 0 && exceptionName.MatchString(clauses[start-1]) {
		start--
	}
	cause := maskError(strings.Join(clauses[start:], ": "))

	for _, peer := range peers {
		if !slices.ContainsFunc(peer.hints, func(hint string) bool { return strings.Contains(line, hint) }) {
			continue
		}
		if all := peer.FindAllStringSubmatch(line, -1); all != nil {
			return cause + " at " + all[len(all)-1][1]
		}
	}
	return cause
}

var recentWholeCauses recent[bool]

// isWholeCause reports whether the last clauses of an error can be understood alone.
func isWholeCause(text string) bool {
	const enoughWords = 2

	if text == "EOF" {
		return true
	}
	return len(causeWord.FindAllString(quotation.ReplaceAllString(text, " "), enoughWords)) == enoughWords &&
		!needsSubject.MatchString(text)
}

// splitClauses splits an error at each ": " outside quotes and brackets.
func splitClauses(text string) (clauses []string) {
	start, depth, isQuoted := 0, 0, false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\':
			i++
		case c == '"':
			isQuoted = !isQuoted
		case isQuoted:
		case c == '(' || c == '[' || c == '{':
			depth++
		case c == ')' || c == ']' || c == '}':
			depth = max(0, depth-1)
		case depth == 0 && strings.HasPrefix(text[i:], ": "):
			clauses = append(clauses, text[start:i])
			start = i + len(": ")
		}
	}
	return append(clauses, text[start:])
}

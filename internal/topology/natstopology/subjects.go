package natstopology

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// maxNameBytes is the longest name of a stream or consumer, in bytes.
const maxNameBytes = 255

func isUnprintable(r rune) bool {
	return unicode.IsSpace(r) || !unicode.IsPrint(r) || r == utf8.RuneError
}

// ValidateName refuses a name that no stream or consumer can have. The parameter attribute labels the name in the
// error.
func ValidateName(attribute, name string) error {
	switch {
	case name == "":
		return topology.Attribute(attribute).Errorf("is empty: give it a name")
	case len(name) > maxNameBytes:
		return topology.Attribute(attribute).Errorf(
			"%q is %d bytes long, and NATS allows %d; shorten it", name, len(name), maxNameBytes)
	case strings.ContainsAny(name, `.*>/\"`) || strings.ContainsFunc(name, isUnprintable) || name[0] == '$':
		return fmt.Errorf(`%s %q: a name on NATS cannot start with $ or contain spaces or any of . * > / \ "; `+
			`use - or _ instead`, attribute, name)
	}
	return nil
}

// ValidateSubject refuses a malformed subject. Wildcards are allowed.
func ValidateSubject(subject string) error {
	tokens := strings.Split(subject, ".")
	if slices.Contains(tokens, "") || slices.Contains(tokens[:len(tokens)-1], ">") ||
		strings.ContainsFunc(subject, isUnprintable) {
		return fmt.Errorf(`subject %q is invalid: use words without spaces, separated by dots, and ">" only as the last word`, subject)
	}
	return nil
}

// IsLiteral reports whether a subject has no wildcard.
func IsLiteral(subject string) bool {
	for token := range strings.SplitSeq(subject, ".") {
		if token == "*" || token == ">" {
			return false
		}
	}
	return true
}

// Overlap reports whether some subject matches both patterns.
func Overlap(a, b string) bool {
	for {
		x, restA, moreA := strings.Cut(a, ".")
		y, restB, moreB := strings.Cut(b, ".")
		switch {
		case x == ">" || y == ">":
			return true
		case x != y && x != "*" && y != "*":
			return false
		case !moreA || !moreB:
			return moreA == moreB
		}
		a, b = restA, restB
	}
}

// Covers reports whether pattern a matches every subject that pattern b matches.
func Covers(a, b string) bool {
	for {
		x, restA, moreA := strings.Cut(a, ".")
		y, restB, moreB := strings.Cut(b, ".")
		switch {
		case x == ">":
			return true
		case y == ">" || x != y && x != "*":
			return false
		case !moreA || !moreB:
			return moreA == moreB
		}
		a, b = restA, restB
	}
}

// APIPrefix starts the subjects of the JetStream API in a domain, which may be "".
func APIPrefix(domain string) string {
	if domain == "" {
		return "$JS.API."
	}
	return "$JS." + domain + ".API."
}

// OverlapsAny reports whether a subject overlaps one of the patterns.
func OverlapsAny(patterns []string, subject string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool { return Overlap(pattern, subject) })
}

// Intersect reports whether some subject matches a pattern of each list.
func Intersect(a, b []string) bool {
	return slices.ContainsFunc(a, func(subject string) bool { return OverlapsAny(b, subject) })
}

// DeletingSubject returns a subject that no client publishes to. Before the provider deletes a stream, it makes this
// the stream's only subject, so that no new messages arrive.
func DeletingSubject(stream string) string { return "_redeliver.deleting." + stream }

package sqstest

import (
	"crypto/rand"
	"encoding/hex"
	"strings"
	"testing"
)

// maxTestNameLength is the maximum length of the test's name within a queue name. SQS allows 80 characters, and the
// names derived from a topic add some.
const maxTestNameLength = 30

// UniqueName is a name for a topic or a queue that no other test has: letters, digits and hyphens, short enough for
// every name that is derived from it.
func UniqueName(t testing.TB) string {
	t.Helper()
	return uniqueName(t.Name())
}

func uniqueName(test string) string {
	safeName := strings.Map(func(r rune) rune {
		switch {
		case r >= 'a' && r <= 'z', r >= 'A' && r <= 'Z', r >= '0' && r <= '9':
			return r
		default:
			return '-'
		}
	}, strings.TrimPrefix(test, "Test"))
	var random [5]byte
	_, _ = rand.Read(random[:]) // never fails
	return strings.Trim(safeName[:min(len(safeName), maxTestNameLength)], "-") + "-" + hex.EncodeToString(random[:])
}

package testkit

import (
	"fmt"
	"strings"
	"testing"
)

type recorder struct {
	testing.TB
	errors string
}

func (r *recorder) Errorf(format string, args ...any) { r.errors += fmt.Sprintf(format, args...) }

func TestExpectDelivered(t *testing.T) {
	t.Parallel()
	for arrived, want := range map[string]string{
		"b a":     "",
		"a b a":   "",
		"a b a b": "2 messages are repeats, and at most 1 may be",
		"a a":     `1 of 2 messages are lost, such as ["b"]`,
		"a b c":   `1 messages were never sent, such as ["c"]`,
	} {
		r := &recorder{TB: t}
		if ExpectDelivered(r, []string{"a", "b"}, strings.Fields(arrived), 1); r.errors != want {
			t.Errorf("%s: got %q, want %q", arrived, r.errors, want)
		}
	}
}

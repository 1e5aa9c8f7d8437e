package ops

import (
	"strings"
	"testing"
)

// Each list is one cause, and no two lists are the same cause.
var wrappedErrors = [][]string{
	{
		"save order 1001: dial tcp 10.0.0.5:5432: connect: connection refused",
		"retries exhausted: load user 7: begin tx: dial tcp 10.0.0.5:5432: connect: connection refused",
		"mail: failed to connect to `user=a database=b`: dial error: dial tcp 10.0.0.5:5432: connect: connection refused",
	},
	{"save order 1001: dial tcp 10.0.0.6:5432: connect: connection refused"},
	{"cache: dial tcp 10.0.0.5:6379: connect: connection refused"},
	{
		"save: read tcp 10.0.1.1:50001->10.0.0.5:5432: read: connection reset by peer",
		"load: read tcp 10.0.1.2:50002->10.0.0.5:5432: read: connection reset by peer",
	},
	{
		`charge 5: Post "https://pay.example/v1/5": dial tcp 192.0.2.1:443: i/o timeout`,
		`refund 6: Get "https://u:secret@pay.example/v2": dial tcp 192.0.2.2:443: i/o timeout`,
	},
	{`ship 5: Post "https://ship.example/": dial tcp 192.0.2.1:443: i/o timeout`},
	{"a: ERROR: deadlock detected (SQLSTATE 40P01)", "b 7: c: ERROR: deadlock detected (SQLSTATE 40P01)"},
	{"save order 1: context deadline exceeded", "load user 2: context deadline exceeded"},
	{"read a: EOF", "fetch b 4: EOF"},
	{"bill 1: customer 7: not found", "mail 2: customer 8: not found"},
	{"bill 1: product 7: not found"},
	{"a: missing field: sku", "b: missing field: sku"},
	{"a: unknown field: sku"},
	{"a: unexpected status: 503", "b: unexpected status: 503"},
	{"a: unexpected status: 404"},
	{`a: api said: {"code": "busy", "message": "try again"}`},
	{`a: api said: {"code": "gone", "message": "try again"}`},
	{"ValueError: bad value", "job 4: ValueError: bad value"},
	{"TypeError: bad value"},
	{
		"java.net.ConnectException: Connection refused; wrapped in PSQLException: Connection to db:5432 refused; " +
			"wrapped in A",
		"java.net.ConnectException: Connection refused; wrapped in PSQLException: Connection to db:5432 refused; " +
			"wrapped in B",
	},
}

func TestInnermostCause(t *testing.T) {
	t.Parallel()

	seen := map[string]bool{}
	for _, errors := range wrappedErrors {
		cause := innermostCause(errors[0])
		if seen[cause] {
			t.Errorf("%q is merged with another cause, as %q", errors[0], cause)
		}
		seen[cause] = true

		for _, text := range errors[1:] {
			if got := innermostCause(text); got != cause {
				t.Errorf("%q has the cause %q, want %q", text, got, cause)
			}
		}
	}
}

func FuzzSplitClauses(f *testing.F) {
	for _, errors := range wrappedErrors {
		f.Add(errors[0])
	}
	f.Fuzz(func(t *testing.T, text string) {
		if got := strings.Join(splitClauses(text), ": "); got != text {
			t.Errorf("the clauses of %q make %q", text, got)
		}
		innermostCause(text)
	})
}

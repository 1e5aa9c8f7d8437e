package tftest

import (
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
)

// OutputPattern returns a pattern that matches output with all of the texts in this order, however Terraform wrapped
// its lines.
func OutputPattern(texts ...string) *regexp.Regexp {
	parts := make([]string, len(texts))
	for i, text := range texts {
		words := strings.Fields(text)
		for j, word := range words {
			words[j] = regexp.QuoteMeta(word)
		}
		parts[i] = strings.Join(words, `[\s│]+`)
	}
	return regexp.MustCompile(`(?s)` + strings.Join(parts, `.*`))
}

// Expect checks that a text has the texts in it, in this order.
func Expect(t *testing.T, text string, texts ...string) {
	t.Helper()
	if !OutputPattern(texts...).MatchString(text) {
		t.Errorf("expected %q, in this order, in:\n%s", texts, lastPart(text))
	}
}

// ExpectNot checks that a text does not have any of the texts in it.
func ExpectNot(t *testing.T, text string, texts ...string) {
	t.Helper()
	for _, unwanted := range texts {
		if OutputPattern(unwanted).MatchString(text) {
			t.Errorf("did not expect %q in:\n%s", unwanted, lastPart(text))
		}
	}
}

// lastPart keeps the end of a long text, where a command prints its result.
func lastPart(text string) string {
	const maxLength = 12_000
	if len(text) <= maxLength {
		return text
	}
	return "[...]" + text[len(text)-maxLength:]
}

// ForbiddenServer starts a server that fails the test on any request.
func ForbiddenServer(t *testing.T) *httptest.Server {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { t.Errorf("%s %s %s", r.Method, r.Host, r.URL) }))
	t.Cleanup(server.Close)
	return server
}

package tftest

import (
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
)

// Says matches a text that has every one of the texts in it, in this order, however the CLI broke its lines.
func Says(texts ...string) *regexp.Regexp {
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
	if !Says(texts...).MatchString(text) {
		t.Errorf("expected %q, in this order, in:\n%s", texts, shortened(text))
	}
}

// ExpectNot checks that a text does not have any of the texts in it.
func ExpectNot(t *testing.T, text string, texts ...string) {
	t.Helper()
	for _, unwanted := range texts {
		if Says(unwanted).MatchString(text) {
			t.Errorf("did not expect %q in:\n%s", unwanted, shortened(text))
		}
	}
}

// shortened keeps the end of a long text, where a command says what came of it.
func shortened(text string) string {
	const keep = 12_000
	if len(text) <= keep {
		return text
	}
	return "[...]" + text[len(text)-keep:]
}

// ForbiddenServer is a server that nobody may call.
func ForbiddenServer(t *testing.T) *httptest.Server {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { t.Errorf("%s %s %s", r.Method, r.Host, r.URL) }))
	t.Cleanup(server.Close)
	return server
}

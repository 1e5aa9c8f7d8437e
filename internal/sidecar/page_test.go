package sidecar

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"crypto/rand"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const (
	pageElement = `<html lang="en"><head><title>Sign in</title></head><body><form></form></body></html>`
	loginPage   = "<!DOCTYPE html>\n" + pageElement
)

func gzipped(t *testing.T, text string) string {
	t.Helper()
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, err := io.WriteString(w, text)
	testkit.Must(t, err)
	testkit.Must(t, w.Close())
	return out.String()
}

// largePage exceeds what the sidecar reads, also if it is compressed.
func largePage() string {
	var page strings.Builder
	page.WriteString("<!doctype html><title>Sign in</title><script>")
	for page.Len() < 4*maxResponseBytes {
		page.WriteString(rand.Text())
	}
	return page.String() + "</script>"
}

func TestWebPageWithoutTheIDIsAFailure(t *testing.T) {
	t.Parallel()
	const isPage = "HTTP 200 OK: Sign in (a web page without Redeliver-Request-Id: check --url; " +
		"if the handler answers with a page, copy that header into its answers, or pass --allow-missing-id)"
	const xhtml = `<?xml version="1.0"?>` + "\n" + `<!DOCTYPE html PUBLIC "-//W3C//DTD XHTML 1.0 Strict//EN" "x.dtd">`

	for name, tt := range map[string]struct {
		status   int
		answer   string
		encoding string
		echoesID bool
		flags    Config
		// reason starts the error of a retry. Without one, the message is acked.
		reason string
	}{
		"page":             {answer: loginPage, reason: isPage},
		"lower case":       {answer: "<!doctype html>" + pageElement, reason: isPage},
		"upper case":       {answer: "<HTML><TITLE>Sign in</TITLE></HTML>", reason: isPage},
		"no doctype":       {answer: pageElement, reason: isPage},
		"only a doctype":   {answer: "<!doctype html><title>Sign in</title>", reason: isPage},
		"after whitespace": {answer: "\r\n\t " + loginPage, reason: isPage},
		"after a BOM":      {answer: "\uFEFF\n" + loginPage, reason: isPage},
		"after comments":   {answer: "<!-- a\nlicense -->\n<!-- <b> -->" + loginPage, reason: isPage},
		"XHTML":            {answer: xhtml + pageElement, reason: isPage},
		"large":            {answer: largePage(), reason: isPage},
		"gzip":             {answer: gzipped(t, loginPage), encoding: "gzip", reason: isPage},
		"large gzip":       {answer: gzipped(t, largePage()), encoding: "GZIP", reason: isPage},
		"not really gzip":  {answer: loginPage, encoding: "gzip", reason: isPage},
		"202":              {status: 202, answer: loginPage, reason: "HTTP 202 Accepted: Sign in (a web page"},
		"redirect":         {status: 302, reason: "HTTP 302 Found"},
		"id is required": {
			answer: loginPage,
			flags:  Config{RequireID: true},
			reason: "HTTP 200 OK: Sign in (no Redeliver-Request-Id: check --url",
		},

		"echoed id":         {answer: loginPage, echoesID: true},
		"id may be missing": {answer: loginPage, flags: Config{AllowMissingID: true}},
		"empty":             {},
		"ok":                {answer: "ok"},
		"gzip of ok":        {answer: gzipped(t, "ok"), encoding: "gzip"},
		"fragment":          {answer: "<p>ok</p>"},
		"commented":         {answer: "<!-- <html> --><p>ok</p>"},
		"page in JSON":      {answer: `{"sent":"<!DOCTYPE html><html></html>"}`},
		"page in XML":       {answer: `<?xml version="1.0"?><sent><html></html></sent>`},
		"similar element":   {answer: "<htmlResult>ok</htmlResult>"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if tt.echoesID {
					w.Header().Set(requestIDHeader, r.Header.Get(requestIDHeader))
				}
				w.Header().Set("Content-Type", "text/html; charset=UTF-8")
				w.Header().Set("Content-Encoding", tt.encoding)
				w.Header().Set("Location", "/login")
				w.WriteHeader(cmp.Or(tt.status, http.StatusOK))
				_, _ = io.WriteString(w, tt.answer)
			}))
			defer server.Close()

			s, err := configured(t, func(c *Config) {
				c.URL = server.URL
				c.Timeout = time.Minute
				c.RequireID = tt.flags.RequireID
				c.AllowMissingID = tt.flags.AllowMissingID
			})
			testkit.Must(t, err)
			s.markUp()

			o, _ := s.post(t.Context(), &redeliver.Message{}, &response{})

			if tt.reason == "" && o.Kind() != redeliver.OutcomeAck {
				t.Errorf("got %s, want an ack", o)
			}
			if tt.reason != "" && (o.Kind() != redeliver.OutcomeRetry || !strings.HasPrefix(o.Err().Error(), tt.reason)) {
				t.Errorf("got %s, want a retry with %q", o, tt.reason)
			}
		})
	}
}

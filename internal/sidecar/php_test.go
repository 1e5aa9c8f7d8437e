package sidecar

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// PHP 8.5 without a php.ini sent these with the status 200. The texts are with html_errors=0.
const (
	phpException = "<br />\n<b>Fatal error</b>:  Uncaught Exception: db down in /app/a.php:1\nStack trace:\n#0 {main}\n" +
		"  thrown in <b>/app/a.php</b> on line <b>1</b><br />\n"
	phpSyntax = "<br />\n<b>Parse error</b>:  syntax error, unexpected token &quot;;&quot; in <b>/app/b.php</b> " +
		"on line <b>1</b><br />\n"
	phpExceptionText = "\nFatal error: Uncaught Exception: db down in /app/a.php:1\nStack trace:\n#0 {main}\n" +
		"  thrown in /app/a.php on line 1\n"
	phpSyntaxText = "\nParse error: syntax error, unexpected token \";\" in /app/b.php on line 1\n"
)

func TestPHPFatalErrorIsAFailure(t *testing.T) {
	t.Parallel()
	const warning = "<br />\n<b>Warning</b>:  Undefined variable $a in <b>/app/a.php</b> on line <b>1</b><br />\n"
	const exception = "HTTP 200 OK: Fatal error: Uncaught Exception: db down in /app/a.php:1"
	for name, tt := range map[string]struct {
		message, answer, header string
		// reason starts the error of a retry. Without one, the message is acked.
		reason string
	}{
		"exception":              {answer: phpException, reason: exception},
		"exception as text":      {answer: phpExceptionText, reason: exception},
		"syntax error":           {answer: phpSyntax, reason: "HTTP 200 OK: Parse error: syntax error"},
		"syntax error as text":   {answer: phpSyntaxText, reason: "HTTP 200 OK: Parse error: syntax error"},
		"after output":           {answer: strings.Repeat(warning, 100) + "ok" + phpException, reason: exception},
		"after an early ack":     {answer: phpException, header: "ack", reason: exception},
		"message with the words": {message: `{"title":"Fatal error"}`, answer: phpException, reason: exception},
		"echo, then a crash":     {message: phpSyntax, answer: phpSyntax + phpException, reason: exception},

		"ok":      {answer: "ok"},
		"warning": {answer: warning + "ok"},
		"prose":   {answer: "Stored the report 'Fatal error: disk full in a.php on line 3'\n"},
		"echo":    {message: phpException, answer: "got " + phpException},
		"decoded echo": {
			message: `{"log":"\nParse error: x in \/b.php on line 1\n"}`,
			answer:  "\nParse error: x in /b.php on line 1\n",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set(requestIDHeader, r.Header.Get(requestIDHeader))
				w.Header().Set("Redeliver-Outcome", tt.header)
				_, _ = io.WriteString(w, tt.answer)
			}))
			defer server.Close()
			s, err := configured(t, func(c *Config) { c.URL, c.Timeout = server.URL, time.Minute })
			if err != nil {
				t.Fatal(err)
			}
			s.markUp()

			o, _ := s.post(t.Context(), &redeliver.Message{Body: []byte(tt.message)}, &response{})

			if tt.reason == "" && o.Kind() != redeliver.OutcomeAck {
				t.Errorf("got %s, want an ack", o)
			}
			if tt.reason != "" && (o.Kind() != redeliver.OutcomeRetry || !strings.HasPrefix(o.Err().Error(), tt.reason)) {
				t.Errorf("got %s, want a retry with %q", o, tt.reason)
			}
		})
	}
}

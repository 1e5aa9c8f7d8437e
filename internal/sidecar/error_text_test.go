package sidecar

import (
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

func TestErrorsQuoteTheCause(t *testing.T) {
	t.Parallel()
	s, sent := valid(t), &credentials{secrets: []string{"to&ken/"}}
	css, long := strings.Repeat("p > b { margin: 0 }\n", 100), strings.Repeat("step: ", 200)
	for name, tt := range map[string]struct{ body, want string }{
		"Django's page": {
			"<!DOCTYPE html>\n<html><head><title>KeyError\n   at /orders</title><style>" + css + "</style>\n" +
				"<script>if (a < b) {}</script></head><body><!-- <p>a</p> --><h1>KeyError\n    at /orders</h1>\n" +
				`<pre class="a>b">&#x27;id&#x27;</pre><table><tr><th>Request Method:</th><td>POST</td></tr>` + long,
			"KeyError at /orders 'id'",
		},
		"Django's text": {
			"KeyError at /orders\nno\n\nRequest Method: POST\nTraceback\n\nThe above exception (closed (7)) was the " +
				"direct cause of the following exception:\nMETA:\n" + long,
			"closed (7); wrapped in KeyError at /orders no",
		},
		"Express": {
			"<html><title>Error</title><body><pre>Error: closed<br> &nbsp; &nbsp;at f (/a.js:1:2)</pre>", "Error: closed",
		},
		"ASP.NET":              {"A.B: closed\r\n   at A.C()\r\n\r\nHEADERS\r\n=======\r\nHost: a", "A.B: closed"},
		"a title after styles": {"<style>" + css + "</style><title>Closed</title><p>Try later", "Closed Try later"},
		"endless styles":       {"<title>Closed</title><style>" + css, "Closed"},
		"an escaped secret":    {"<p>bad to&amp;ken/</p>", "bad ..."},
		"text with brackets":   {"expected List<Order>, got a < b &amp; c", "expected List<Order>, got a < b &amp; c"},
		"short JSON":           {`{"b": "<p>", "trace": 1}`, `{"b": "<p>", "trace": 1}`},
		"JSON with a trace": {
			`{"id":12345678901234567890,"message":"to&ken\/","traces":["` + long + `"],` +
				`"trace":"a.B: closed\n\tat a.B.c(B.java:1)"}`,
			`{"id":12345678901234567890,"message":"...","trace":"a.B: closed"}`,
		},
		"a long error": {long + "closed", long[:253] + " ... " + (long + "closed")[len(long)+6-254:]},
		"a long page":  {"<h1>Closed</h1>" + strings.Repeat("x", 9000), "Closed " + strings.Repeat("x", maxErrorText-7)},
	} {
		got := s.statusError(response{status: 500, body: tt.body, sent: sent}).Error()
		if want := "HTTP 500 Internal Server Error: " + strings.Join(strings.Fields(tt.want), " "); got != want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, want)
		}
	}
}

func TestRequestsPreferText(t *testing.T) {
	t.Parallel()
	for want, headers := range map[string][]Header{
		"text/plain, application/json, */*;q=0.1": nil, "text/xml": {{Name: "accept", Value: "text/xml"}},
	} {
		current, err := watchCredentials(Config{Headers: headers})
		if err != nil {
			t.Fatal(err)
		}
		if got := valid(t).header(&redeliver.Message{}, current(), time.Now())["Accept"]; len(got) != 1 || got[0] != want {
			t.Errorf("Accept is %q, want %q", got, want)
		}
	}
}

package web

import (
	"io/fs"
	"net/http"
	"regexp"
	"strings"
	"testing"
)

func TestGuards(t *testing.T) {
	withPage(t, 1, Config{Hostname: "ops.test"}, func(t *testing.T, p *page) {
		for _, c := range []struct {
			header, value string
			want          int
		}{
			{"Host", "localhost:9000", 200},
			{"Host", "[::1]:8080", 200},
			{"Host", "OPS.test:8080", 200},
			{"Host", "rebound.test:8080", 403},
			{"Host", "127.0.0.1.rebound.test", 403},
			{"Host", "192.0.2.1:8080", 403},
			{"Host", "", 403},
			{"Origin", "http://127.0.0.1:8080", 200},
			{"Origin", "http://127.0.0.1:8081", 403},
			{"Origin", "http://localhost:8080", 403},
			{"Origin", "null", 403},
			{"Sec-Fetch-Site", "same-origin", 200},
			{"Sec-Fetch-Site", "same-site", 403},
			{"Authorization", "", 401},
			{"Authorization", "Bearer ", 401},
			{"Authorization", "Bearer " + New(t.Context(), Config{}).token(), 401},
		} {
			// The token counts for nothing in a query or a cookie.
			w := p.send(http.MethodGet, "/api/overview?token="+p.server.token(), nil, func(r *http.Request) {
				r.AddCookie(&http.Cookie{Name: "token", Value: p.server.token()})
				if r.Header.Set(c.header, c.value); c.header == "Host" {
					r.Host = c.value
				}
			})
			h := w.Header()
			if w.Code != c.want || !strings.HasPrefix(h.Get("Content-Security-Policy"), "default-src 'none';") || h.Get("Referrer-Policy") != "no-referrer" ||
				h.Get("Set-Cookie")+h.Get("Access-Control-Allow-Origin") != "" ||
				strings.Contains(w.Body.String(), p.server.token()) {
				t.Errorf("%s %q: status %d, want %d; %v %s", c.header, c.value, w.Code, c.want, h, w.Body)
			}
		}
		anonymous := func(r *http.Request) { r.Header.Del("Authorization") }
		for _, route := range []string{"GET topics/x", "POST jobs", "GET jobs/x", "POST jobs/x/cancel", "POST jobs/x/confirm", "GET jobs/x/file"} {
			method, path, _ := strings.Cut(route, " ")
			p.refused(p.send(method, "/api/"+path, nil, anonymous), http.StatusUnauthorized)
		}
		p.refused(p.send(http.MethodGet, "/", nil, anonymous), http.StatusOK)
		p.refused(p.send(http.MethodGet, "/server.go", nil), http.StatusNotFound)
		p.refused(p.send(http.MethodGet, "/", nil, func(r *http.Request) { r.Host = "rebound.test" }), http.StatusForbidden)
	})
}

func TestRemoteAcceptsAddressesButNoOtherNames(t *testing.T) {
	t.Parallel()
	if s := (&Server{cfg: Config{Remote: true}}); !s.isAllowedHost("192.0.2.1") || s.isAllowedHost("rebound.test") {
		t.Error("wrong hosts are accepted")
	}
}

func TestAssetsParseNoMarkup(t *testing.T) {
	t.Parallel()
	forbidden := regexp.MustCompile(`innerHTML|outerHTML|insertAdjacentHTML|document\.write|DOMParser|eval\(|\.style\b|\bstyle[=:] ?["']|<style|<script>|(src|href)="http`)
	names, _ := fs.Glob(assets, "assets/*")
	for _, name := range names {
		if content, err := assets.ReadFile(name); err != nil || forbidden.Match(content) {
			t.Errorf("%s: %v, %q", name, err, forbidden.Find(content))
		}
	}
}

package web

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops/actionlog"
)

func TestBehindAProxy(t *testing.T) {
	public, _ := ParsePublicURL("https://OPS.test:443/tools/dlq")
	cfg := Config{PublicURL: public, UserHeader: "X-User"}
	cfg.Token, cfg.ProxySecret = func() string { return "lasting" }, func() string { return "shared" }
	withPage(t, 1, cfg, func(t *testing.T, p *page) {
		const token, proxy = tokenHeader + "=lasting ", SecretHeader + "=shared "
		const refused = "refused"
		for headers, want := range map[string]string{
			token + "Host=ops.test Origin=https://ops.test":       "",
			token + "Origin=https://ops.test":                     "",
			token + "Origin=http://127.0.0.1:8080":                "",
			token + "Host=ops.test Origin=http://ops.test":        refused,
			token + "Origin=https://ops.test:8443":                refused,
			token + "Host=other.test X-Forwarded-Host=ops.test":   refused,
			token + "X-User=ana":                                  "",
			token + "X-User=ana " + SecretHeader + "=wrong":       "",
			tokenHeader + "=none X-User=ana":                      refused,
			proxy + tokenHeader + "=none X-User=ana":              "ana",
			proxy + "X-User=ana":                                  refused,
			proxy + token:                                         refused,
			proxy + token + "X-User=bo X-User=ana":                refused,
			proxy + token + "X-User=ana Sec-Fetch-Site=same-site": refused,
		} {
			for _, path := range []string{"/api/overview", "/tools/dlq/api/overview"} {
				w := p.send(http.MethodGet, path, nil, func(r *http.Request) {
					r.SetBasicAuth("ana", "password")
					for header := range strings.FieldsSeq(headers) {
						name, value, _ := strings.Cut(header, "=")
						if r.Header.Add(name, value); name == "Host" {
							r.Host = value
						}
					}
				})
				got := refused
				if w.Code == http.StatusOK {
					got = decode[overviewView](t, w).User
				}
				if got != want {
					t.Errorf("%s with %s: got %q, want %q", path, headers, got, want)
				}
			}
		}
		if to := p.send(http.MethodGet, "/tools/dlq", nil).Header().Get("Location"); to != "/tools/dlq/" {
			t.Errorf("the path without its slash leads to %q", to)
		}
	})
}

func TestAnUnwritableLogRefusesActions(t *testing.T) {
	dir := t.TempDir()
	log, err := actionlog.Open(filepath.Join(dir, "log"))
	if err != nil || os.RemoveAll(dir) != nil {
		t.Fatal(err)
	}
	withPage(t, 1, Config{AllowWrites: true, Actions: log}, func(t *testing.T, p *page) {
		p.add("rejected", "a")
		for _, a := range []action{actionReplay, actionPurge} {
			job := p.job(p.post(p.job(p.request(0, jobRequest{Action: a})), "confirm"))
			if !strings.Contains(job.Error, "cannot write the action log") || len(p.dead) != 1 {
				t.Errorf("%s: %+v", a, job)
			}
		}
	})
}

package web

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops/actionlog"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

const teamSecret = "0123456789abcdef"

// team returns the configuration of a page behind a proxy that names its users.
func team() Config {
	return Config{AllowWrites: true, UserHeader: "X-User", ProxySecret: func() string { return teamSecret }}
}

// teamWithLog also returns the path of the team's action log.
func teamWithLog(t *testing.T) (Config, string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "actions.jsonl")
	log, err := actionlog.Open(path)
	testkit.Must(t, err)

	cfg := team()
	cfg.Actions = log
	return cfg, path
}

// in makes the next requests come from a user's tab. A name such as "ana 2" is the second tab of ana.
func (p *page) in(tab string) *page {
	user, _, _ := strings.Cut(tab, " ")
	p.headers = map[string]string{SecretHeader: teamSecret, "X-User": user, tokenHeader: "none", "X-Redeliver-Tab": tab}
	return p
}

func (p *page) preview(a action) jobView {
	p.t.Helper()
	return p.job(p.request(0, jobRequest{Action: a}))
}

func (p *page) savedExport() jobView {
	p.t.Helper()
	return p.job(p.post(p.job(p.post(p.preview(actionExport), "confirm")), "saved"))
}

func (p *page) gone(w *httptest.ResponseRecorder, reason string) {
	p.t.Helper()
	if w.Code != http.StatusGone || !strings.Contains(w.Body.String(), reason) {
		p.t.Errorf("status %d, want the reason %q: %s", w.Code, reason, w.Body)
	}
}

func (p *page) addNumbered(n int) {
	for i := range n {
		p.add("rejected", fmt.Sprint(i))
	}
}

func TestEachTabKeepsItsPreview(t *testing.T) {
	for _, other := range []string{"bob", "ana 2"} {
		t.Run(other, func(t *testing.T) {
			withPage(t, 1, team(), func(t *testing.T, p *page) {
				p.add("rejected", "a", "b")
				first := p.in("ana").preview(actionReplay)
				second := p.in(other).preview(actionReplay)
				p.refused(p.post(first, "confirm"), http.StatusForbidden)

				if job := p.job(p.in("ana").post(first, "confirm")); job.Count != 2 {
					t.Errorf("the first replay is %+v", job)
				}
				if job := p.job(p.in(other).post(second, "confirm")); job.Count != 0 || job.Total != 2 {
					t.Errorf("the second replay is %+v", job)
				}
				if ids(p.replayed) != "ab" {
					t.Errorf("replayed %q", ids(p.replayed))
				}
			})
		})
	}
}

func TestAPreviewSparesTheTwinsOfWhatOthersRemoved(t *testing.T) {
	previews := map[string]func(*page) jobView{
		"replay":     func(p *page) jobView { return p.preview(actionReplay) },
		"purge":      func(p *page) jobView { return p.preview(actionPurge) },
		"all topics": func(p *page) jobView { return p.job(p.requestAll(`"action":"replay"`)) },
	}
	for firstName, first := range previews {
		for secondName, second := range previews {
			t.Run(firstName+" then "+secondName, func(t *testing.T) {
				withPage(t, 1, team(), func(t *testing.T, p *page) {
					p.failInEachTopic("twin")
					p.failInEachTopic("twin")
					anas := first(p.in("ana"))
					p.failInEachTopic("twin")
					p.failInEachTopic("other")
					bobs := second(p.in("bob"))

					removed := p.job(p.in("ana").post(anas, "confirm"))
					p.failInEachTopic("twin")
					p.failInEachTopic("twin")
					rest := p.job(p.in("bob").post(bobs, "confirm"))
					if removed.Count != 2 || rest.Count != 2 || len(p.dead) != 2 {
						t.Errorf("ana removed %d and bob %d, which left %q", removed.Count, rest.Count, ids(p.dead))
					}
				})
			})
		}
	}
}

func TestAPreviewKeepsWhatOthersDidNotRemove(t *testing.T) {
	withPage(t, 1, team(), func(t *testing.T, p *page) {
		p.add("rejected", "a", "b", "c", "d")
		anas := p.in("ana").preview(actionReplay)
		bobs := p.in("bob").preview(actionPurge)

		p.unmovable, p.stallAfter = "a", 1
		p.post(p.job(p.in("ana").post(anas, "confirm")), "cancel")

		p.stallAfter = 0
		if job := p.job(p.in("bob").post(bobs, "confirm")); job.Count != 3 || ids(p.replayed) != "b" {
			t.Errorf("%+v left %q", job, ids(p.dead))
		}
	})
}

func TestEachTabKeepsItsExport(t *testing.T) {
	withPage(t, 1, team(), func(t *testing.T, p *page) {
		p.add("rejected", "a", "b")
		export := p.in("ana").savedExport()

		bobs := p.job(p.in("bob").request(0, jobRequest{Action: actionReplay, Limit: 1}))
		p.post(bobs, "confirm")
		p.add("rejected", "a")
		p.preview(actionExport)
		p.refused(p.post(export, "purge"), http.StatusForbidden)

		if job := p.job(p.in("ana").post(export, "purge")); job.Count != 1 || ids(p.dead) != "a" {
			t.Errorf("%+v left %q", job, ids(p.dead))
		}
	})
}

func TestEachTabKeepsItsList(t *testing.T) {
	withPage(t, 1, team(), func(t *testing.T, p *page) {
		p.addNumbered(800)
		list := p.job(p.in("ana").request(0, jobRequest{Action: actionMessages}))
		p.in("bob").request(0, jobRequest{Action: actionMessages})

		if more := p.job(p.in("ana").request(0, jobRequest{Action: actionMessages, After: list.ID})); more.Count != 300 {
			t.Errorf("%d more messages", more.Count)
		}
	})
}

func TestAPreviewOutlastsManyScans(t *testing.T) {
	withPage(t, 1, team(), func(t *testing.T, p *page) {
		p.add("rejected", "a")
		preview := p.in("ana").preview(actionReplay)
		for range 600 {
			p.in("bob").request(0, jobRequest{Action: actionSummary})
			p.in("ana").request(0, jobRequest{Action: actionMessages})
		}

		time.Sleep(previewTTL - time.Second)
		if job := p.job(p.post(preview, "confirm")); job.Count != 1 {
			t.Errorf("%+v", job)
		}
	})
}

func TestARefusalGivesItsOneReason(t *testing.T) {
	withPage(t, 1, team(), func(t *testing.T, p *page) {
		p.in("ana").gone(p.post(p.preview(actionPurge), "confirm"), "this preview selected no messages")
		p.add("rejected", "a", "b")

		replaced := p.preview(actionExport)
		expired := p.preview(actionPurge)
		list := p.job(p.request(0, jobRequest{Action: actionMessages}))
		p.gone(p.post(replaced, "confirm"), "this preview was replaced by a newer one in the same tab")
		time.Sleep(previewTTL + time.Second)
		p.gone(p.post(expired, "confirm"), "this preview expired after 10 minutes: preview again")
		p.gone(p.request(0, jobRequest{Action: actionMessages, After: list.ID}), "this list expired after 10 minutes")
		p.gone(p.send(http.MethodGet, "/api/jobs/"+list.ID, nil), "this list expired after 10 minutes")

		used := p.preview(actionExport)
		export := p.job(p.post(used, "confirm"))
		p.gone(p.post(export, "purge"), "the browser has not saved this export")
		time.Sleep(previewTTL + time.Second)
		p.gone(p.post(used, "confirm"), "this preview was already used")
		p.gone(p.send(http.MethodGet, "/api/jobs/"+export.ID+"/file", nil), "this export expired after 10 minutes")

		p.stallAfter = 1
		cancelled := p.job(p.post(p.preview(actionPurge), "cancel"))
		p.gone(p.post(cancelled, "confirm"), "this preview did not finish")
		if ids(p.dead) != "ab" {
			t.Errorf("the queue has %q", ids(p.dead))
		}
	})
}

func TestABusyQueueLeavesThePreviewUsable(t *testing.T) {
	withPage(t, 1, team(), func(t *testing.T, p *page) {
		p.add("rejected", "a", "b")
		preview := p.in("ana").preview(actionReplay)
		p.stallAfter = 1
		scan := p.job(p.in("bob").request(0, jobRequest{Action: actionSummary}))
		p.refused(p.in("ana").post(preview, "confirm"), http.StatusConflict)

		p.post(scan, "cancel")
		p.stallAfter = 0
		if job := p.job(p.post(preview, "confirm")); job.Count != 2 {
			t.Errorf("%+v", job)
		}
	})
}

func TestACancelNamesItsUser(t *testing.T) {
	cfg, path := teamWithLog(t)
	withPage(t, 1, cfg, func(t *testing.T, p *page) {
		p.add("rejected", "a", "b")
		preview := p.in("ana").preview(actionReplay)
		p.stallAfter = 1
		job := p.job(p.post(preview, "confirm"))
		p.in("bob").post(job, "cancel")
		p.in("eve").post(job, "cancel")

		shown := p.in("ana").send(http.MethodGet, "/api/jobs/"+job.ID, nil).Body.String()
		logged, err := os.ReadFile(path)
		testkit.Must(t, err)
		for _, text := range []string{shown, string(logged)} {
			if !strings.Contains(text, `"cancelled_by":"bob"`) || !strings.Contains(text, `"user":"ana"`) {
				t.Errorf("ana or bob is missing: %s", text)
			}
		}
		if !strings.Contains(p.log[0], `cancelled by "bob"`) {
			t.Errorf("the server logged %q", p.log)
		}
	})
}

func TestACancelBetweenTwoTopicsIsLogged(t *testing.T) {
	cfg, _ := teamWithLog(t)
	withPage(t, 3, cfg, func(t *testing.T, p *page) {
		p.failInEachTopic("")
		preview := p.job(p.in("ana").requestAll(`"action":"replay"`))
		job := p.job(p.send(http.MethodPost, "/api/jobs/"+preview.ID+"/confirm", []byte(`{"rate":0.1}`)))
		p.in("bob").post(job, "cancel")

		actions := p.send(http.MethodGet, "/api/actions", nil).Body.String()
		if strings.Count(actions, `"cancelled_by":"bob"`) != 1 || len(p.replayed) != 1 {
			t.Errorf("%d messages were replayed: %s", len(p.replayed), actions)
		}
	})
}

func TestTheLogCallsAShortActionPartial(t *testing.T) {
	for _, a := range []action{actionReplay, actionPurge} {
		for remaining, want := range map[int]string{0: "partial", 1: "partial", 2: "done"} {
			t.Run(fmt.Sprint(a, remaining), func(t *testing.T) {
				cfg, path := teamWithLog(t)
				withPage(t, 1, cfg, func(t *testing.T, p *page) {
					p.add("rejected", "a", "b")
					preview := p.in("ana").preview(a)
					p.dead = p.dead[:remaining]
					p.post(preview, "confirm")

					logged, err := os.ReadFile(path)
					testkit.Must(t, err)
					end := fmt.Sprintf(`"result":%q,"counts":{"done":%d,`, want, remaining)
					if text := string(logged); !strings.Contains(text, end) || !strings.Contains(text, `"confirmed":2`) {
						t.Errorf("the action log has %s", logged)
					}
					if !strings.Contains(p.log[0], fmt.Sprintf("%s: %d of 2", want, remaining)) {
						t.Errorf("the server logged %q", p.log)
					}
				})
			})
		}
	}
}

func TestAJobOfAllTopicsNamesItsRole(t *testing.T) {
	withPage(t, 1, team(), func(t *testing.T, p *page) {
		p.manifests[0].Parked = &topology.ManifestTarget{ManifestQueue: topology.ManifestQueue{Name: "parked"}}
		p.failInEachTopic("a")
		p.failInEachTopic("b")
		p.stallAfter = 1
		p.in("bob").overview()
		p.send(http.MethodPost, "/api/jobs", []byte(`{"all_topics":true,"role":"parked","action":"summary"}`))

		shown := p.in("ana").send(http.MethodGet, "/api/overview", nil).Body.String()
		if !strings.Contains(shown, `"role":"parked"`) {
			t.Errorf("the overview is %s", shown)
		}
		if w := p.requestAll(`"action":"summary"`); !strings.Contains(w.Body.String(), "on parked messages") {
			t.Errorf("the refusal is %s", w.Body)
		}
	})
}

package web

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

// failInEachTopic adds a dead letter of each topic.
func (p *page) failInEachTopic(id string) {
	for _, m := range p.manifests {
		p.add("timeout", id+m.Topic)
		p.dead[len(p.dead)-1].OriginalQueue = m.Topic
	}
}

func (p *page) requestAll(fields string) *httptest.ResponseRecorder {
	p.overview()
	return p.send(http.MethodPost, "/api/jobs", []byte(`{"all_topics":true,"role":"dead_letter",`+fields+`}`))
}

func TestAllTopicsReplayTheirPreviewOnce(t *testing.T) {
	withPage(t, 3, Config{AllowWrites: true}, func(t *testing.T, p *page) {
		p.failInEachTopic("early")
		preview := p.job(p.requestAll(`"action":"replay"`))
		if preview.Found != 3 || len(preview.Topics) != 3 || p.scans != 1 {
			t.Errorf("after %d scans: %+v", p.scans, preview)
		}

		p.dead = p.dead[1:]
		p.failInEachTopic("late")
		if done := p.job(p.post(preview, "confirm")); done.Count != 2 || len(p.dead) != 3 || len(done.Notes) != 1 {
			t.Errorf("%d are left: %+v", len(p.dead), done)
		}
		p.refused(p.post(preview, "confirm"), http.StatusGone)

		p.refused(p.requestAll(`"action":"purge"`), http.StatusBadRequest)
		p.refused(p.requestAll(`"action":"replay","to":"review"`), http.StatusBadRequest)
		p.refused(p.requestAll(`"action":"replay","groups":[]`), http.StatusBadRequest)
	})
}

func TestAllTopicsKeepTheRulesOfJobs(t *testing.T) {
	withPage(t, 2, Config{}, func(_ *testing.T, p *page) {
		p.refused(p.requestAll(`"action":"replay"`), http.StatusForbidden)

		p.failInEachTopic("")
		p.stallAfter = 1
		all := p.job(p.requestAll(`"action":"summary"`))
		p.refused(p.request(0, jobRequest{Action: actionSummary}), http.StatusConflict)

		p.post(all, "cancel")
		p.job(p.request(0, jobRequest{Action: actionSummary}))
		p.refused(p.requestAll(`"action":"summary"`), http.StatusConflict)
	})
}

func TestTheLogCallsAShortReplayOfAllTopicsPartial(t *testing.T) {
	cfg, _ := teamWithLog(t)
	withPage(t, 2, cfg, func(t *testing.T, p *page) {
		p.failInEachTopic("")
		preview := p.job(p.requestAll(`"action":"replay"`))
		p.dead = p.dead[1:]
		p.post(preview, "confirm")

		actions := decode[actionsView](t, p.send(http.MethodGet, "/api/actions", nil)).Actions
		if len(actions) != 1 || actions[0].Result != "partial" || actions[0].Counts.Done != actions[0].Confirmed-1 {
			t.Errorf("%+v", actions)
		}
	})
}

func TestEachReplayOfAllTopicsIsOneRecentAction(t *testing.T) {
	const topics = 150
	cfg, _ := teamWithLog(t)
	withPage(t, topics, cfg, func(t *testing.T, p *page) {
		for range 2 {
			p.failInEachTopic("")
			p.post(p.job(p.requestAll(`"action":"replay"`)), "confirm")
		}

		actions := decode[actionsView](t, p.send(http.MethodGet, "/api/actions", nil)).Actions
		if len(actions) != 2 {
			t.Fatalf("%d actions, want 2", len(actions))
		}
		for _, a := range actions {
			if a.Result != "done" || a.Counts.Done != topics || a.Recorded != topics {
				t.Errorf("%s with %+v, and %d recorded", a.Result, a.Counts, a.Recorded)
			}
		}
	})
}

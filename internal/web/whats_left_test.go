package web

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
)

// answers checks that the JSON at a path has these texts.
func (p *page) answers(path string, texts ...string) {
	p.t.Helper()
	body := p.send(http.MethodGet, path, nil).Body.String()
	for _, text := range texts {
		if !strings.Contains(body, text) {
			p.t.Errorf("%s lacks %s: %s", path, text, body)
		}
	}
}

// failInOwnQueues gives each topic a dead-letter queue of its own, and two dead letters.
func (p *page) failInOwnQueues() {
	for _, m := range p.manifests {
		m.DeadLetter.Name = m.Topic + "-dlq"
	}
	p.failInEachTopic("a")
	p.failInEachTopic("b")
}

func TestTheLogKnowsTheSizeOfACancelledRecovery(t *testing.T) {
	cfg, _ := teamWithLog(t)
	withPage(t, 4, cfg, func(_ *testing.T, p *page) {
		p.failInOwnQueues()
		preview := p.job(p.requestAll(`"action":"replay"`))
		p.stallAfter = 1
		p.post(p.job(p.post(preview, "confirm")), "cancel")

		p.answers("/api/actions", `"confirmed":8`, `"queues":4`, `"result":"stopped"`, `"topics":["topic-0`)
	})
}

func TestTheLogKnowsWhatAPreviewCouldNotRead(t *testing.T) {
	for name, preview := range map[string]func(*page) jobView{
		"all topics": func(p *page) jobView { return p.job(p.requestAll(`"action":"replay"`)) },
		"replay":     func(p *page) jobView { return p.preview(actionReplay) },
		"purge":      func(p *page) jobView { return p.preview(actionPurge) },
	} {
		t.Run(name, func(t *testing.T) {
			cfg, _ := teamWithLog(t)
			withPage(t, 2, cfg, func(t *testing.T, p *page) {
				p.failInEachTopic("")
				p.missed = 30
				previewed := preview(p)
				p.missed = 0 // the action ends with its last message

				if done := p.job(p.post(previewed, "confirm")); done.Missed != 30 {
					t.Errorf("the result has %d missed messages", done.Missed)
				}
				actions := decode[actionsView](t, p.send(http.MethodGet, "/api/actions", nil)).Actions
				if a := actions[0]; a.Result != "partial" || a.Counts.Missed != 30 || a.Counts.Done != 2 {
					t.Errorf("%s with %+v", a.Result, a.Counts)
				}
			})
		})
	}
}

func TestTheLogNamesTheErrorOfAPickedMessage(t *testing.T) {
	cfg, _ := teamWithLog(t)
	withPage(t, 1, cfg, func(_ *testing.T, p *page) {
		p.add("rejected", "a", "b")
		p.dead[1].LastError = "unknown currency"
		p.missed = 30 // they cannot be the picked message

		picked := ops.Filters{Keys: []string{p.dead[1].Key()}}
		preview := p.job(p.request(0, jobRequest{Action: actionReplay, Filters: picked}))
		p.missed = 0
		p.post(preview, "confirm")

		p.answers("/api/actions", `"errors":["unknown currency"]`, `"result":"done","counts"`)
	})
}

func TestALimitedPreviewNamesItsMessages(t *testing.T) {
	withPage(t, 1, Config{AllowWrites: true}, func(_ *testing.T, p *page) {
		p.add("rejected", "c", "d", "a", "b")
		preview := p.job(p.request(0, jobRequest{Action: actionReplay, Limit: 2}))
		p.answers("/api/jobs/"+preview.ID, `"selected_ids":["c","d"]`)
	})
}

func TestARowOfAllTopicsListsItsErrors(t *testing.T) {
	withPage(t, 2, Config{}, func(t *testing.T, p *page) {
		p.failInEachTopic("")
		p.dead[0].LastError = "postgres: connection refused"
		p.dead[1].LastError = "card gateway: connection refused"

		joined := p.job(p.requestAll(`"action":"summary"`))
		p.answers("/api/jobs/"+joined.ID, `"errors":["card gateway: connection refused","postgres: connection refused"]`)
		if split := p.job(p.requestAll(`"action":"summary","by":["cause","error"]`)); len(split.Groups) != 2 {
			t.Errorf("%+v", split.Groups)
		}
	})
}

func TestAJobSaysThatItStandsStill(t *testing.T) {
	withPage(t, 1, Config{AllowWrites: true}, func(t *testing.T, p *page) {
		p.add("rejected", "a", "b")
		preview := p.preview(actionReplay)
		p.stallAfter = 1
		path := "/api/jobs/" + p.job(p.send(http.MethodPost, "/api/jobs/"+preview.ID+"/confirm", []byte(`{"rate":0.05}`))).ID

		time.Sleep(25 * time.Second)
		if body := p.send(http.MethodGet, path, nil).Body.String(); strings.Contains(body, "stalled") {
			t.Errorf("the rate explains the wait: %s", body)
		}
		time.Sleep(10 * time.Second)
		p.answers(path, `"stalled_seconds":35`)
	})
}

func TestAJobSaysThatTheBrokerDoesNotAnswer(t *testing.T) {
	withPage(t, 1, Config{}, func(t *testing.T, p *page) {
		p.add("rejected", "a", "b")
		p.stallAfter = 1
		p.broken = fmt.Errorf("reading: %w", context.DeadlineExceeded)

		if text := p.preview(actionSummary).Error; !strings.HasPrefix(text, "reading: the broker does not answer") {
			t.Error(text)
		}
	})
}

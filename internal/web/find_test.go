package web

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
)

func (p *page) find(req findRequest) *httptest.ResponseRecorder {
	p.overview()
	body, _ := json.Marshal(req)
	return p.send(http.MethodPost, "/api/find", body)
}

func TestFindNamesTheTopicOfASharedQueue(t *testing.T) {
	withPage(t, 2, Config{}, func(t *testing.T, p *page) {
		p.add("rejected", "order-1", "order-2")
		p.dead[0].OriginalQueue = "topic-0001"
		p.dead[1].OriginalQueue = "topic-0000"

		trace := p.job(p.find(findRequest{ID: "order-1"})).Trace
		if len(trace.Topics) != 1 || trace.Topics[0].Topic != "topic-0001" || trace.Topics[0].State != ops.StateDeadLettered {
			t.Errorf("in all topics: %+v", trace)
		}

		trace = p.job(p.find(findRequest{ID: "order-1", Topic: topicID(p.manifests[0])})).Trace
		notes := strings.Join(trace.Notes, " ")
		if len(trace.Topics) != 0 || !strings.Contains(notes, "restart redeliver ui with --replica") {
			t.Errorf("in the other topic: %+v", trace)
		}
		p.refused(p.find(findRequest{ID: " "}), http.StatusBadRequest)
	})
}

func TestFindSharesNoQueueWithAnotherJob(t *testing.T) {
	withPage(t, 1, Config{}, func(t *testing.T, p *page) {
		p.add("rejected", "order-1", "order-2")
		p.stallAfter = 1

		search := p.job(p.find(findRequest{ID: "order-1"}))
		p.refused(p.request(0, jobRequest{Action: actionSummary}), http.StatusConflict)
		if job := p.overview().AllTopicsJob; job != nil {
			t.Errorf("the overview takes the search for a recovery: %+v", job)
		}
		p.post(search, "cancel")

		p.job(p.request(0, jobRequest{Action: actionSummary}))
		p.refused(p.find(findRequest{ID: "order-1"}), http.StatusConflict)
	})
}

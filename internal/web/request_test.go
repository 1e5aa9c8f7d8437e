package web

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func TestTimesAreReadInTheBrowsersZone(t *testing.T) {
	withPage(t, 1, Config{}, func(t *testing.T, p *page) {
		p.add("rejected", "early", "late")
		p.dead[0].FailedAt = time.Date(1999, 12, 31, 11, 0, 0, 0, time.UTC)
		p.dead[1].FailedAt = p.dead[0].FailedAt.Add(2 * time.Hour)
		req := jobRequest{Action: actionMessages, Filters: ops.Filters{NewerThan: "1999-12-31 21:00"}, Zone: "Asia/Tokyo"}
		job := p.job(p.request(0, req))
		if job.NewerThan != "1999-12-31T12:00:00Z" || len(job.Messages) != 1 || job.Messages[0].ID != "late" {
			t.Errorf("%+v", job)
		}
		for _, req.Zone = range []string{"", "Etc/Unknown"} {
			p.refused(p.request(0, req), http.StatusBadRequest)
		}
		hours := ops.Filters{NewerThan: "1h", OlderThan: "2h"}
		p.refused(p.request(0, jobRequest{Action: actionSummary, Filters: hours}), http.StatusBadRequest)
		days := ops.Filters{NewerThan: "1d", OlderThan: "12h"}
		if job := p.job(p.request(0, jobRequest{Action: actionSummary, Filters: days})); job.Count != 1 {
			t.Errorf("%+v", job)
		}
	})
}

func TestCSVAllowsNoPurge(t *testing.T) {
	withPage(t, 1, Config{AllowWrites: true}, func(t *testing.T, p *page) {
		p.add("rejected", "a")
		confirm := "/api/jobs/" + p.job(p.request(0, jobRequest{Action: actionExport})).ID + "/confirm"
		p.refused(p.send(http.MethodPost, confirm, []byte(`{"format":"xls"}`)), http.StatusBadRequest)
		job := p.job(p.send(http.MethodPost, confirm, []byte(`{"format":"csv"}`)))
		file := p.send(http.MethodGet, "/api/jobs/"+job.ID+"/file", nil).Body.String()
		if !strings.Contains(file, "\n\"a\",") {
			t.Errorf("the file has %q", file)
		}
		p.post(job, "saved")
		p.refused(p.post(job, "purge"), http.StatusGone)
	})
}

func TestOnlyTheCommandNamesReplicas(t *testing.T) {
	replicas := ops.Replicas{Addresses: []string{"127.0.0.1:1"}, Token: func() (string, error) { return "s3cret", nil }}
	withPage(t, 1, Config{AllowWrites: true, Replicas: replicas}, func(t *testing.T, p *page) {
		p.add("", "a")
		p.overview()
		body := func(role topology.Role, a action) []byte {
			text, err := json.Marshal(jobRequest{Topic: topicID(p.manifests[0]), Role: role, Action: a})
			if err != nil {
				t.Fatal(err)
			}
			return text
		}
		start := func(body []byte, status int) { p.refused(p.send(http.MethodPost, "/api/jobs", body), status) }
		start(body(ops.RoleWaiting, actionPurge), http.StatusBadRequest)
		start(body(topology.RoleDeadLetter, actionRetry), http.StatusBadRequest)
		start(append([]byte(`{"replicas":["other"],`), body(ops.RoleWaiting, actionRetry)[1:]...), http.StatusBadRequest)
		preview := p.job(p.send(http.MethodPost, "/api/jobs", body(ops.RoleWaiting, actionDeadLetter)))
		job := p.job(p.post(preview, "confirm"))
		if o := p.move; job.Count != 1 || !o.DeadLetter || o.Replay || o.DryRun || len(o.Replicas.Addresses) != 1 {
			t.Errorf("%+v with %+v", job, o)
		}
		p.server.cfg.AllowWrites = false
		start(body(ops.RoleWaiting, actionRetry), http.StatusForbidden)
		start(body(ops.RoleWaiting, actionDeadLetter), http.StatusForbidden)
		start(body(ops.RoleWaiting, actionSummary), http.StatusOK)
	})
}

func TestKafkaCallsAGroupAKey(t *testing.T) {
	withPage(t, 2, Config{}, func(t *testing.T, p *page) {
		p.manifests[1].Broker = "kafka"
		p.overview()
		if other, kafka := p.topic(0).Topic.GroupTitle, p.topic(1).Topic.GroupTitle; other != "" || kafka != "Key" {
			t.Errorf("the titles are %q and %q", other, kafka)
		}
	})
}

func TestOnlyAScanIgnoresAnEmptyFilter(t *testing.T) {
	withPage(t, 1, Config{AllowWrites: true}, func(t *testing.T, p *page) {
		p.add("rejected", "a")
		p.overview()
		body := func(a action, field string) []byte {
			return fmt.Appendf(nil, `{"topic":%q,"role":"dead_letter","action":%q,%s}`, topicID(p.manifests[0]), a, field)
		}

		for _, field := range []string{`"search":""`, `"ids":null`, `"groups":[]`, `"keys":[]`, `"older_than":""`} {
			for _, a := range []action{actionMessages, actionSummary} {
				if job := p.job(p.send(http.MethodPost, "/api/jobs", body(a, field))); job.Count != 1 {
					t.Errorf("%s with %s: %+v", a, field, job)
				}
			}
			p.refused(p.send(http.MethodPost, "/api/jobs", body(actionExport, field)), http.StatusBadRequest)
		}

		for _, field := range []string{`"search":" "`, `"ids":[""]`, `"limit":1`} {
			p.refused(p.send(http.MethodPost, "/api/jobs", body(actionMessages, field)), http.StatusBadRequest)
		}
		p.refused(p.send(http.MethodPost, "/api/jobs", body(actionReplay, `"limit":-1`)), http.StatusBadRequest)
	})
}

package web

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func TestSearchSelectsForEveryAction(t *testing.T) {
	withPage(t, 1, Config{AllowWrites: true}, func(t *testing.T, p *page) {
		p.add("rejected", "a", "b", "c", "d", "e")
		p.dead[0].Body = []byte(strings.Repeat("x", 2*maxBodyBytes) + `{"City":"Köln"}`)
		p.dead[1].Headers = map[string]any{"city": []byte("KÖLN")}
		p.dead[2].LastError = "no depot in Köln"
		p.dead[3].Body = []byte(`{"city":"Bonn"}`)
		for search, want := range map[string]int{"köln": 3, `"city": "Bonn"`: 1, "city: köln": 1, "Bonn Köln": 0} {
			for _, a := range []action{actionSummary, actionMessages, actionExport, actionReplay, actionPurge} {
				if job := p.job(p.request(0, jobRequest{Action: a, Filters: ops.Filters{Search: search}})); job.Count != want {
					t.Errorf("%s of %q has %d messages, want %d", a, search, job.Count, want)
				}
			}
		}
		p.refused(p.request(0, jobRequest{Action: actionPurge, Filters: ops.Filters{Search: " \t"}}), http.StatusBadRequest)
		preview := p.job(p.request(0, jobRequest{Action: actionPurge, Filters: ops.Filters{Search: "köln"}}))
		p.add("köln", "late")
		if p.post(preview, "confirm"); ids(p.dead) != "delate" {
			t.Errorf("the queue has %q", ids(p.dead))
		}
	})
}

func TestListsShowEachMessageOnceInAnyOrder(t *testing.T) {
	withPage(t, 1, Config{}, func(t *testing.T, p *page) {
		var want, got []string
		for i := range 2 * maxMessages {
			want = append(want, fmt.Sprint(i%900)) // some are exact duplicates
		}
		p.add("rejected", want...)
		for i := range p.dead {
			p.dead[i].Body = make([]byte, maxBodyBytes*(1-i%900/450)) // the first list is full before it has maxMessages
		}
		var first, last jobView
		for last.More = true; last.More; slices.Reverse(p.dead) {
			if last = p.job(p.request(0, jobRequest{Action: actionMessages, After: last.ID})); first.ID == "" {
				first = last
			}
			for _, m := range last.Messages {
				got = append(got, m.ID)
			}
		}
		slices.Sort(want)
		if slices.Sort(got); !slices.Equal(got, want) || len(first.Messages) >= maxMessages {
			t.Errorf("%d messages were listed, %d of them first", len(got), len(first.Messages))
		}
		p.refused(p.request(0, jobRequest{Action: actionMessages, After: first.ID}), http.StatusGone)
		time.Sleep(previewTTL + time.Second)
		p.refused(p.request(0, jobRequest{Action: actionMessages, After: last.ID}), http.StatusGone)
	})
}

func TestGroupsOfAnotherGroupingSelectTheirMessages(t *testing.T) {
	withPage(t, 1, Config{}, func(t *testing.T, p *page) {
		p.add("rejected", "a", "b", "c")
		p.dead[2].Headers = map[string]any{topology.HeaderReplays: "2"}
		by := []string{ops.ByHeader + topology.HeaderReplays}
		groups := p.job(p.request(0, jobRequest{Action: actionSummary, By: by})).Groups
		only := ops.Filters{Groups: []string{groups[1].ID}}
		list := p.job(p.request(0, jobRequest{Action: actionMessages, Filters: only})).Messages
		if len(list) != 1 || list[0].Replays != 2 {
			t.Errorf("%+v", list)
		}
	})
}

func TestReplayKeepsThePreviewedTarget(t *testing.T) {
	withPage(t, 1, Config{AllowWrites: true}, func(t *testing.T, p *page) {
		p.add("rejected", "a")
		p.refused(p.request(0, jobRequest{Action: actionReplay, To: "dlq"}), http.StatusBadRequest)
		p.refused(p.request(0, jobRequest{Action: actionPurge, To: "review"}), http.StatusBadRequest)
		confirm := "/api/jobs/" + p.job(p.request(0, jobRequest{Action: actionReplay, To: "review"})).ID + "/confirm"
		if p.move.Queue != "review" || !p.move.DryRun {
			t.Errorf("the preview ran with %+v", p.move)
		}
		for _, body := range []string{`{"to":"other"}`, `{"rate":-1}`, `{"rate":1e-9}`, `{"rate":"5"}`, `{`} {
			p.refused(p.send(http.MethodPost, confirm, []byte(body)), http.StatusBadRequest)
		}
		p.send(http.MethodPost, confirm, []byte(`{"rate":2.5}`))
		if p.move.Queue != "review" || p.move.Rate != 2.5 || ids(p.replayed) != "a" ||
			!strings.Contains(p.log[0], `"review"`) {
			t.Errorf("the replay ran with %+v, and logged %q", p.move, p.log)
		}
	})
}

func TestEveryJobReportsMissedAndLostMessages(t *testing.T) {
	withPage(t, 1, Config{AllowWrites: true}, func(t *testing.T, p *page) {
		p.missed, p.dropped = 3, 2
		for _, a := range []action{actionSummary, actionMessages, actionExport, actionReplay, actionPurge} {
			p.add("rejected", "a")
			jobs := []jobView{p.job(p.request(0, jobRequest{Action: a}))}
			if jobs[0].Preview {
				jobs = append(jobs, p.job(p.post(jobs[0], "confirm")))
			}
			for _, job := range jobs {
				if job.Missed != 3 || job.Lost != 2 {
					t.Errorf("%+v", job)
				}
			}
		}
		if strings.Count(strings.Join(p.log, "\n"), "2 lost") != 3 {
			t.Errorf("the log is %q", p.log)
		}
	})
}

func TestAdviceNamesFieldsAndNotFlags(t *testing.T) {
	t.Parallel()
	for command, page := range map[string]string{
		"no origin: " + string(transfer.ChooseTarget): `no origin: fill in "Target queue"`,
		string(transfer.SeeUndecided):                 `check "Include undecided" and scan`,
		`queue "a --to b" is busy`:                    `queue "a --to b" is busy`,
	} {
		if got := (target{}).spelling().Text(command); got != page {
			t.Errorf("%q became %q", command, got)
		}
	}
}

func TestPastedIDs(t *testing.T) {
	withPage(t, 1, Config{AllowWrites: true}, func(t *testing.T, p *page) {
		p.add("rejected", "a", "b", "c")
		preview := p.job(p.request(0, jobRequest{Action: actionPurge, IDList: "a\r\nc\r\nx\r\n"}))
		if !slices.Contains(preview.Notes, `No scanned message has these IDs: "x".`) {
			t.Errorf("the notes are %q", preview.Notes)
		}
		if job := p.job(p.post(preview, "confirm")); job.Count != 2 || ids(p.dead) != "b" {
			t.Errorf("%+v left %q", job, ids(p.dead))
		}
	})
}

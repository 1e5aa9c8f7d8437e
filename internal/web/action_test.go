package web

import (
	"bytes"
	"compress/gzip"
	"errors"
	"net/http"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func ids(messages []ops.Message) (out string) {
	for _, msg := range messages {
		out += msg.ID
	}
	return out
}

func TestReadOnlyByDefault(t *testing.T) {
	withPage(t, 1, Config{}, func(t *testing.T, p *page) {
		p.add("rejected", "a")
		p.refused(p.request(0, jobRequest{Action: actionReplay}), http.StatusForbidden)
		p.refused(p.request(0, jobRequest{Action: actionPurge}), http.StatusForbidden)
		p.refused(p.post(p.job(p.request(0, jobRequest{Action: actionSummary})), "confirm"), http.StatusGone)
		if ids(p.dead) != "a" {
			t.Errorf("the queue has %q", ids(p.dead))
		}
	})
}

func TestInvalidRequestsScanNothing(t *testing.T) {
	withPage(t, 1, Config{AllowWrites: true}, func(t *testing.T, p *page) {
		p.overview()
		topic := `{"topic":"` + topicID(p.manifests[0]) + `",`
		for _, body := range []string{
			"", "[]", strings.Repeat(" ", maxRequestBytes) + topic + `"role":"dead_letter","action":"summary"}`,
			topic + `"role":"work","action":"purge"}`, topic + `"role":"parked","action":"purge"}`, topic + `"role":"dead_letter","action":"move"}`,
			topic + `"role":"dead_letter","action":"purge","group":["x"]}`, topic + `"role":"dead_letter","action":"purge","keys":[""]}`,
		} {
			p.refused(p.send(http.MethodPost, "/api/jobs", []byte(body)), http.StatusBadRequest)
		}
		for _, filter := range []string{
			`"ids":[]`, `"IDs":[]`, `"ids":null`, `"ids":["a"," "]`, `"groups":[]`, `"keys":[]`, `"search":""`,
			`"older_than":""`, `"newer_than":" "`, `"id_list":""`, `"id_list":" \n"`, `"where":"true"`,
		} {
			body := topic + `"role":"dead_letter","action":"purge",` + filter + "}"
			p.refused(p.send(http.MethodPost, "/api/jobs", []byte(body)), http.StatusBadRequest)
		}
		if p.scans > 0 {
			t.Errorf("%d scans", p.scans)
		}
	})
}

func TestActionTouchesOnlyWhatItsPreviewShowed(t *testing.T) {
	for a, replayed := range map[action]string{actionReplay: "ac", actionPurge: ""} {
		t.Run(string(a), func(t *testing.T) {
			withPage(t, 1, Config{AllowWrites: true}, func(t *testing.T, p *page) {
				p.add("rejected", "a", "b", "c")
				p.add("expired", "x")
				group := p.job(p.request(0, jobRequest{Action: actionSummary})).Groups[0]
				preview := p.job(p.request(0, jobRequest{Action: a, Filters: ops.Filters{Groups: []string{group.ID}}}))
				if preview.Count != 3 || ids(p.dead) != "abcx" {
					t.Fatalf("the preview is %+v, and left %q", preview, ids(p.dead))
				}
				p.dead = append(p.dead[:1], p.dead[2:]...) // another client takes b
				p.add("rejected", "d", "a")                // a new message and an exact duplicate arrive
				job := p.job(p.post(preview, "confirm"))
				if job.Count != 2 || job.Total != 3 || ids(p.dead) != "xda" || ids(p.replayed) != replayed || len(p.log) != 1 {
					t.Errorf("%+v left %q, replayed %q and logged %q", job, ids(p.dead), ids(p.replayed), p.log)
				}
				p.refused(p.post(preview, "confirm"), http.StatusGone)

				expired := p.job(p.request(0, jobRequest{Action: a}))
				time.Sleep(previewTTL + time.Second)
				p.refused(p.post(expired, "confirm"), http.StatusGone)
				only := ops.Filters{Keys: []string{strings.Repeat("0", 32)}}
				p.refused(p.post(p.job(p.request(0, jobRequest{Action: a, Filters: only})), "confirm"), http.StatusGone)
			})
		})
	}
}

func TestOneJobPerQueueAndCancel(t *testing.T) {
	withPage(t, 2, Config{AllowWrites: true}, func(t *testing.T, p *page) {
		p.add("rejected", "a", "b", "c")
		preview := p.job(p.request(0, jobRequest{Action: actionReplay}))
		p.stallAfter = 2
		job := p.job(p.post(preview, "confirm"))
		p.refused(p.request(1, jobRequest{Action: actionSummary}), http.StatusConflict) // through the other topic of the queue
		if shown := p.topic(0).Topic.Jobs["dead_letter"]; shown.ID != job.ID || shown.State != stateRunning {
			t.Errorf("a reloaded page sees %+v", shown)
		}
		if job = p.job(p.post(job, "cancel")); job.State != stateCancelled || job.Count != 2 || ids(p.dead) != "c" || !strings.HasSuffix(p.log[0], `: "cancelled"`) {
			t.Errorf("%+v left %q", job, ids(p.dead))
		}

		p.add("rejected", "d", "e")
		cancelled := p.job(p.post(p.job(p.request(0, jobRequest{Action: actionPurge})), "cancel"))
		p.refused(p.post(cancelled, "confirm"), http.StatusGone)
	})
}

func TestOnlyACompleteExportIsDelivered(t *testing.T) {
	withPage(t, 1, Config{}, func(t *testing.T, p *page) {
		p.add("rejected", "a", "b", "c")
		export := func(meanwhile func()) jobView {
			p.stallAfter, p.broken = 0, nil
			preview := p.job(p.request(0, jobRequest{Action: actionExport}))
			meanwhile()
			return p.job(p.post(p.job(p.post(preview, "confirm")), "cancel"))
		}
		file := func(job jobView) string { return "/api/jobs/" + job.ID + "/file" }
		job := export(func() {})
		for range 2 { // a download can be repeated until it is saved
			if w := p.send(http.MethodGet, file(job), nil); strings.Count(w.Body.String(), "\n") != 3 || w.Header().Get("Content-Length") == "" {
				t.Errorf("%v %s", w.Header(), w.Body)
			}
		}
		p.refused(p.send(http.MethodGet, file(p.job(p.post(job, "saved"))), nil), http.StatusGone)
		p.refused(p.post(job, "purge"), http.StatusForbidden)
		for name, meanwhile := range map[string]func(){
			"cancelled": func() { p.stallAfter = 1 },
			"failed":    func() { p.stallAfter, p.broken = 1, errors.New("connection lost") },
			"short":     func() { p.dead = p.dead[1:] },
		} {
			job := export(meanwhile)
			if p.refused(p.send(http.MethodGet, file(job), nil), http.StatusGone); job.State == stateDone {
				t.Errorf("%s: %+v", name, job)
			}
		}
		export(func() {})
		kept := p.server.jobs.all[len(p.server.jobs.all)-1].view.file
		if _, err := os.Stat(kept.Name()); err == nil && runtime.GOOS != "windows" {
			t.Errorf("file %q is in the temporary directory", kept.Name())
		}
		p.server.Close()
		if _, err := kept.Stat(); err == nil {
			t.Error("the file is still open")
		}
	})
}

func TestPurgeOfAnExportDeletesOnlyWhatWasSaved(t *testing.T) {
	withPage(t, 1, Config{AllowWrites: true}, func(t *testing.T, p *page) {
		p.add("rejected", "a", "b")
		preview := p.job(p.request(0, jobRequest{Action: actionExport}))
		p.refused(p.post(preview, "purge"), http.StatusGone)
		export := p.job(p.post(preview, "confirm"))
		p.refused(p.post(export, "purge"), http.StatusGone)
		p.post(export, "saved")
		p.refused(p.post(export, "confirm"), http.StatusGone)
		p.add("rejected", "c", "a")
		if job := p.job(p.post(export, "purge")); job.Count != 2 || ids(p.dead) != "ca" {
			t.Errorf("%+v left %q", job, ids(p.dead))
		}
		p.refused(p.post(export, "purge"), http.StatusGone)
	})
}

func TestReplayGetsPastRefusedMessages(t *testing.T) {
	withPage(t, 1, Config{AllowWrites: true}, func(t *testing.T, p *page) {
		p.add("rejected", "a", "b", "c")
		p.unmovable = "a"
		if p.post(p.job(p.request(0, jobRequest{Action: actionReplay})), "confirm"); ids(p.replayed) != "bc" {
			t.Errorf("replayed %q", ids(p.replayed))
		}
	})
}

func TestTabKeepsOnePreviewAndOneListOfAQueueUntilTheyExpire(t *testing.T) {
	withPage(t, 1, Config{}, func(t *testing.T, p *page) {
		p.add("rejected", "a")
		for range 3 {
			p.request(0, jobRequest{Action: actionExport})
			p.request(0, jobRequest{Action: actionMessages})
		}
		for _, want := range []int{1, 0} {
			keys, messages := 0, 0
			p.server.jobs.mu.Lock()
			for _, j := range p.server.jobs.all {
				messages += len(j.view.Messages)
				if j.view.selection != nil {
					keys += j.view.selection.keyCount()
				}
			}
			p.server.jobs.mu.Unlock()
			if keys != want || messages != want {
				t.Errorf("%d keys and %d messages are kept, want %d", keys, messages, want)
			}
			time.Sleep(previewTTL + time.Second)
		}
	})
}

func TestWholeQueue(t *testing.T) {
	withPage(t, 4, Config{AllowWrites: true}, func(t *testing.T, p *page) {
		p.add("rejected", "a")
		p.notes = ops.OthersNote(1)
		p.manifests[0].Discovery = &topology.Discovery{}
		p.manifests[1].Discovery = &topology.Discovery{ByName: []string{"dlq"}}
		p.manifests[2].Discovery, p.manifests[2].DeadLetter = &topology.Discovery{}, nil
		const hint = `select "Whole queue" and scan.`
		if job := p.job(p.request(0, jobRequest{Action: actionSummary})); job.Whole ||
			!strings.HasSuffix(job.Notes[0], hint) {
			t.Errorf("one topic: %+v", job)
		}
		for topic, req := range []jobRequest{{Action: actionPurge, Whole: true}, {Action: actionPurge}} {
			if job := p.job(p.request(topic, req)); !job.Whole || job.Count != 1 || ids(p.dead) != "a" {
				t.Errorf("topic %d: %+v", topic, job)
			}
		}
		p.refused(p.request(3, jobRequest{Action: actionPurge, Whole: true}), http.StatusBadRequest) // it has a manifest

		idle := p.manifests[2]
		guess, _ := ops.Discovered{}.FailureQueueManifest(idle.Topic, []topology.Manifest{idle}, topology.RoleDeadLetter)
		p.manifests, p.scans = append(p.manifests, guess), 0
		time.Sleep(slowPollInterval)
		if job := p.job(p.request(4, jobRequest{Action: actionPurge})); !strings.Contains(job.Error, "may be a work queue") || p.scans > 0 {
			t.Errorf("after %d scans: %+v", p.scans, job)
		}
	})
}

func TestBodiesAreText(t *testing.T) {
	t.Parallel()
	var zipped bytes.Buffer
	w := gzip.NewWriter(&zipped)
	_, _ = w.Write([]byte("hello"))
	_ = w.Close()
	deep := strings.Repeat("[", 5000) + strings.Repeat("]", 5000)
	for body, want := range map[string]string{
		`{"n":9007199254740993}`: "{\n  \"n\": 9007199254740993\n}", zipped.String(): "hello", deep: deep,
		"x" + strings.Repeat("é", maxBodyBytes): "x" + strings.Repeat("é", maxBodyBytes/2-1),
	} {
		var msg ops.Message
		msg.Body = []byte(body)
		if v := newMessageView(&msg); *v.BodyText != want || v.BodyTruncated != (len(body) > maxBodyBytes) {
			t.Errorf("%.40q is shown as %.40q", body, *v.BodyText)
		}
	}
}

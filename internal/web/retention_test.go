package web

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

// lists has a tab list the queue through several topics. Each list counts a little more than jobBytes.
func (p *page) lists(tab string, n int) (lists []jobView) {
	for topic := range n {
		lists = append(lists, p.job(p.in(tab).request(topic, jobRequest{Action: actionMessages})))
	}
	return lists
}

// kept has a 1 for each job that still has its result, and a 0 for each that was evicted.
func (p *page) kept(jobs []jobView) (marks string) {
	for _, job := range jobs {
		w := p.send(http.MethodGet, "/api/jobs/"+job.ID, nil)
		if w.Code == http.StatusOK {
			marks += "1"
			continue
		}
		p.gone(w, "was dropped to free memory")
		marks += "0"
	}
	return marks
}

func TestWhichTabPaysForMemory(t *testing.T) {
	for name, c := range map[string]struct{ ana, bob string }{
		"all fit":                         {"111", "111"},
		"a busy tab evicts its own":       {"11", "00001111"},
		"also beside as large a tab":      {"111", "00000111"},
		"a newcomer gets an equal share":  {"000111", "00111"},
		"a quiet tab evicts the busy one": {"011111", "1"},
	} {
		t.Run(name, func(t *testing.T) {
			withPage(t, 8, team(), func(t *testing.T, p *page) {
				p.server.jobs.maxBytes = 6*jobBytes + jobBytes/2
				p.add("rejected", "a")
				anas := p.lists("ana", len(c.ana))
				bobs := p.lists("bob", len(c.bob))
				if ana, bob := p.kept(anas), p.kept(bobs); ana != c.ana || bob != c.bob {
					t.Errorf("ana keeps %s, and bob %s", ana, bob)
				}
			})
		})
	}
}

func TestAPreviewAboveTheBoundCanBeConfirmed(t *testing.T) {
	withPage(t, 1, team(), func(t *testing.T, p *page) {
		p.server.jobs.maxBytes = 1
		p.add("rejected", "a")
		if job := p.job(p.post(p.preview(actionReplay), "confirm")); job.Count != 1 {
			t.Errorf("%+v", job)
		}
	})
}

func TestOldJobsAreForgotten(t *testing.T) {
	withPage(t, 1, team(), func(t *testing.T, p *page) {
		for i := range 2 * maxReleasedJobs {
			p.in(fmt.Sprint("ana ", i)).request(0, jobRequest{Action: actionSummary})
		}
		time.Sleep(previewTTL + time.Second)

		p.server.jobs.mu.Lock()
		defer p.server.jobs.mu.Unlock()
		if n := len(p.server.jobs.all); n != maxReleasedJobs {
			t.Errorf("%d jobs are remembered", n)
		}
	})
}

// slowLink takes longer than a result is kept to accept each write.
type slowLink struct{ *httptest.ResponseRecorder }

func (w slowLink) Write(text []byte) (int, error) {
	time.Sleep(2 * previewTTL)
	return w.ResponseRecorder.Write(text)
}

func TestADownloadOutlastsItsExport(t *testing.T) {
	withPage(t, 1, Config{}, func(t *testing.T, p *page) {
		p.addNumbered(5000)
		export := p.job(p.post(p.preview(actionExport), "confirm"))
		file := p.server.jobs.all[1].view.file

		r := httptest.NewRequest(http.MethodGet, "http://127.0.0.1/api/jobs/"+export.ID+"/file", nil)
		r.Header.Set(tokenHeader, p.server.token())
		w := slowLink{httptest.NewRecorder()}
		p.server.ServeHTTP(w, r)

		if lines := strings.Count(w.Body.String(), "\n"); lines != 5000 {
			t.Errorf("the download has %d lines", lines)
		}
		if _, err := file.Stat(); err == nil {
			t.Error("the file is still open")
		}
	})
}

package web

import (
	"net/http"
	"strings"
	"testing"
)

func TestReadOnlyPageDoesNotPause(t *testing.T) {
	withPage(t, 1, Config{}, func(t *testing.T, p *page) {
		p.overview()
		for _, action := range []string{"pause", "resume"} {
			w := p.send(http.MethodPost, "/api/topics/"+topicID(p.manifests[0])+"/"+action, []byte("{}"))
			if w.Code != http.StatusForbidden || !strings.Contains(w.Body.String(), "--allow-writes to "+action) {
				t.Errorf("%s: status %d: %s", action, w.Code, w.Body)
			}
		}
	})
}

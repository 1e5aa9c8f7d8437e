package rmqadmin

import (
	"errors"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
)

// Some seconds after a queue is deleted, RabbitMQ 3.10 and 4.3 report zero counts for the next queue of that name.
func TestCountsOfADeletedQueueProveNoLeader(t *testing.T) {
	t.Parallel()
	const queue = `{"name": "q", "vhost": "v", "type": "quorum", "state": "running", "messages": 0}`
	f := fake(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.HasSuffix(r.URL.Path, "/get"):
			reply(w, http.StatusBadRequest, `{"error": "bad_request", "reason": "541 Cannot get a message: noproc"}`)
		case strings.HasSuffix(r.URL.Path, "/q"):
			reply(w, http.StatusOK, queue)
		default:
			reply(w, http.StatusOK, `{"page": 1, "page_count": 1, "items": [`+queue+`]}`)
		}
	})
	c, _ := newClient(t, nil, f.URL)
	var leaderless *NoLeaderError
	if err := c.RequireLeaders(t.Context(), "v", "q"); !errors.As(err, &leaderless) {
		t.Errorf("RequireLeaders = %v", err)
	}
}

func TestRequireAnswerWaitsOnlyForAnElection(t *testing.T) {
	t.Parallel()
	for online, elects := range map[string]bool{`["a", "b"]`: true, `["a"]`: false, `["a", "b", "c"]`: false} {
		var gets atomic.Int32
		f := fake(t, func(w http.ResponseWriter, r *http.Request) {
			switch {
			case !strings.HasSuffix(r.URL.Path, "/get"):
				reply(w, http.StatusOK, `{"name": "q", "vhost": "v", "type": "quorum", "state": "running", `+
					`"reductions": 9, "members": ["a", "b", "c"], "online": `+online+`}`)
			case gets.Add(1) == 1:
				reply(w, http.StatusBadRequest, `{"error": "bad_request", "reason": "541 Cannot get a message: noproc"}`)
			default:
				reply(w, http.StatusOK, `[]`)
			}
		})
		c, _ := newClient(t, nil, f.URL)
		err := c.RequireAnswer(t.Context(), "v", "q")
		if _, isLeaderless := errors.AsType[*NoLeaderError](err); elects && err != nil || !elects && !isLeaderless {
			t.Errorf("with members %s online, RequireAnswer = %v", online, err)
		}
	}
}

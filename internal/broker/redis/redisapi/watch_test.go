package redisapi

import (
	"testing"
	"time"
)

func TestPoll(t *testing.T) {
	t.Parallel()
	now := time.Now()
	fresh := map[string]string{"last-ok-ping-reply": "500", "num-slaves": "2"}
	silent := map[string]string{"last-ok-ping-reply": "9000"}
	failingOver := map[string]string{"last-ok-ping-reply": "500", "flags": "master,failover_in_progress"}
	type servers = []map[string]string
	sees := func(master map[string]string, peers, replicas servers) opinion {
		return opinion{master: "m", watch: newWatch(now, master, peers, replicas)}
	}
	both, one, none := servers{fresh, fresh}, servers{fresh, silent}, servers{silent, silent}

	for name, test := range map[string]struct {
		opinions []opinion
		replicas int
		isCalm   bool
	}{
		"all is well":                  {[]opinion{sees(fresh, both, both)}, 2, true},
		"a replica's machine is cut":   {[]opinion{sees(fresh, one, one), sees(silent, none, one)}, 1, true},
		"the master's machine is cut":  {[]opinion{sees(fresh, none, none), sees(silent, one, both)}, 2, false},
		"the client is cut with it":    {[]opinion{sees(fresh, none, none)}, 7, false},
		"one sentinel is failing over": {[]opinion{sees(fresh, both, both), sees(failingOver, both, both)}, 2, false},
		"one of two machines is dead":  {[]opinion{sees(fresh, servers{silent}, servers{silent})}, 0, true},
		"the replicas are forbidden":   {[]opinion{sees(fresh, both, nil)}, 2, true},
	} {
		p := newPoll(&poll{replicas: 7}, "m", test.opinions, now)
		if p.replicas != test.replicas || p.isCalm != test.isCalm {
			t.Errorf("%s: %d replicas, calm: %t", name, p.replicas, p.isCalm)
		}
	}
}

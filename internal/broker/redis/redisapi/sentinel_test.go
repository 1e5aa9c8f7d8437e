package redisapi

import (
	"testing"
	"time"
)

func TestElect(t *testing.T) {
	t.Parallel()
	now := time.Now()
	names := func(master string, epoch int64) opinion { return opinion{master: master, epoch: epoch, at: now} }
	old, promoted := names("old", 1), names("promoted", 2)
	forgotten := opinion{master: "promoted", epoch: 2, at: now.Add(-time.Hour)}
	for name, test := range map[string]struct {
		current  *opinion
		opinions []opinion
		want     string
	}{
		"one sentinel is cut off":    {&old, []opinion{old, promoted, promoted}, "promoted"},
		"only two answer":            {nil, []opinion{old, promoted}, "promoted"},
		"only the cut one answers":   {&promoted, []opinion{old}, "promoted"},
		"the epochs are forbidden":   {nil, []opinion{names("old", 0), names("new", 0), names("new", 0)}, "new"},
		"a stranger has an address":  {&old, []opinion{old, old, names("foreign", 9)}, "old"},
		"a tie keeps the master":     {&old, []opinion{names("alias", 1), old}, "old"},
		"the sentinels are replaced": {&forgotten, []opinion{names("new", 0)}, "new"},
	} {
		if got := elect(test.current, test.opinions).master; got != test.want {
			t.Errorf("%s: got %s, want %s", name, got, test.want)
		}
	}
}

package rmqplan

import (
	"fmt"
	"testing"
)

func TestLoss(t *testing.T) {
	t.Parallel()
	const holds, mayHold = `: Queue "q" holds messages|`, `Warning: Queue "q" may hold messages|`
	for _, test := range []struct {
		loss           Loss
		known, unknown string
	}{
		{Loss{Action: ActionDestroy}, "Error" + holds + "moved block", mayHold + "Apply refuses"},
		{Loss{Action: ActionReplace}, "Error" + holds + "replaces it. Drain", mayHold + "Apply refuses"},
		{Loss{Action: ActionRecreate}, "Error" + holds + "on_argument_change", ""},
		{Loss{Action: ActionRecreate, Accepted: true}, "Warning" + holds + "will be lost", mayHold + "will be lost"},
		{Loss{Action: ActionReplace, MayBeAdopted: true}, "Warning" + holds + "adopts", mayHold + "adopts"},
	} {
		name := fmt.Sprint(test.loss)
		expect(t, name, test.loss.check([]Depth{{Queue: "q", Known: true}}), test.known)
		expect(t, name, test.loss.check([]Depth{{Queue: "q"}}), test.unknown)
		expect(t, name, test.loss.check(nil), "")
	}
}

func TestRemoval(t *testing.T) {
	t.Parallel()
	q, managed := []OwnedQueue{{Name: "q"}}, []OwnedQueue{{Name: "q", InState: true}}
	adoptable := []OwnedQueue{{Name: "q", InState: true, Adoptable: true}}
	for i, test := range []struct {
		removal Removal
		want    string
	}{
		{Removal{Before: q, Destroyed: true}, "destroys [q] false"},
		{Removal{Before: q, After: []OwnedQueue{{Name: "r"}}, Replaced: true}, "replaces [q] false"},
		{Removal{Before: q, After: []OwnedQueue{{Name: "r"}}}, ""},
		{Removal{After: q}, ""},
		{Removal{After: q, IsReplacementCreate: true}, "replaces [q] false"},
		{Removal{After: managed}, "replaces [q] false"},
		{Removal{After: adoptable}, "replaces [q] true"},
		{Removal{After: append(adoptable, OwnedQueue{Name: "r"})}, "replaces [q] false"},
	} {
		got := ""
		if l := test.removal.Loss(); len(l.Queues) > 0 {
			got = fmt.Sprintf("%s %v %t", l.Action, l.Queues, l.MayBeAdopted)
		}
		if got != test.want {
			t.Errorf("case %d: %q, want %q", i, got, test.want)
		}
	}
}

func TestTarget(t *testing.T) {
	t.Parallel()
	own, others := []string{"t"}, []string{"t", "u"}
	for _, test := range []struct {
		target Target
		want   string
		waits  bool
	}{
		{Target{Sources: others}, "Error|destroy them first", true},
		{Target{Sources: others, IsUpdatePlan: true}, "Warning|left on the broker", false},
		{Target{Sources: own}, "Warning|Apply fails unless", true},
		{Target{Sources: own, IsUpdatePlan: true}, "", false},
		{Target{}, "", false},
	} {
		test.target.Topic = "t"
		found := test.target.Check()

		expect(t, fmt.Sprint(test.target), found, test.want)
		if waits := len(found) > 0 && found[0].IsProvisional; waits != test.waits {
			t.Errorf("%+v: waits is %t", test.target, waits)
		}
	}
}

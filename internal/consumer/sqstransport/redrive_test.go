package sqstransport

import (
	"fmt"
	"testing"
	"time"
)

// TestPendingRedrives: a message is remembered until it was seen for the last time long
// ago, or begins again.
func TestPendingRedrives(t *testing.T) {
	t.Parallel()
	b, now := newPendingRedrives(), time.Now()
	b.add("a", 1, now)
	if !b.refresh("a", 2, now) || !b.refresh("a", 3, now.Add(pendingRedriveTTL-1)) {
		t.Error("it was forgotten")
	}
	if b.refresh("a", 4, now.Add(2*pendingRedriveTTL)) {
		t.Error("it was not seen for long, and is remembered")
	}
	b.add("a", 5, now)
	if b.refresh("a", 1, now) || b.refresh("a", 6, now) {
		t.Error("it was received less often than before: it has come back to be handled")
	}
	if b.refresh("b", 1, now) {
		t.Error("it was never there")
	}
}

// TestPendingRedrivesIsBounded: the ones that were seen longest ago are forgotten first.
func TestPendingRedrivesIsBounded(t *testing.T) {
	t.Parallel()
	b, now := newPendingRedrives(), time.Now()
	b.add("first", 1, now)
	for i := range maxPendingRedrives {
		if i == maxPendingRedrives/2 {
			b.refresh("first", 2, now)
		}
		b.add(fmt.Sprint(i), 1, now)
	}
	if len(b.ids) != maxPendingRedrives || b.order.Len() != maxPendingRedrives {
		t.Errorf("%d and %d are remembered", len(b.ids), b.order.Len())
	}
	if b.refresh("0", 2, now) || !b.refresh("first", 3, now) || !b.refresh("1", 2, now) {
		t.Error("the wrong ones were forgotten")
	}
}

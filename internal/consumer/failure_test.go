package consumer

import (
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
)

func TestFailureLogIsBoundedAndCountsTheRest(t *testing.T) {
	t.Parallel()
	const total = 3 * retrying.MaxMessages
	l, now := newFailureLog(), time.Unix(1e9, 0)
	for i := range uint64(total) {
		l.add(i, &departure{returnsAt: now.Add(time.Hour + time.Duration(i)*time.Second)}, now)
	}
	waiting, unrecorded := l.waiting(now)
	if len(waiting) != retrying.MaxMessages || len(waiting)+unrecorded != total || len(l.overflow) > 1000 {
		t.Errorf("%d records, %d others at %d times", len(waiting), unrecorded, len(l.overflow))
	}
	waiting, unrecorded = l.waiting(now.Add(time.Hour + total*time.Second))
	if len(waiting)+unrecorded+l.count+len(l.departures)+len(l.overflow) != 0 {
		t.Errorf("when all are due: %d records, %d others, %d kept", len(waiting), unrecorded, l.count)
	}
}

package kafkaops

import (
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/progress"
)

// The dense form rounds due times down, so a retry that looks overdue may still wait.
func TestOnlyAnExactDueTimeShowsThatARetryIsOverdue(t *testing.T) {
	t.Parallel()
	now := time.Now()
	retry := progress.Run{From: 0, To: 1, History: progress.History{Retries: 1, Due: now.Add(-time.Hour)}}
	for form, wantOverdue := range map[progress.Form]bool{progress.Plain: true, progress.Dense: false} {
		state := progress.State{Mark: 2, Unsettled: []progress.Run{retry}, Form: form}
		b := backlog{partitionBacklogs: []partitionBacklog{{State: state, firstRecent: 2, firstUnread: 2, end: 2}}}

		isLate := len(b.lateByMember(now)) > 0
		isWaiting := b.mostWaiting(now) > 0
		if isLate != wantOverdue || isWaiting == wantOverdue {
			t.Errorf("form %d: late is %t, and waiting is %t", form, isLate, isWaiting)
		}
	}
}

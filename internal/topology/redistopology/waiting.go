package redistopology

import (
	"strconv"
	"strings"
	"time"
)

// DueAt returns when a waiting retry is due, given its owner and its idle time at now.
func DueAt(owner string, idle time.Duration, now time.Time) time.Time {
	due := now.Add(MaxDelay - idle)
	if idle < MaxDelay {
		return due
	}

	// In a crowded group on Redis 8.8, only the time in the owner's name delays a retry.
	ms, _ := strconv.ParseInt(strings.TrimPrefix(owner, WaitingPrefix+"-"), 10, 64) // a name without a time is due
	if opens := time.UnixMilli(ms); opens.After(due) {
		return opens
	}
	return due
}

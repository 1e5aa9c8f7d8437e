package ops

import (
	"fmt"
	"maps"
	"slices"
)

// recordingVias has the dead_letter_via that records errors, by the reason that a broker gives if it moves a message.
var recordingVias = map[string]string{"rejected": "publish", "max_receives": "send"}

// missingErrors counts the dead letters that lack their error, by the dead_letter_via that would have recorded it.
type missingErrors map[string]int

func (m missingErrors) count(msg *Message) {
	if via := recordingVias[msg.Reason]; via != "" && msg.Cause == "" && msg.LastError == "" {
		m[via]++
	}
}

func (m missingErrors) notes() (notes []string) {
	for _, via := range slices.Sorted(maps.Keys(m)) {
		notes = append(notes, fmt.Sprintf("the error of %s is only in the consumer's log; to record errors, set "+
			"dead_letter_via = %q and grant the consumer's permissions.", MessageCount(m[via]), via))
	}
	return notes
}

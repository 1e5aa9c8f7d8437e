package ops

import (
	"context"
	"fmt"
)

// Collect returns the function that a broker calls with each matching message. It applies Limit, and passes the message to
// Each or appends it to p. If Each fails, it calls stop with the error and ignores later messages.
func (p *Peeked) Collect(o PeekOptions, stop context.CancelCauseFunc) func(Message) {
	failed := false
	return func(msg Message) {
		if failed || o.Limit > 0 && p.Matched == o.Limit {
			return
		}
		if o.Each == nil {
			p.Messages = append(p.Messages, msg)
		} else if err := o.Each(&msg); err != nil {
			failed = true
			stop(err)
			return
		}
		p.Matched++
	}
}

// Cover sets Missed for a queue of total messages, unless the scan stopped at its limit. It reports whether any were missed.
func (p *Peeked) Cover(o PeekOptions, total int) bool {
	if o.Limit == 0 || p.Matched < o.Limit {
		p.Missed = max(0, total-p.Scanned)
	}
	return p.Missed > 0
}

// Coverage says how much of the queue a scan covered.
func (p *Peeked) Coverage() string {
	return fmt.Sprintf("the scan covered %s of %s", Count(p.Scanned), MessageCount(p.Scanned+p.Missed))
}

// PurgeMatching deletes the messages that match Filter. scan is a peek that deletes the matches if discard is set. If Confirm
// is set, a first scan counts the matches, and the second deletes only those.
func (o PurgeOptions) PurgeMatching(scan func(o PeekOptions, discard bool) (Peeked, error)) (Purged, error) {
	options := PeekOptions{
		Filter: o.Filter, AcceptLoss: o.AcceptLoss, OtherTopics: o.OtherTopics, Progress: o.Progress, Each: func(*Message) error { return nil },
	}
	var counted Peeked
	if o.Confirm != nil {
		confirmed := KeyCounts{}
		options.Filter = func(msg *Message) bool { return o.Filter(msg) && confirmed.add(msg) }
		var err error
		if counted, err = scan(options, false); err != nil || counted.Matched == 0 {
			return Purged{Unacked: counted.Unacked, Missed: counted.Missed, Notes: counted.Notes}, err
		}
		if err := o.Confirm(Purged{Messages: counted.Matched, Unacked: counted.Unacked, Missed: counted.Missed, Notes: counted.Notes}); err != nil {
			return Purged{}, err
		}
		options.Filter, options.Limit = confirmed.Take, counted.Matched
	}
	got, err := scan(options, true)
	if counted.Missed > got.Missed {
		got.Missed, got.Notes = counted.Missed, counted.Notes
	}
	return Purged{Messages: got.Matched, Unacked: got.Unacked, Missed: got.Missed, Notes: got.Notes}, err
}

// KeyCounts remembers the messages that one scan selected, for a later one. Exact duplicates have the same key.
type KeyCounts map[string]int

func (k KeyCounts) add(msg *Message) bool {
	k[msg.Key()]++
	return true
}

// Take selects a message as often as it was added.
func (k KeyCounts) Take(msg *Message) bool {
	key := msg.Key()
	if k[key] == 0 {
		return false
	}
	k[key]--
	return true
}

// Size is the number of messages.
func (k KeyCounts) Size() (n int) {
	for _, copies := range k {
		n += copies
	}
	return n
}

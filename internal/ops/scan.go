package ops

import (
	"context"
	"fmt"
	"slices"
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

// Coverage says how much of the queue a scan covered.
func (p *Peeked) Coverage() string {
	return fmt.Sprintf("the scan covered %s of %s", Count(p.Scanned), MessageCount(p.Scanned+p.Missed))
}

// PurgeMatching deletes the messages that match Filter, or all. scan is a peek that deletes the matches if discard is
// set. If Confirm is set, a first scan counts the matches, and the second deletes only those.
func (o PurgeOptions) PurgeMatching(scan func(o PeekOptions, discard bool) (Peeked, error)) (Purged, error) {
	options := PeekOptions{
		Filter: o.Filter, AcceptLoss: o.AcceptLoss, OtherTopics: o.OtherTopics, Progress: o.Progress,
		Each: func(*Message) error { return nil }, counted: o.Counted || o.Confirm != nil,
	}
	var counted Purged
	if o.Confirm != nil {
		confirmed := KeyCounts{}
		options.Filter = func(msg *Message) bool { return (o.Filter == nil || o.Filter(msg)) && confirmed.add(msg) }
		seen, err := scan(options, false)
		if counted = o.purged(seen); err == nil && counted.Messages > 0 {
			err = o.Confirm(counted)
		}
		if err != nil || counted.Messages == 0 {
			counted.Messages = 0
			return counted, err
		}
		options.Filter, options.Limit = confirmed.Take, counted.Messages
	}
	options.observer = o.Observer
	seen, err := scan(options, true)
	got := o.purged(seen)
	if got.Others = max(got.Others, counted.Others); counted.Missed > got.Missed {
		got.Missed, got.Notes = counted.Missed, counted.Notes
	}
	if got.Lost += counted.Lost; counted.Lost > 0 {
		got.Notes = slices.Compact(slices.Concat(counted.Notes, got.Notes))
	}
	return got, err
}

// purged converts a scan's result. A purge without a filter covers only ready messages, so unacked messages do not
// count as missed.
func (o PurgeOptions) purged(p Peeked) Purged {
	out := Purged{Messages: p.Matched, Unacked: p.Unacked, Others: p.Others, Missed: p.Missed, Lost: p.Lost, Notes: p.Notes}
	if o.Filter == nil && p.Unacked != nil {
		out.Kept, out.Missed = *p.Unacked, max(0, p.Missed-int(*p.Unacked))
	}
	return out
}

// KeyCounts remembers the messages that one scan selected, for a later one. Exact duplicates have the same key.
type KeyCounts map[string]int

func (k KeyCounts) add(msg *Message) bool {
	k[msg.Key()]++
	return true
}

// Take reports whether a copy of the message is left, and decrements its count.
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

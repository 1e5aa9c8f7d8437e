package ops

import (
	"context"
	"fmt"
	"slices"
)

// Collect returns the function that a broker calls with each matching message. It applies Limit, and passes the message to
// Each or appends it to p. If Each fails, it calls stop with the error and ignores later messages.
func (p *PeekResult) Collect(o PeekOptions, stop context.CancelCauseFunc) func(Message) {
	hasFailed := false
	return func(msg Message) {
		if hasFailed || o.Limit > 0 && p.Matched == o.Limit {
			return
		}
		if o.Each == nil {
			p.Messages = append(p.Messages, msg)
		} else if err := o.Each(&msg); err != nil {
			hasFailed = true
			stop(err)
			return
		}
		p.Matched++
	}
}

// Coverage says how much of the queue a scan covered.
func (p *PeekResult) Coverage() string {
	return fmt.Sprintf("the scan covered %s of %s", FormatCount(p.Scanned), MessageCount(p.Scanned+p.Missed))
}

// PurgeMatching deletes the messages that match Filter, or all messages if Filter is nil. The function scan reads the
// queue, and deletes the matches if discard is true. If Confirm is set or the broker needs it, a first scan records the
// matches, and a second scan deletes only those.
func (o PurgeOptions) PurgeMatching(scan func(o PeekOptions, discard bool) (PeekResult, error)) (PurgeResult, error) {
	options := PeekOptions{
		Filter: o.Filter, AcceptLoss: o.AcceptLoss, OtherTopics: o.OtherTopics, Progress: o.Progress,
		Each: func(*Message) error { return nil }, isCounted: o.Counted, isUnfiltered: o.Filter == nil && o.Confirm == nil,
	}

	var preview PurgeResult
	if o.Confirm != nil || o.needsTwoScans {
		var err error
		preview, err = o.record(options, scan)
		if err == nil && preview.Messages > 0 && o.Confirm != nil {
			err = o.Confirm(preview)
		}
		if err != nil || preview.Messages == 0 {
			preview.Messages = 0
			preview.Keys = nil
			return preview, err
		}

		options.Filter = preview.Keys.Take
		options.Limit = preview.Messages
		options.isCounted = true
	}

	options.observer = o.Observer
	peek, err := scan(options, true)
	result := o.purgeResult(peek)
	result.Others = max(result.Others, preview.Others)
	if preview.Missed > result.Missed {
		result.Missed, result.Notes = preview.Missed, preview.Notes
	}
	result.Lost, result.Undecided = result.Lost+preview.Lost, result.Undecided+preview.Undecided
	if preview.Lost+preview.Undecided > 0 {
		result.Notes = slices.Compact(slices.Concat(preview.Notes, result.Notes))
	}

	// Without a prompt, nothing else shows the user that fewer messages were deleted than found.
	if n := preview.Messages - result.Messages - peek.Lost; err == nil && o.Confirm == nil && n > result.Missed {
		result.Missed = n
		result.Notes = append(result.Notes, "the broker did not deliver "+MessageCount(n)+" again: try again.")
	}
	return result, err
}

// record scans the queue for the messages to delete. It leaves out those that may have arrived during the scan.
func (o PurgeOptions) record(
	options PeekOptions, scan func(o PeekOptions, discard bool) (PeekResult, error),
) (PurgeResult, error) {
	var selected []string
	options.records = !o.Counted
	options.Filter = func(msg *Message) bool {
		if o.Filter != nil && !o.Filter(msg) {
			return false
		}
		selected = append(selected, msg.Key())
		return true
	}
	peek, err := scan(options, false)

	preview := o.purgeResult(peek)
	preview.Keys = make(KeyCounts, len(selected))
	for _, key := range selected {
		preview.Keys[key]++
	}

	for _, position := range peek.mayBeLate {
		preview.Keys[selected[position]]--
		preview.Messages--
	}
	return preview, err
}

// purgeResult converts a scan's result. A purge without a filter covers only ready messages, so unacked messages do not
// count as missed.
func (o PurgeOptions) purgeResult(p PeekResult) PurgeResult {
	out := PurgeResult{
		Messages: p.Matched, Unacked: p.Unacked, Others: p.Others, Missed: p.Missed, Lost: p.Lost, Notes: p.Notes,
		Unknown: p.Unknown,
	}
	if o.Filter == nil && p.Unacked != nil {
		out.Kept, out.Missed = *p.Unacked, max(0, p.Missed-int(*p.Unacked))
	}
	return out
}

// KeyCounts counts the messages that a scan selected by [Message.Key], so that a later scan can select the same
// messages. Exact duplicates have the same key.
type KeyCounts map[string]int

// Add counts a message, and returns true.
func (k KeyCounts) Add(msg *Message) bool {
	k[msg.Key()]++
	return true
}

// Take reports whether the count for the message's key is above zero, and if so decrements it.
func (k KeyCounts) Take(msg *Message) bool { return take(k, msg.Key()) }

func take[K comparable](counts map[K]int, key K) bool {
	if counts[key] == 0 {
		return false
	}
	counts[key]--
	return true
}

// Size is the number of messages.
func (k KeyCounts) Size() int { return total(k) }

func total[K comparable](counts map[K]int) (n int) {
	for _, copies := range counts {
		n += copies
	}
	return n
}

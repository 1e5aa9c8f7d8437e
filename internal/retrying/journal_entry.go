package retrying

import (
	"encoding/binary"
	"slices"
	"time"
)

// maxTextBytes bounds each text of an entry, so that any entry fits into a block.
const maxTextBytes = 4 << 10

// Names are the ids by which a message is found. Each may be empty.
type Names struct {
	ID string
	// Published is the publisher's id, if it differs from ID.
	Published string
	// Previous has the ids of the message's earlier copies, separated by spaces.
	Previous string
	// Receipt stands for an id that the broker's client derives from it: see [Journal.NameReceipts].
	Receipt string
}

// Entry is an [Outcome] as the engine records it.
type Entry struct {
	Names
	Fate    Fate
	Attempt int
	Time    time.Time
	DueAt   time.Time
	Error   string
}

// fates numbers the fates of an encoded entry.
var fates = [...]Fate{Acked, Retried, Deferred, DeadLettered, Parked, Discarded, Requeued}

// hasDetails is added to the fate's number unless the entry has only an id, a time and an attempt, as most acks do.
const hasDetails = 0x80

// appendTo encodes the entry.
//
//nolint:gosec // the numbers are not negative, and the time is converted back
func (e *Entry) appendTo(data []byte, journal uint32) []byte {
	data = binary.AppendUvarint(data, uint64(journal))
	data = binary.LittleEndian.AppendUint64(data, uint64(e.Time.UnixNano()))
	data = binary.AppendUvarint(data, uint64(e.Attempt))
	data = appendText(data, e.ID)

	fate := byte(slices.Index(fates[:], e.Fate))
	if len(e.Published)+len(e.Previous)+len(e.Receipt)+len(e.Error) == 0 && e.DueAt.IsZero() {
		return append(data, fate)
	}

	var wait time.Duration
	if !e.DueAt.IsZero() {
		wait = max(1, e.DueAt.Sub(e.Time))
	}
	data = append(data, fate|hasDetails)
	data = binary.AppendUvarint(data, uint64(wait))
	data = appendText(data, e.Published)
	data = appendText(data, e.Previous)
	data = appendText(data, e.Receipt)
	return appendText(data, e.Error)
}

func appendText(data []byte, text string) []byte {
	text = text[:min(len(text), maxTextBytes)]
	return append(binary.AppendUvarint(data, uint64(len(text))), text...)
}

// entryReader reads what [Entry.appendTo] has written.
type entryReader struct{ data []byte }

// next reads an entry. It skips the texts of another journal's entry.
func (r *entryReader) next(journal uint32) (e Entry, isOwn bool) {
	const timeBytes = 8

	isOwn = r.number() == int64(journal)
	text := func() string {
		if data := r.take(r.number()); isOwn {
			return string(data)
		}
		return ""
	}

	e.Time = time.Unix(0, int64(binary.LittleEndian.Uint64(r.take(timeBytes)))) //nolint:gosec // it was an int64
	e.Attempt = int(r.number())
	e.ID = text()

	fate := r.take(1)[0]
	e.Fate = fates[fate&^hasDetails]
	if fate&hasDetails == 0 {
		return e, isOwn
	}

	if wait := r.number(); wait > 0 {
		e.DueAt = e.Time.Add(time.Duration(wait))
	}
	e.Published = text()
	e.Previous = text()
	e.Receipt = text()
	e.Error = text()
	return e, isOwn
}

func (r *entryReader) number() int64 {
	value, size := binary.Uvarint(r.data)
	r.data = r.data[size:]
	return int64(value) //nolint:gosec // it was an int64
}

func (r *entryReader) take(size int64) []byte {
	data := r.data[:size]
	r.data = r.data[size:]
	return data
}

package redistransfer

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

// Window is the most entries that are in memory. Fewer are read at once if they would exceed windowBytes.
const (
	Window      = 64
	windowBytes = 4 << 20
)

// Entry is an entry of a stream.
type Entry struct {
	// ID is the entry's id in its stream.
	ID string
	// Fields are its names and values, alternating, in their order. A name can repeat.
	Fields []string
	// Deliveries and DueAt are set only if the entry waits for a retry.
	Deliveries int64
	DueAt      time.Time
}

// MessageID is the id that the message was first published with, or else the entry's.
func (e *Entry) MessageID() string { return redistopology.Decode(e.ID, "", e.Fields).ID }

// With returns a copy in which the first field of that name has the value. It adds a missing field.
func (e *Entry) With(name, value string) *Entry {
	clone := *e
	clone.Fields = slices.Clone(e.Fields)
	for pair := range slices.Chunk(clone.Fields, 2) {
		if pair[0] == name {
			pair[1] = value
			return &clone
		}
	}
	clone.Fields = append(clone.Fields, name, value)
	return &clone
}

// copyFields returns the fields to add to the target stream when the entry is moved, except excludedNames. The new
// entry keeps the message's id.
func (e *Entry) copyFields(excludedNames []string) []any {
	fields, hasID := make([]any, 0, len(e.Fields)+2), false
	for pair := range slices.Chunk(e.Fields, 2) {
		isExcluded := pair[0] == topology.HeaderReplayMark || slices.Contains(excludedNames, pair[0])
		if pair[0] == "" || !isExcluded {
			fields, hasID = append(fields, pair[0], pair[1]), hasID || pair[0] == topology.HeaderMessageID
		}
	}
	if !hasID && e.ID != "" {
		fields = append(fields, topology.HeaderMessageID, e.ID)
	}
	return fields
}

// source reads a stream from nextID to lastID, which are bounds of XRANGE.
type source struct {
	conn                   *redisapi.Conn
	stream, nextID, lastID string
	// batchSize is the most entries that the next read asks for. It shrinks if entries are large.
	batchSize int
}

func (s *source) done() bool { return s.nextID == "("+s.lastID }

// read returns up to n of the next entries. It does not use the client's XRange, whose maps lose repeated fields and
// the order of fields.
func (s *source) read(ctx context.Context, n int) ([]*Entry, error) {
	reply, err := s.conn.Do(ctx, "xrange", s.stream, s.nextID, s.lastID, "count", min(n, s.batchSize)).Slice()
	if err != nil {
		return nil, fmt.Errorf("reading stream %q: %w", s.stream, err)
	}
	entries, maxEntrySize := make([]*Entry, len(reply)), 1
	for i, item := range reply {
		var e Entry
		e.ID, e.Fields = redisapi.EntryOf(item)
		size := 0
		for _, text := range e.Fields {
			size += len(text)
		}
		entries[i], s.nextID, maxEntrySize = &e, "("+e.ID, max(maxEntrySize, size)
	}
	if len(entries) < min(n, s.batchSize) {
		s.nextID = "(" + s.lastID
	}
	s.batchSize = max(1, min(Window, 4*s.batchSize, windowBytes/maxEntrySize))
	return entries, nil
}

// removeScript deletes entries, also from the pending list of the queue's group, and returns how many existed.
const removeScript = `
redis.call('XACK', KEYS[1], unpack(ARGV))
return redis.call('XDEL', KEYS[1], unpack(ARGV, 2))`

func (s *source) remove(ctx context.Context, entries ...*Entry) (int, error) {
	args := []any{redistopology.FailureGroup}
	for _, e := range entries {
		args = append(args, e.ID)
	}
	pipe := s.conn.Pipeline()
	removal := pipe.Eval(ctx, removeScript, []string{s.stream}, args...)
	_ = s.conn.ExecDurably(ctx, pipe) // the command has the error

	n, err := removal.Int()
	if err != nil {
		err = fmt.Errorf("deleting from stream %q: %w", s.stream, explainError(err))
	}
	return n, err
}

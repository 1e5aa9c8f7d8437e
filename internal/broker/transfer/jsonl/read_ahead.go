package jsonl

import (
	"bytes"
	"fmt"
	"sync"
)

const (
	// chunkBytes is how much text one goroutine parses, and maxChunks is how many chunks wait for their visit.
	chunkBytes = 64 << 10
	maxChunks  = 8
)

// readAhead parses lines concurrently, and visits their records in order on the caller's goroutine.
type readAhead struct {
	visit   func(number int, r *Record) error
	parsers sync.WaitGroup
	// next has the lines that no goroutine has yet, and nextBytes is their size.
	next      []pendingLine
	nextBytes int
	// chunks each deliver their lines once these are parsed.
	chunks []chan []pendingLine
}

type pendingLine struct {
	number int
	text   []byte
	record *Record
	err    error
}

// add takes a line, whose text is valid only during the call. It may visit earlier lines.
func (a *readAhead) add(number int, text []byte) error {
	// A long line is parsed in place, so that memory holds only one.
	if len(text) > chunkBytes {
		if err := a.finish(); err != nil {
			return err
		}
		record, err := parse(text)
		return a.visitLine(pendingLine{number: number, record: record, err: err})
	}

	a.next = append(a.next, pendingLine{number: number, text: bytes.Clone(text)})
	a.nextBytes += len(text) + len("\n")
	if a.nextBytes < chunkBytes {
		return nil
	}

	a.startChunk()
	return a.visitUntil(maxChunks)
}

// finish visits all lines that were added.
func (a *readAhead) finish() error {
	a.startChunk()
	return a.visitUntil(0)
}

func (a *readAhead) startChunk() {
	lines := a.next
	a.next = nil
	a.nextBytes = 0

	parsed := make(chan []pendingLine, 1)
	a.chunks = append(a.chunks, parsed)
	a.parsers.Go(func() {
		for i := range lines {
			lines[i].record, lines[i].err = parse(lines[i].text)
		}
		parsed <- lines
	})
}

// visitUntil visits the oldest chunks until at most n remain.
func (a *readAhead) visitUntil(n int) error {
	for ; len(a.chunks) > n; a.chunks = a.chunks[1:] {
		for _, line := range <-a.chunks[0] {
			if err := a.visitLine(line); err != nil {
				return err
			}
		}
	}
	return nil
}

func (a *readAhead) visitLine(line pendingLine) error {
	switch {
	case line.err != nil:
		return fmt.Errorf("line %d: %w", line.number, line.err)
	case line.record == nil: // a blank line
		return nil
	}
	return a.visit(line.number, line.record)
}

package retrying

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// MemoryBytes is the memory in which a process keeps the outcomes of all its topics.
	MemoryBytes = 4 << 20
	// blockBytes is how much is forgotten at a time.
	blockBytes = 64 << 10
)

// Journal records the outcomes of one work queue. It belongs to the process, so it outlasts the queue's engines.
type Journal struct {
	memory   *memory
	number   uint32
	openedAt time.Time
	namer    atomic.Pointer[ReceiptNamer]
}

// ReceiptNamer derives the id of a message from its receipt.
type ReceiptNamer interface {
	CopyID(receipt string) string
}

// queueKey identifies a work queue in a process.
type queueKey struct{ broker, vhost, queue, group string }

func keyOf(q Queue) queueKey { return queueKey{q.Broker, q.VHost, q.Queue, q.Group} }

// memory has the entries of all journals. They are bytes, which cost the garbage collector nothing.
type memory struct {
	mu       sync.Mutex
	journals map[queueKey]*Journal
	// blocks are ordered oldest first. Only the last one grows.
	blocks []block
	// completeSince is zero until a block is forgotten.
	completeSince time.Time
	// readers counts the searches. They read without the lock, so no block is reused meanwhile.
	readers int
}

type block struct {
	openedAt time.Time
	data     []byte
}

var processMemory memory

// JournalOf returns the journal of a queue. It takes no memory for entries before the first is recorded.
func JournalOf(q Queue) *Journal { return processMemory.journal(keyOf(q)) }

func (m *memory) journal(key queueKey) *Journal {
	m.mu.Lock()
	defer m.mu.Unlock()

	if m.journals == nil {
		m.journals = map[queueKey]*Journal{}
	}
	if m.journals[key] == nil {
		number := uint32(len(m.journals)) //nolint:gosec // a number of queues
		m.journals[key] = &Journal{memory: m, number: number, openedAt: time.Now()}
	}
	return m.journals[key]
}

// NameReceipts sets how a receipt becomes an id. That is too slow for each ack, so only a search does it.
func (j *Journal) NameReceipts(namer ReceiptNamer) {
	if j.namer.Load() == nil {
		j.namer.Store(new(namer))
	}
}

// Matches reports whether a message has one of the ids.
func (j *Journal) Matches(n Names, ids []string) bool {
	var buffer [4]string
	return slices.ContainsFunc(j.appendIDs(buffer[:0], n), func(id string) bool { return slices.Contains(ids, id) })
}

func (j *Journal) appendIDs(ids []string, n Names) []string {
	if namer := j.namer.Load(); namer != nil && n.Receipt != "" {
		n.ID = (*namer).CopyID(n.Receipt)
	}

	for _, id := range [...]string{n.ID, n.Published} {
		if id != "" {
			ids = append(ids, id)
		}
	}
	if n.Previous != "" {
		ids = append(ids, strings.Fields(n.Previous)...)
	}
	return ids
}

// Record adds an entry. If the memory is full, the oldest entries of any journal are forgotten.
func (j *Journal) Record(e *Entry) {
	var buffer [128]byte
	data := e.appendTo(buffer[:0], j.number)

	m := j.memory
	m.mu.Lock()
	last := m.blockFor(len(data))
	last.data = append(last.data, data...)
	m.mu.Unlock()
}

// blockFor returns the last block, which then has capacity for an entry. m.mu is held.
func (m *memory) blockFor(size int) *block {
	if n := len(m.blocks); n > 0 && len(m.blocks[n-1].data)+size <= blockBytes {
		return &m.blocks[n-1]
	}

	var data []byte
	if len(m.blocks) == MemoryBytes/blockBytes {
		if m.readers == 0 {
			data = m.blocks[0].data[:0]
		}
		m.blocks = slices.Delete(m.blocks, 0, 1)
		m.completeSince = m.blocks[0].openedAt
	}
	if data == nil {
		data = make([]byte, 0, blockBytes)
	}

	m.blocks = append(m.blocks, block{openedAt: time.Now(), data: data})
	return &m.blocks[len(m.blocks)-1]
}

// history returns the outcomes of the messages that have one of the ids.
func (j *Journal) history(ids []string) *History {
	blocks, completeSince := j.memory.beginRead()
	defer j.memory.endRead()

	h := &History{Since: j.openedAt}
	if completeSince.After(h.Since) {
		h.Since = completeSince
	}

	for _, b := range blocks {
		for r := (entryReader{b.data}); len(r.data) > 0; {
			e, isOwn := r.next(j.number)
			if !isOwn || !j.Matches(e.Names, ids) {
				continue
			}

			if len(h.Outcomes) == MaxOutcomes {
				h.Outcomes = h.Outcomes[1:]
				h.Omitted++
			}
			h.Outcomes = append(h.Outcomes, Outcome{
				IDs: j.appendIDs(nil, e.Names), Fate: e.Fate, Attempt: e.Attempt, Time: e.Time, DueAt: e.DueAt, Error: e.Error,
			})
		}
	}
	return h
}

func (m *memory) beginRead() (_ []block, completeSince time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.readers++
	return slices.Clone(m.blocks), m.completeSince
}

func (m *memory) endRead() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.readers--
}

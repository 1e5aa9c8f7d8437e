package dedupe

import (
	"context"
	"sync"
	"time"
)

// MemoryStore is a [Store] for tests. Its zero value is ready to use. It does not free the memory of expired keys.
type MemoryStore struct {
	mu      sync.Mutex
	entries map[string]entry
}

var _ Store = (*MemoryStore)(nil)

type entry struct {
	owner     string
	isDone    bool
	expiresAt time.Time
}

// Claim implements [Store].
func (s *MemoryStore) Claim(_ context.Context, key, owner string, lease time.Duration) (State, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.entries[key]; time.Now().Before(e.expiresAt) {
		if e.isDone {
			return Done, nil
		}
		if e.owner != owner {
			return Busy, nil
		}
	}
	s.put(key, entry{owner: owner, expiresAt: time.Now().Add(lease)})
	return Claimed, nil
}

// Complete implements [Store].
func (s *MemoryStore) Complete(_ context.Context, key string, remember time.Duration) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.put(key, entry{isDone: true, expiresAt: time.Now().Add(remember)})
	return nil
}

// Release implements [Store].
func (s *MemoryStore) Release(_ context.Context, key, owner string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.entries[key]; !e.isDone && e.owner == owner {
		delete(s.entries, key)
	}
	return nil
}

func (s *MemoryStore) put(key string, e entry) {
	if s.entries == nil {
		s.entries = make(map[string]entry)
	}
	s.entries[key] = e
}

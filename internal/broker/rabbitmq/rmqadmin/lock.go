package rmqadmin

import (
	"context"
	"fmt"
	"slices"
	"sync"
)

// maxConcurrentBinds is how many bindings of one exchange are written at the same time.
const maxConcurrentBinds = 8

// exchangeLocks serialises this client's writes to each exchange. Declarations and deletions are exclusive, so that no
// binding is added between the check that an exchange is unused and its deletion. Bindings may be written concurrently.
// Waiting ends with the context.
type exchangeLocks struct {
	mu   sync.Mutex
	byID map[[2]string]*exchangeLock
}

// exchangeLock is a lock for readers and writers made of channels: a reader takes one slot, a writer takes all.
type exchangeLock struct {
	writer chan struct{}
	slots  chan struct{}
}

func (l *exchangeLocks) get(vhost, name string) *exchangeLock {
	l.mu.Lock()
	defer l.mu.Unlock()
	id := [2]string{vhost, name}
	lock := l.byID[id]
	if lock == nil {
		if l.byID == nil {
			l.byID = map[[2]string]*exchangeLock{}
		}
		lock = &exchangeLock{writer: make(chan struct{}, 1), slots: make(chan struct{}, maxConcurrentBinds)}
		l.byID[id] = lock
	}
	return lock
}

// lockExclusive locks an exchange against all other writes to it or its bindings.
func (l *exchangeLocks) lockExclusive(ctx context.Context, vhost, name string) (unlock func(), err error) {
	lock := l.get(vhost, name)
	if err := acquire(ctx, lock.writer); err != nil {
		return nil, err
	}
	for acquiredSlots := range maxConcurrentBinds {
		if err := acquire(ctx, lock.slots); err != nil {
			release(lock.slots, acquiredSlots)
			release(lock.writer, 1)
			return nil, err
		}
	}
	return func() {
		release(lock.slots, maxConcurrentBinds)
		release(lock.writer, 1)
	}, nil
}

// lockShared waits until none of the exchanges is being declared or deleted. They are locked in one order, whichever
// way a binding goes, so that two bindings never wait for each other.
func (l *exchangeLocks) lockShared(ctx context.Context, vhost string, names ...string) (unlock func(), err error) {
	slices.Sort(names)
	var heldLocks []*exchangeLock
	unlock = func() {
		for _, lock := range heldLocks {
			release(lock.slots, 1)
		}
	}
	for _, name := range slices.Compact(names) {
		lock := l.get(vhost, name)
		if err := acquire(ctx, lock.slots); err != nil {
			unlock()
			return nil, err
		}
		heldLocks = append(heldLocks, lock)
	}
	return unlock, nil
}

func acquire(ctx context.Context, slots chan<- struct{}) error {
	select {
	case slots <- struct{}{}:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("waiting for other writes of this run: %w", ctx.Err())
	}
}

func release(slots <-chan struct{}, n int) {
	for range n {
		<-slots
	}
}

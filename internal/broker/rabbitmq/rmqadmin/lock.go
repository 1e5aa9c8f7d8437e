package rmqadmin

import (
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/semaphore"
)

// maxConcurrentBinds is how many bindings of one exchange are written at the same time.
const maxConcurrentBinds = 8

// exchangeLocks serialises this client's writes to each exchange. Declarations and deletions are exclusive, so that no
// binding is added between the check that an exchange is unused and its deletion. Bindings may be written concurrently.
// Waiting ends with the context.
type exchangeLocks struct {
	byName syncMap[objectKey, *semaphore.Weighted]
}

// lockExclusive locks an exchange against all other writes to it or its bindings.
func (l *exchangeLocks) lockExclusive(ctx context.Context, vhost, name string) (unlock func(), err error) {
	return l.lock(ctx, maxConcurrentBinds, vhost, name)
}

// lockShared waits until none of the exchanges is being declared or deleted.
func (l *exchangeLocks) lockShared(ctx context.Context, vhost string, names ...string) (unlock func(), err error) {
	return l.lock(ctx, 1, vhost, names...)
}

// lock takes slots of each exchange. The exchanges are locked in one order, whichever way a binding goes, so that two
// bindings never wait for each other.
func (l *exchangeLocks) lock(ctx context.Context, slots int64, vhost string, names ...string) (func(), error) {
	slices.Sort(names)
	var heldLocks []*semaphore.Weighted
	unlock := func() {
		for _, lock := range heldLocks {
			lock.Release(slots)
		}
	}
	newLock := func() *semaphore.Weighted { return semaphore.NewWeighted(maxConcurrentBinds) }
	for _, name := range slices.Compact(names) {
		lock := l.byName.getOrCreate(objectKey{vhost, name}, newLock)
		if err := lock.Acquire(ctx, slots); err != nil {
			unlock()
			return nil, fmt.Errorf("waiting for other writes of this run: %w", err)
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

func release(slots <-chan struct{}) { <-slots }

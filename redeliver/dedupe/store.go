package dedupe

import (
	"context"
	"time"
)

// Store keeps claims and successes for all instances of a consumer. A claim is an expiring lock on a message's key, and
// its owner identifies the delivery that is being handled. Each method must be atomic, safe for concurrent use and safe
// to repeat. Package redisstore has a store on Redis, and [MemoryStore] is for tests.
type Store interface {
	// Claim locks the key for the given owner, for the duration lease. It changes nothing if the key is marked as done
	// or locked by another owner. If the same owner already has the lock, the lease starts again.
	Claim(ctx context.Context, key, owner string, lease time.Duration) (State, error)
	// Complete marks the key as done for the duration in the parameter remember. That replaces the claim of any owner.
	Complete(ctx context.Context, key string, remember time.Duration) error
	// Release removes the claim of owner. It changes neither another owner's claim nor a key that is done.
	Release(ctx context.Context, key, owner string) error
}

// State is the result of [Store.Claim].
type State int

// The states of a key.
const (
	// Busy means that another owner has the key.
	Busy State = iota
	// Claimed means that the caller has the key.
	Claimed
	// Done means that a message with the key was handled successfully.
	Done
)

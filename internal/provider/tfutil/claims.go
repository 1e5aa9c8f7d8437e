package tfutil

import (
	"context"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
)

// Claim is what a resource's plan does to an object of the broker. Several resources may have claims on one object.
type Claim uint8

// The claims.
const (
	Creates  Claim = 1 << iota
	Keeps          // includes a replacement with the same name
	Destroys       // the resource is destroyed
	Leaves         // the old object of a replacement that has another name
	Takes          // the new object of that replacement
	Ensures        // creates the object, or uses the one that exists
	Uses           // sends messages to the object
)

// Claims are what a plan does to objects, by [ObjectKey]. Terraform plans unrelated resources in any order, several at
// a time. Each resource checks the earlier claims, so the second of two conflicting resources detects the conflict.
//
// Terraform does not tell a provider which other resources it will plan. [Claims.Await] and [Claims.Persists] guess
// that from a wait of two seconds. These diagnostics of a plan depend on the guess:
//
//   - a dead-letter or parked queue does not exist, and no resource creates it;
//   - a queue, stream, exchange or vhost is destroyed or renamed while other objects still use it;
//   - a RabbitMQ policy affects a queue, if the same plan may change either of them;
//   - a Kafka topic or Redis stream that a resource needs is missing, or its retention or limits do not fit.
type Claims struct {
	mu   sync.Mutex
	made map[string]Claim
	last time.Time
	// exclusiveWait is held during [Claims.Persists].
	exclusiveWait sync.Mutex
}

// Add notes a claim and returns the earlier ones.
func (c *Claims) Add(key string, what Claim) (before Claim) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.made == nil {
		c.made = map[string]Claim{}
	}
	before = c.made[key]
	c.made[key] |= what
	c.last = time.Now()
	return before
}

// Has reports whether an object has any of these claims.
func (c *Claims) Has(key string, what Claim) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.made[key]&what != 0
}

// claimsQuiet is the time without new claims after which the other resources are assumed to be planned.
const claimsQuiet = 2 * time.Second

// Await reports whether a condition comes true while Terraform plans other resources. It cannot wait for resources that depend
// on the caller, or that -parallelism holds back.
func (c *Claims) Await(ctx context.Context, condition func() bool) bool {
	for start := time.Now(); !condition(); {
		c.mu.Lock()
		quiet := min(time.Since(start), time.Since(c.last))
		c.mu.Unlock()
		if quiet > claimsQuiet || sleep.For(ctx, 50*time.Millisecond) != nil {
			return false
		}
	}
	return true
}

// Persists reports whether a condition stays true for two seconds. Only one caller waits at a time, so that Terraform
// has workers left to plan other resources. Concurrent callers get false.
func (c *Claims) Persists(ctx context.Context, condition func() bool) bool {
	if !condition() || !c.exclusiveWait.TryLock() {
		return false
	}
	defer c.exclusiveWait.Unlock()
	for start := time.Now(); condition(); {
		if time.Since(start) > claimsQuiet || sleep.For(ctx, 50*time.Millisecond) != nil {
			return true
		}
	}
	return false
}

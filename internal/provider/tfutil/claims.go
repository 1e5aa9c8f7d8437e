package tfutil

import (
	"context"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// Claim is a bit set of the actions that resources plan for a broker object, such as a queue. Several resources may
// have claims on the same object.
type Claim uint16

// The actions that a resource can claim.
const (
	Creates     Claim = 1 << iota
	Keeps             // includes a replacement with the same name
	Destroys          // the resource is destroyed
	RenamesFrom       // the object with the old name in a rename
	RenamesTo         // the object with the new name in a rename
	Ensures           // creates the object, or uses it if it exists
	Uses              // sends messages to the object
)

// Claims records the planned actions on each object, by [ObjectKey]. Terraform plans unrelated resources in any order,
// several at a time. Each resource checks the earlier claims, so the second of two conflicting resources detects the
// conflict.
//
// Terraform does not tell a provider which other resources it will plan. [Claims.Await] and [Claims.Persists] guess
// that from a wait of two seconds. These diagnostics of a plan depend on the guess:
//
//   - a dead-letter or parked queue does not exist, and no resource creates it;
//   - a queue, stream, exchange or vhost is destroyed or renamed while other objects still use it;
//   - a RabbitMQ policy affects a queue, if the same plan may change either of them;
//   - a Kafka topic or Redis stream that a resource needs is missing, or its retention or limits do not fit.
type Claims struct {
	mu          sync.Mutex
	byKey       map[string]Claim
	lastClaimAt time.Time
	// exclusiveWait is held during [Claims.Persists].
	exclusiveWait sync.Mutex
}

// Add records a claim on an object, and returns the object's earlier claims.
func (c *Claims) Add(key string, claim Claim) (earlierClaims Claim) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byKey == nil {
		c.byKey = map[string]Claim{}
	}
	earlierClaims = c.byKey[key]
	c.byKey[key] |= claim
	c.lastClaimAt = time.Now()
	return earlierClaims
}

// Has reports whether an object has any of these claims.
func (c *Claims) Has(key string, claim Claim) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.byKey[key]&claim != 0
}

// claimsQuietPeriod is the time without new claims after which the other resources are assumed to be planned.
const claimsQuietPeriod = 2 * time.Second

// Await reports whether a condition comes true while Terraform plans other resources. It cannot wait for resources that depend
// on the caller, or that -parallelism holds back.
func (c *Claims) Await(ctx context.Context, condition func() bool) bool {
	for start := time.Now(); !condition(); {
		c.mu.Lock()
		quietTime := min(time.Since(start), time.Since(c.lastClaimAt))
		c.mu.Unlock()
		if quietTime > claimsQuietPeriod || sleep.For(ctx, 50*time.Millisecond) != nil {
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
		if time.Since(start) > claimsQuietPeriod || sleep.For(ctx, 50*time.Millisecond) != nil {
			return true
		}
	}
	return false
}

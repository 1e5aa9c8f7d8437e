package tfutil

import "sync"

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
type Claims struct {
	mu    sync.Mutex
	byKey map[string]Claim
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
	return earlierClaims
}

// Has reports whether an object has any of these claims.
func (c *Claims) Has(key string, claim Claim) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.byKey[key]&claim != 0
}

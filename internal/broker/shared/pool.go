// Package shared lets the consumers and publishers of a process share connections. It knows no broker.
package shared

import (
	"context"
	"slices"
	"sync"
	"unsafe"
)

// Key is everything that decides how a connection is made. Only callers with equal keys share a connection. A key holds
// secrets.
type Key struct {
	Settings []string
	Objects  []Identity
}

// Identity stands for a value whose content cannot be compared.
type Identity struct{ address unsafe.Pointer }

// Pointer identifies an object.
func Pointer[T any](p *T) Identity { return Identity{unsafe.Pointer(p)} } //nolint:gosec // it is only compared

// Func identifies a function with the variables that it has captured. F must be a function type. It reads the closure's
// address with package unsafe. The address that reflect reports is the same for all closures of one literal, so it
// would mix up their credentials.
func Func[F any](f F) Identity { return *(*Identity)(unsafe.Pointer(&f)) } //nolint:gosec // it is only compared

func (k *Key) equal(other *Key) bool {
	return k != nil && other != nil &&
		slices.Equal(k.Settings, other.Settings) && slices.Equal(k.Objects, other.Objects)
}

// Conn is a connection that can be shared.
type Conn interface {
	// Fits reports whether the connection is open and can serve the given number of users, which are the consumers and
	// publishers that share it.
	Fits(users int) bool
}

// Pool has the connections that are in use. Its zero value is empty.
type Pool[C Conn] struct {
	mu      sync.Mutex
	entries []*entry[C]
}

type entry[C Conn] struct {
	key  *Key
	conn C
	// users is 0 until dialDone is closed. err is a failure to dial that other callers would meet too.
	users    int
	dialDone chan struct{}
	err      error
}

// Release gives up a connection, and reports whether the caller was its last user and must close it. Further calls
// only repeat the answer.
type Release func() (last bool)

// Get returns a connection for a key, and dials if none fits. A connection with a nil key is never shared.
func (p *Pool[C]) Get(ctx context.Context, key *Key, dial func(context.Context) (C, error)) (C, Release, error) {
	var zero C
	for {
		p.mu.Lock()
		i := slices.IndexFunc(p.entries, func(e *entry[C]) bool {
			return e.key.equal(key) && (e.users == 0 || e.conn.Fits(e.users+1))
		})
		if i < 0 {
			break
		}
		e := p.entries[i]
		if e.users > 0 {
			release := p.addUser(e)
			p.mu.Unlock()
			return e.conn, release, nil
		}
		p.mu.Unlock()
		select {
		case <-ctx.Done():
			return zero, nil, ctx.Err()
		case <-e.dialDone:
		}
		if e.err != nil {
			return zero, nil, e.err
		}
	}
	e := &entry[C]{key: key, dialDone: make(chan struct{})}
	p.entries = append(p.entries, e)
	p.mu.Unlock()

	conn, err := dial(ctx)

	p.mu.Lock()
	defer p.mu.Unlock()
	defer close(e.dialDone)
	if err != nil {
		p.remove(e)
		if ctx.Err() == nil {
			e.err = err
		}
		return zero, nil, err
	}
	e.conn = conn
	return conn, p.addUser(e), nil
}

// addUser adds a user. p.mu is held.
func (p *Pool[C]) addUser(e *entry[C]) Release {
	e.users++
	return sync.OnceValue(func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		e.users--
		if e.users == 0 {
			p.remove(e)
		}
		return e.users == 0
	})
}

func (p *Pool[C]) remove(e *entry[C]) {
	p.entries = slices.DeleteFunc(p.entries, func(other *entry[C]) bool { return other == e })
}

package amqp

import (
	"net/url"
	"slices"
	"sync"
	"time"
)

// avoidFor is how long the other nodes are preferred after a node has failed.
const avoidFor = 5 * time.Minute

// failedNodes has the time of each address's last failure. All connections of the process learn from it.
var failedNodes = struct {
	sync.Mutex
	at map[string]time.Time
}{at: map[string]time.Time{}}

// AvoidNode makes [Broker.Dial] try an address after the others.
func AvoidNode(address string) {
	failedNodes.Lock()
	defer failedNodes.Unlock()
	failedNodes.at[address] = time.Now()
}

// RestoreNode undoes [AvoidNode].
func RestoreNode(address string) {
	failedNodes.Lock()
	defer failedNodes.Unlock()
	delete(failedNodes.at, address)
}

// dialOrder returns the nodes in the given order, followed by those that have failed, the latest last.
func (b *Broker) dialOrder(urls []*url.URL) []*url.URL {
	if b.cfg.KeepsOrder {
		return urls
	}
	failedNodes.Lock()
	defer failedNodes.Unlock()
	for address, at := range failedNodes.at {
		if time.Since(at) > avoidFor {
			delete(failedNodes.at, address)
		}
	}
	return slices.SortedStableFunc(slices.Values(urls), func(x, y *url.URL) int {
		return failedNodes.at[x.Host].Compare(failedNodes.at[y.Host])
	})
}

// Avoid reports that the connection's node does not serve. The connection stays open, but gets no further users. They
// dial another node, or a load balancer again.
func (c *Conn) Avoid() {
	c.isAvoided.Store(true)
	AvoidNode(c.Address)
}

// IsUsable reports whether the connection is open and not avoided.
func (c *Conn) IsUsable() bool { return !c.IsClosed() && !c.isAvoided.Load() }

// noteResult records the result of a message. If the node has accepted no message for the timeout, a failure makes the
// lanes continue on a new connection: see [Options.BlamesNode]. p.mu is held.
func (p *Publisher) noteResult(conn *Conn, err error, now time.Time) {
	if err == nil {
		p.trustedAt = now
		return
	}
	isSuspect := conn == p.conn && !p.isBlocked && now.Sub(p.trustedAt) >= p.timeout
	if !isSuspect || p.opts.BlamesNode == nil || !p.opts.BlamesNode(err) {
		return
	}
	p.trustedAt, p.isLeaving = now, true
	conn.Avoid()
	for _, l := range p.lanes {
		l.retireLinks(0)
	}
	p.scheduleTimeoutCheck() // it closes the retired links
}

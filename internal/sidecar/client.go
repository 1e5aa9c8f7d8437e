package sidecar

import (
	"context"
	"crypto/rand"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// reusePause is how long no connection is reused, after an answer on a reused one did not match. An application whose
// error pages have no id would otherwise get most failing requests twice.
const reusePause = time.Minute

// client sends HTTP/1.1 requests to one server. The caller writes a request as text, which is a fifth faster than
// http.Transport if the server answers at once.
type client struct {
	dial func(context.Context) (net.Conn, error)
	// reuse lets a connection carry another request after a success that echoed its id.
	reuse  bool
	paused atomic.Bool

	mu sync.Mutex
	// free has the most recently used connection last. Some may have been closed since.
	free []*connection
}

// do sends a request and waits for its response, until ctx ends. head lacks the blank line. connected is false if
// nothing was sent. It takes another connection only if it could write nothing to a reused one.
func (c *client) do(ctx context.Context, head, body []byte) (r response, connected bool, err error) {
	for ctx.Err() == nil {
		var conn *connection
		keep := c.reuse && !c.paused.Load()
		if keep {
			conn = c.take()
		}
		reused := conn != nil
		if !reused {
			if conn, err = c.open(ctx); err != nil {
				return response{}, false, err
			}
		}
		id := rand.Text()
		sent, a := conn.exchange(ctx, endHead(head, id, keep), body)
		a.match = matchID(id, a.id, reused)
		if reused && a.heard && a.match != echoed && !c.paused.Swap(true) {
			time.AfterFunc(reusePause, func() { c.paused.Store(false) })
		}
		switch {
		case keep && a.reusable && a.match == echoed:
			c.put(conn)
		case keep || a.err != nil:
			conn.close()
		default:
			conn.closeLast()
		}
		if sent || !reused {
			return a.response, sent, a.err
		}
	}
	return response{}, false, ctx.Err()
}

func endHead(head []byte, id string, keep bool) []byte {
	h := headers{text: head}
	h.line(requestID, id)
	if !keep {
		h.line("Connection", "close")
	}
	return append(h.text, "\r\n"...)
}

func (c *client) open(ctx context.Context) (*connection, error) {
	dialed, err := c.dial(ctx)
	if err != nil {
		return nil, err
	}
	conn := &connection{Conn: dialed, answers: make(chan answer, 1)}
	go conn.read()
	return conn, nil
}

// take returns an idle connection, or nil.
func (c *client) take() *connection {
	c.mu.Lock()
	defer c.mu.Unlock()
	for last := len(c.free) - 1; last >= 0; last-- {
		conn := c.free[last]
		if c.free = c.free[:last]; conn.claim() {
			return conn
		}
	}
	return nil
}

func (c *client) put(conn *connection) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.free = append(c.free, conn)
}

func (c *client) closeIdle() {
	for conn := c.take(); conn != nil; conn = c.take() {
		conn.close()
	}
}

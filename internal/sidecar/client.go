package sidecar

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
)

const requestID, idPrefix = "X-Request-Id", "redeliver-"

var errOtherAnswer = errors.New("an answer lacks its request's " + requestID + ": " +
	"echo it in every answer, read the whole body, and answer once")

// client sends HTTP/1.1 requests to one server. The caller writes a request as text, which is a fifth faster than
// http.Transport if the server answers at once.
//
// HTTP/1.1 matches answers to requests by their order alone, so a server that answers twice would ack the next message.
// An answer therefore counts only if it is the first on its connection or echoes its request's id.
type client struct {
	dial func(context.Context) (net.Conn, error)
	log  *slog.Logger

	// echoes is true if the latest answer had its request's id. Connections are reused only then.
	echoes atomic.Bool
	// unreliable ends all reuse, once an answer did not count. Otherwise each such request would be sent twice.
	unreliable atomic.Bool

	mu sync.Mutex
	// free has the most recently used connection last. Some may have been closed since.
	free []*connection
}

// do sends a request and waits for its response, until ctx ends. head lacks the blank line. connected is false if
// nothing was sent. It takes another connection only if it could write nothing to a reused one.
func (c *client) do(ctx context.Context, head, body []byte) (r response, connected bool, err error) {
	for ctx.Err() == nil {
		var conn *connection
		keep := c.echoes.Load() && !c.unreliable.Load()
		if keep {
			conn = c.take()
		}
		reused := conn != nil
		if !reused {
			if conn, err = c.open(ctx); err != nil {
				return response{}, false, err
			}
		}
		id := idPrefix + rand.Text()
		sent, a := conn.exchange(ctx, endHead(head, id, keep), body)
		if a.heard {
			a = c.match(a, id, reused)
		}
		switch {
		case keep && a.reusable:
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

// match replaces an answer that may belong to another request with an error.
func (c *client) match(a answer, id string, reused bool) answer {
	echoed := strings.EqualFold(a.id, id)
	c.echoes.Store(echoed)
	if echoed {
		return a
	}
	// A proxy reuses its own connections, so even a first answer can have another request's id.
	if !reused && (len(a.id) != len(id) || !strings.HasPrefix(a.id, idPrefix)) {
		a.reusable = false
		return a
	}
	if !c.unreliable.Swap(true) {
		c.log.Warn("connections to the application are no longer reused", "error", errOtherAnswer, "status", a.status)
	}
	return answer{err: cmp.Or(a.err, errOtherAnswer)}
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

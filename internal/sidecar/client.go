package sidecar

import (
	"context"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// idleTimeout is below the keep-alive limit of common servers, so that none closes a connection under a request.
const idleTimeout = time.Second

// client sends requests to one server. It follows no redirect, uses no proxy, and quotes no URL in its errors.
type client struct {
	dial func(context.Context) (net.Conn, error)

	mu sync.Mutex
	// free has the most recently used connection last.
	free []*connection
}

// connection is a transport for one request at a time, so that a failure can close its connection and no other.
// Servers such as uvicorn close theirs after an exception, and do not announce that.
type connection struct {
	http.Transport
	// dialing is true from the start of a dial until one succeeds.
	dialing atomic.Bool
}

// do sends a request and reads its response. sent is false if there was no connection.
func (c *client) do(request *http.Request) (r response, sent bool, err error) {
	conn := c.take()
	answer, err := conn.RoundTrip(request)
	if err == nil {
		r, err = readResponse(answer)
		_ = answer.Body.Close()
	}
	r.wrongID = r.id != "" && !strings.Contains(r.id, request.Header.Get(requestID)) // servers join repeated headers
	if err != nil || !isSuccess(r.status) || r.outcome != "" && r.outcome != "ack" || r.wrongID {
		conn.CloseIdleConnections()
		return r, !conn.dialing.Load(), err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.free = append(c.free, conn)
	return r, true, nil
}

func (c *client) take() *connection {
	c.mu.Lock()
	defer c.mu.Unlock()
	if last := len(c.free) - 1; last >= 0 {
		conn := c.free[last]
		c.free = c.free[:last]
		return conn
	}
	conn := &connection{Transport: http.Transport{
		IdleConnTimeout: idleTimeout, DisableCompression: true, MaxResponseHeaderBytes: maxResponse,
	}}
	conn.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
		conn.dialing.Store(true)
		dialed, err := c.dial(ctx)
		if err != nil {
			return nil, err
		}
		conn.dialing.Store(false)
		return answerFirst{dialed}, nil
	}
	conn.DialTLSContext = conn.DialContext
	return conn
}

// answerFirst leaves it to the reads to report a closed connection. A server may answer 413 and close during an upload,
// and net/http would report the failed write in place of that answer.
type answerFirst struct{ net.Conn }

func (c answerFirst) Write(p []byte) (int, error) {
	_, _ = c.Conn.Write(p)
	return len(p), nil
}

func (c *client) closeIdle() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, conn := range c.free {
		conn.CloseIdleConnections()
	}
	c.free = nil
}

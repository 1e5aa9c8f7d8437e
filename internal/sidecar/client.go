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

// idleTimeout is below the keep-alive limit of common servers, so that no server closes a connection just as a request
// is sent.
const idleTimeout = time.Second

// client sends requests to one server. It follows no redirect, uses no proxy, and quotes no URL in its errors.
type client struct {
	dial func(context.Context) (net.Conn, error)

	mu sync.Mutex
	// idleConns has the most recently used connection last.
	idleConns []*connection
}

// connection is a transport for one request at a time, so that a failure can close its connection and no other.
// Servers such as uvicorn close the connection after an exception, and do not announce that.
type connection struct {
	http.Transport
	// isDialing is true from the start of a dial until a dial succeeds.
	isDialing atomic.Bool
}

// do sends a request and reads its response. wasSent is false if there was no connection.
func (c *client) do(request *http.Request) (r response, wasSent bool, err error) {
	conn := c.takeConn()
	httpResponse, err := conn.RoundTrip(request)
	if err == nil {
		r, err = readResponse(httpResponse)
		_ = httpResponse.Body.Close()
	}
	// The application may echo the request's id in a response header. Look for the id as a substring, because servers
	// join repeated headers into one value.
	r.hasWrongID = r.id != "" && !strings.Contains(r.id, request.Header.Get(requestIDHeader))
	if err != nil || !isSuccess(r.status) || r.outcome != "" && r.outcome != "ack" || r.hasWrongID {
		conn.CloseIdleConnections()
		return r, !conn.isDialing.Load(), err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.idleConns = append(c.idleConns, conn)
	return r, true, nil
}

func (c *client) takeConn() *connection {
	c.mu.Lock()
	defer c.mu.Unlock()
	if last := len(c.idleConns) - 1; last >= 0 {
		conn := c.idleConns[last]
		c.idleConns = c.idleConns[:last]
		return conn
	}
	conn := &connection{Transport: http.Transport{
		IdleConnTimeout: idleTimeout, DisableCompression: true, MaxResponseHeaderBytes: maxResponseBytes,
	}}
	conn.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
		conn.isDialing.Store(true)
		netConn, err := c.dial(ctx)
		if err != nil {
			return nil, err
		}
		conn.isDialing.Store(false)
		return ignoreWriteErrorsConn{netConn}, nil
	}
	conn.DialTLSContext = conn.DialContext
	return conn
}

// ignoreWriteErrorsConn ignores write errors, so that only reads report a closed connection. A server may answer 413
// and close during an upload, and net/http would report the failed write in place of that answer.
type ignoreWriteErrorsConn struct{ net.Conn }

func (c ignoreWriteErrorsConn) Write(p []byte) (int, error) {
	_, _ = c.Conn.Write(p)
	return len(p), nil
}

func (c *client) closeIdle() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, conn := range c.idleConns {
		conn.CloseIdleConnections()
	}
	c.idleConns = nil
}

package sidecar

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"time"
)

const (
	// idleTimeout is below the keep-alive limit of common servers, so that none closes a connection under a request.
	idleTimeout = time.Second
	// closeTimeout is how long a server has to close a connection first.
	closeTimeout = 10 * time.Millisecond
)

// connection carries one request at a time.
type connection struct {
	net.Conn
	// idle is true from the end of a response until the connection is claimed, for a request or to close it.
	idle    atomic.Bool
	answers chan answer
}

type answer struct {
	response
	// heard is true if the server sent anything, and reusable if the connection can carry another request.
	heard, reusable bool
	err             error
}

// exchange writes a request and waits for an answer, until ctx ends. sent is false if it could write nothing.
func (c *connection) exchange(ctx context.Context, head, body []byte) (sent bool, a answer) {
	stop := context.AfterFunc(ctx, c.close)
	request := net.Buffers{head, body}
	if len(body) == 0 { // even an empty write can fail or block
		request = request[:1]
	}
	n, err := request.WriteTo(c.Conn)
	if n == 0 {
		c.close()
	}
	// A server may answer and close before it has read the whole body, so a failed write can have an answer.
	a = <-c.answers
	a.reusable = stop() && err == nil && a.reusable
	switch {
	case n == 0:
		a = answer{err: err}
	case err != nil && a.err == nil && isSuccess(a.status):
		a.err = fmt.Errorf("it answered %d before it had read the message: %w", a.status, err)
	}
	return n > 0, a
}

func (c *connection) claim() bool { return c.idle.Swap(false) }

func (c *connection) close() { _ = c.Close() }

// closeLast lets the server close first. The side that does has the TIME_WAIT, which could use up a client's ports.
func (c *connection) closeLast() { _ = c.SetReadDeadline(time.Now().Add(closeTimeout)) }

// read reads responses until the connection ends. It also reads between requests, so that no request is sent on a
// connection that the server has closed, or on which it has sent stray bytes.
func (c *connection) read() {
	defer c.close()
	expiry := time.AfterFunc(idleTimeout, func() {
		if c.claim() {
			c.close()
		}
	})
	defer expiry.Stop()
	limit := &io.LimitedReader{R: c.Conn}
	in := bufio.NewReader(limit)
	for {
		limit.N = maxResponse
		_, err := in.Peek(1)
		if c.claim() {
			return
		}
		if err != nil {
			c.answers <- answer{err: err}
			return
		}
		a := answer{heard: true}
		if a.response, a.reusable, a.err = readResponse(in, limit); !a.reusable {
			_ = c.SetWriteDeadline(time.Now()) // the server may never read the rest of the body
		}
		c.idle.Store(true)
		expiry.Reset(idleTimeout)
		c.answers <- a
	}
}

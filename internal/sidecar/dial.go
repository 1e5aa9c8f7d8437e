package sidecar

import (
	"context"
	"errors"
	"net"
	"syscall"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
)

// firstRedial is how long a local connection may take at first. It doubles with each try.
const firstRedial = 10 * time.Millisecond

// dialer opens connections to the application.
type dialer struct {
	socket string
	// turn is held by the dial that runs. It is nil if the application may be remote.
	turn chan struct{}
}

func newDialer(cfg Config) *dialer {
	d := &dialer{socket: cfg.Socket}
	if !cfg.AllowRemote || cfg.Socket != "" {
		d.turn = make(chan struct{}, 1)
	}
	return d
}

// dial connects within probeTimeout.
//
// A server's listen backlog may be shorter than the number of workers: Python's is 5. Handshakes that compete for its
// last place can end half open, and their requests time out unseen. So local dials take turns, and are repeated sooner
// than the second that the kernel waits after a full backlog.
func (d *dialer) dial(ctx context.Context, network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if d.socket != "" {
		network, address = "unix", d.socket
	}
	plain := net.Dialer{KeepAlive: -1} // every request has a deadline
	if d.turn == nil {
		return plain.DialContext(ctx, network, address)
	}
	select {
	case d.turn <- struct{}{}:
		defer func() { <-d.turn }()
	case <-ctx.Done():
	}
	for plain.Timeout = firstRedial; ; plain.Timeout *= 2 {
		next := time.Now().Add(plain.Timeout)
		conn, err := plain.DialContext(ctx, network, address)
		// The error is that of the host's first address, so it can hide a timeout. A Unix socket fails at once.
		full := time.Now().After(next) || errors.Is(err, syscall.EAGAIN)
		if err == nil || !full || sleep.For(ctx, time.Until(next)) != nil {
			return conn, err
		}
	}
}

package sidecar

import (
	"context"
	"errors"
	"net"
	"syscall"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// initialDialTimeout is how long a local connection may take at first. It doubles with each try.
const initialDialTimeout = 10 * time.Millisecond

// dialer opens connections to the application.
type dialer struct {
	socket string
	// dialLock is a semaphore that allows one dial at a time. It is nil if the application may be remote.
	dialLock chan struct{}
}

func newDialer(cfg Config) *dialer {
	d := &dialer{socket: cfg.Socket}
	if !cfg.AllowRemote || cfg.Socket != "" {
		d.dialLock = make(chan struct{}, 1)
	}
	return d
}

// dial connects within probeTimeout.
//
// A server's listen backlog may be shorter than the number of workers: Python's is 5. Handshakes that compete for its
// last slot can end half open, and their requests time out without reaching the server. So local dials run one at a
// time, and are retried before the kernel's one-second SYN retransmission.
func (d *dialer) dial(ctx context.Context, network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if d.socket != "" {
		network, address = "unix", d.socket
	}
	// Disable TCP keep-alives, because every request has a deadline.
	netDialer := net.Dialer{KeepAlive: -1}
	if d.dialLock == nil {
		return netDialer.DialContext(ctx, network, address)
	}
	select {
	case d.dialLock <- struct{}{}:
		defer func() { <-d.dialLock }()
	case <-ctx.Done():
	}
	for netDialer.Timeout = initialDialTimeout; ; netDialer.Timeout *= 2 {
		deadline := time.Now().Add(netDialer.Timeout)
		conn, err := netDialer.DialContext(ctx, network, address)
		// Detect a timeout by the clock: if the host has several addresses, the error is that of the first, and can
		// hide a timeout. A Unix socket with a full backlog fails at once, with EAGAIN.
		isBacklogFull := time.Now().After(deadline) || errors.Is(err, syscall.EAGAIN)
		if err == nil || !isBacklogFull || sleep.For(ctx, time.Until(deadline)) != nil {
			return conn, err
		}
	}
}

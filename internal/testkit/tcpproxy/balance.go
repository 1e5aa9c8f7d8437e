package tcpproxy

import (
	"context"
	"net"
	"slices"
)

// Balance makes the proxy a load balancer that checks only ports: each new connection goes to the next target that
// accepts it.
func (p *Proxy) Balance(targets ...string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pool = targets
}

// nextTargets returns the targets of a new connection, in the order in which to try them. p.mu is held.
func (p *Proxy) nextTargets() []string {
	targets := p.pool
	if len(targets) == 0 {
		return []string{p.target}
	}
	p.pool = slices.Concat(targets[1:], targets[:1])
	return targets
}

func dialFirst(ctx context.Context, targets []string) (conn net.Conn, err error) {
	for _, target := range targets {
		if conn, err = new(net.Dialer).DialContext(ctx, "tcp", target); err == nil {
			break
		}
	}
	return conn, err
}

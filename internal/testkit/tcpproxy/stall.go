package tcpproxy

import (
	"context"
	"io"
	"sync/atomic"
)

// Stall stops forwarding on open and new connections, like a network that drops all packets. Neither end learns that
// the other has closed. Stall has no effect on a custom [Relay].
func (p *Proxy) Stall() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.gate.resume.Store(new(make(chan struct{})))
}

// Resume ends a stall, and delivers the delayed bytes.
func (p *Proxy) Resume() {
	p.mu.Lock()
	defer p.mu.Unlock()
	close(*p.gate.resume.Swap(nil))
}

// ResumeNew ends a stall for new connections only.
func (p *Proxy) ResumeNew() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.gate = new(gate)
}

// gate is the stall state that a group of connections shares.
type gate struct {
	// resume is set during a stall, and closed at its end.
	resume atomic.Pointer[chan struct{}]
}

// forward copies bytes until either end fails. It waits during a stall.
func (g *gate) forward(ctx context.Context, to io.Writer, from io.Reader) {
	buffer := make([]byte, 32<<10)
	for {
		n, readErr := from.Read(buffer)
		if resume := g.resume.Load(); resume != nil {
			select {
			case <-*resume:
			case <-ctx.Done():
			}
		}
		if ctx.Err() != nil {
			return
		}
		if _, err := to.Write(buffer[:n]); err != nil || readErr != nil {
			return
		}
	}
}

// Package tcpproxy is a TCP proxy on loopback, with which tests stall, cut or inspect connections to a broker.
package tcpproxy

import (
	"context"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// Relay forwards one connection in both directions. The proxy closes both ends when it returns.
type Relay func(client, server net.Conn)

// Proxy forwards connections to a target address.
type Proxy struct {
	listener                 net.Listener
	relay                    Relay
	acceptedCount, openCount atomic.Int32

	mu     sync.Mutex
	target string
	pool   []string // replaces target: see [Proxy.Balance]
	// gate pauses forwarding during [Proxy.Stall]. Each connection keeps the gate that it was accepted with, so
	// replacing this field affects only new connections.
	gate *gate
	// connCtx is the context of the open connections. cancelConns cancels it, which closes them.
	connCtx     context.Context //nolint:containedctx // connections outlive any call
	cancelConns context.CancelFunc
	isClosed    bool
}

// New starts a proxy, and closes it when the test ends. A nil relay copies all bytes.
func New(t testing.TB, target string, relay Relay) *Proxy {
	t.Helper()
	p, err := Listen(t.Context(), target, relay)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	return p
}

// Listen is [New] for a caller that closes the proxy itself.
func Listen(ctx context.Context, target string, relay Relay) (*Proxy, error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	p := &Proxy{listener: listener, relay: relay, target: target, gate: new(gate)}
	p.connCtx, p.cancelConns = context.WithCancel(context.Background())
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			p.acceptedCount.Add(1)
			p.mu.Lock()
			go p.serve(p.connCtx, client, p.nextTargets(), p.gate)
			p.mu.Unlock()
		}
	}()
	return p, nil
}

func (p *Proxy) serve(ctx context.Context, client net.Conn, targets []string, g *gate) {
	defer client.Close()
	server, err := dialFirst(ctx, targets)
	if err != nil {
		return
	}
	defer server.Close()
	p.openCount.Add(1)
	defer p.openCount.Add(-1)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if p.relay != nil {
		go func() { defer cancel(); p.relay(client, server) }()
	} else {
		go func() { defer cancel(); g.forward(ctx, server, client) }()
		go func() { defer cancel(); g.forward(ctx, client, server) }()
	}
	<-ctx.Done()
}

// Address returns the proxy's host and port.
func (p *Proxy) Address() string { return p.listener.Addr().String() }

// Rewrite replaces the target's address with the proxy's, in a URL or a configuration.
func (p *Proxy) Rewrite(text string) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !strings.Contains(text, p.target) {
		panic("tcpproxy: the text lacks the target " + p.target + ", so the test would bypass the proxy")
	}
	return strings.ReplaceAll(text, p.target, p.Address())
}

// Accepted returns the number of connections so far.
func (p *Proxy) Accepted() int { return int(p.acceptedCount.Load()) }

// Open returns the number of connections that are being forwarded.
func (p *Proxy) Open() int { return int(p.openCount.Load()) }

// SetTarget redirects new connections. If target is empty, the proxy closes them at once.
func (p *Proxy) SetTarget(target string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.target = target
}

// Cut closes the open connections.
func (p *Proxy) Cut() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cancelConns()
	if !p.isClosed {
		p.connCtx, p.cancelConns = context.WithCancel(context.Background())
	}
}

// Close closes the open connections, and refuses new ones.
func (p *Proxy) Close() {
	_ = p.listener.Close()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.isClosed = true
	p.cancelConns()
}

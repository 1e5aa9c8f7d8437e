package consumersearch

import (
	"context"
	"io"
	"net"
	"sync"
)

// proxy forwards one instance's connections to the broker, so that they can be cut.
type proxy struct {
	listener net.Listener
	mu       sync.Mutex
	// connected ends with the connections that are open now.
	connected context.Context //nolint:containedctx // it is their lifetime
	cut       context.CancelFunc
}

func newProxy(ctx context.Context, target string) (*proxy, error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	p := &proxy{listener: listener}
	p.connected, p.cut = context.WithCancel(context.Background())
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			p.mu.Lock()
			go forward(p.connected, client, target)
			p.mu.Unlock()
		}
	}()
	return p, nil
}

func forward(ctx context.Context, client net.Conn, target string) {
	defer client.Close()
	server, err := new(net.Dialer).DialContext(ctx, "tcp", target)
	if err != nil {
		return
	}
	ctx, end := context.WithCancel(ctx)
	for _, pair := range [][2]net.Conn{{client, server}, {server, client}} {
		go func() {
			_, _ = io.Copy(pair[0], pair[1])
			end()
		}()
	}
	<-ctx.Done()
	end()
	_ = server.Close()
}

// Disconnect implements [Instance].
func (p *proxy) Disconnect() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cut()
	p.connected, p.cut = context.WithCancel(context.Background())
}

// Kill implements [Instance].
func (p *proxy) Kill() {
	_ = p.listener.Close()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cut()
}

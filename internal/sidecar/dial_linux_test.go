package sidecar

import (
	"context"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// slowListener keeps its backlog full.
type slowListener struct{ net.Listener }

func (l slowListener) Accept() (net.Conn, error) {
	time.Sleep(time.Millisecond)
	return l.Listener.Accept()
}

func listenWithShortBacklog(t *testing.T, network, address string) net.Listener {
	t.Helper()
	listener, err := new(net.ListenConfig).Listen(t.Context(), network, address)
	if err != nil {
		t.Fatal(err)
	}
	raw, err := listener.(syscall.Conn).SyscallConn()
	if err != nil || raw.Control(func(fd uintptr) { err = syscall.Listen(int(fd), 5) }) != nil || err != nil {
		t.Fatalf("cannot shorten the backlog: %v", err)
	}
	return slowListener{listener}
}

func TestFullListenBacklogFailsNoRequest(t *testing.T) {
	t.Parallel()
	for network, address := range map[string]string{"tcp": "127.0.0.1:0", "unix": filepath.Join(t.TempDir(), "s")} {
		t.Run(network, func(t *testing.T) {
			t.Parallel()
			listener := listenWithShortBacklog(t, network, address)
			server := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(
				func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(io.Discard, r.Body) })}
			go func() { _ = server.Serve(listener) }()
			defer server.Close()
			s, err := configured(t, func(c *Config) {
				if network == "unix" {
					c.Socket = address
				} else {
					c.URL = "http://" + listener.Addr().String()
				}
			})
			if err != nil {
				t.Fatal(err)
			}
			all, stop := context.WithTimeout(t.Context(), 3*time.Minute)
			defer stop()
			var workers sync.WaitGroup
			for range 64 {
				workers.Go(func() {
					for answered := 0; answered < 10; {
						ctx, cancel := context.WithTimeout(all, 30*time.Second)
						begun := time.Now()
						r, connected, err := s.app.client.do(s.request(ctx, &redeliver.Message{}, s.app.credentials(), begun))
						cancel()
						// A busy machine can outlast the dial's limit. That pauses the consumer, and costs no attempt.
						if !connected && time.Since(begun) >= probeTimeout {
							continue
						}
						if answered++; r.status != http.StatusOK || err != nil {
							t.Errorf("got status %d and %v", r.status, err)
							return
						}
					}
				})
			}
			workers.Wait()
		})
	}
}

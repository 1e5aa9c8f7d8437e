package redisapi

import (
	"context"
	"io"
	"net"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

// This fails if go-redis stops calling SyscallConn before it reuses a connection.
func TestADroppedIdleConnectionFailsNoRequest(t *testing.T) {
	t.Parallel()
	// A pipe has no file descriptor, like a TLS connection.
	conns := tracker{next: func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go func() { _, _ = io.Copy(io.Discard, server) }()
		go func() {
			_, _ = io.WriteString(server, "-ERR unknown command 'HELLO'\r\n")
			_, _ = io.WriteString(server, "+PONG\r\n")
		}()
		return client, nil
	}}
	client := redis.NewClient(&redis.Options{Dialer: conns.dial, MaxRetries: -1, Protocol: 2, DisableIdentity: true})
	defer client.Close()
	for range 2 {
		testkit.Must(t, client.Ping(t.Context()).Err())
		conns.drop(func(string) bool { return true })
	}
}

package connerr

import (
	"context"
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// closeSignal is a connection that closes a channel when it is closed.
type closeSignal struct {
	net.Conn
	closed chan struct{}
}

func (c closeSignal) Close() error {
	defer close(c.closed)
	return c.Conn.Close()
}

// lateBody has nothing to read until its connection is closed.
type lateBody struct {
	io.Reader
	closed chan struct{}
}

func (b lateBody) Read(p []byte) (int, error) {
	<-b.closed
	return b.Reader.Read(p)
}

func TestAnAlertBeforeTheRequestIsWrittenIsReported(t *testing.T) {
	t.Parallel()
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert}
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	transport, _ := server.Client().Transport.(*http.Transport)
	closed := make(chan struct{})
	transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		return closeSignal{conn, closed}, err
	}
	body := strings.Repeat("x", 1<<16) // more than net/http buffers
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, server.URL,
		lateBody{strings.NewReader(body), closed})
	if err != nil {
		t.Fatal(err)
	}
	request.ContentLength = int64(len(body))
	response, err := Do(server.Client().Do, request)
	if err == nil {
		_ = response.Body.Close()
	}
	if Of(err) != TLSAlert {
		t.Errorf("the error is not the alert: %v", err)
	}
}

package command

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"
)

// logger returns the log of a command that runs as a service.
func (a *app) logger() *slog.Logger {
	if a.json() {
		a.logsJSON.Store(true)
		return slog.New(slog.NewJSONHandler(a.err, nil))
	}
	return slog.New(slog.NewTextHandler(a.err, nil))
}

// serveMonitor serves a service's probes and metrics in the background, and logs logMessage with the address.
func serveMonitor(
	ctx context.Context, address string, handler http.Handler, log *slog.Logger, logMessage string,
) (*http.Server, error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
	if err != nil {
		return nil, fmt.Errorf("%w: pass a free HOST:PORT or :PORT to --listen", err)
	}
	const timeout = 10 * time.Second
	server := &http.Server{
		Handler: handler, ReadTimeout: timeout, WriteTimeout: timeout,
		ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelWarn),
	}
	// Ignore Serve's error: if the server stops early, the service's liveness probe fails and reveals it.
	go func() { _ = server.Serve(listener) }()
	log.Info(logMessage, "address", listener.Addr().String())
	return server, nil
}

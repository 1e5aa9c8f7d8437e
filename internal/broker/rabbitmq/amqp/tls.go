package amqp

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"sync"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/tlsconfig"
)

// startTLS performs the TLS handshake on a connection to a node.
func (b *Broker) startTLS(ctx context.Context, conn net.Conn, uri amqp091.URI) (net.Conn, error) {
	cfg, err := b.tlsConfig(uri)
	if err != nil {
		return nil, err
	}
	tlsConn := tls.Client(conn, cfg)
	return tlsConn, tlsConn.HandshakeContext(ctx)
}

// tlsConfig returns a node's TLS configuration: Config.TLS, or else one built from amqp091-go's URL parameters. It
// reads the files each time, so a reconnect uses renewed certificates.
func (b *Broker) tlsConfig(uri amqp091.URI) (*tls.Config, error) {
	if b.cfg.TLS != nil {
		cfg := tlsconfig.Current(b.cfg.TLS)
		if cfg.ServerName == "" {
			cfg.ServerName = uri.Host
		}
		return cfg, nil
	}
	cfg, err := urlTLS(uri)
	if err != nil {
		return nil, fmt.Errorf("the URL's parameters cacertfile, certfile and keyfile: %w", err)
	}
	cfg.ServerName = cmp.Or(uri.ServerName, uri.Host)
	return cfg, nil
}

// urlConfigs has a *tls.Config for the file names of each URL, so that their last good content outlasts a connection.
var urlConfigs sync.Map

func urlTLS(uri amqp091.URI) (*tls.Config, error) {
	files := [3]string{uri.CACertFile}
	if uri.CertFile != "" && uri.KeyFile != "" { // amqp091-go uses neither without the other
		files[1], files[2] = uri.CertFile, uri.KeyFile
	}
	if cfg, ok := urlConfigs.Load(files); ok {
		return tlsconfig.Current(cfg.(*tls.Config)), nil
	}
	cfg, err := tlsconfig.Load(files[0], files[1], files[2])
	if err == nil {
		urlConfigs.Store(files, cfg)
	}
	return cfg.Clone(), err
}

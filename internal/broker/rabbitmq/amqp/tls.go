package amqp

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"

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
	if b.urlTLS.Load() == nil {
		if uri.CertFile == "" || uri.KeyFile == "" { // amqp091-go uses neither without the other
			uri.CertFile, uri.KeyFile = "", ""
		}
		loaded, err := tlsconfig.Load(uri.CACertFile, uri.CertFile, uri.KeyFile)
		if err != nil {
			return nil, fmt.Errorf("the URL's parameters cacertfile, certfile and keyfile: %w", err)
		}
		b.urlTLS.Store(loaded)
	}
	cfg := tlsconfig.Current(b.urlTLS.Load())
	cfg.ServerName = cmp.Or(uri.ServerName, uri.Host)
	return cfg, nil
}

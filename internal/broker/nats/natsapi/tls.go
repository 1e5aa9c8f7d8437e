package natsapi

import (
	"crypto/tls"
	"crypto/x509"

	"github.com/nats-io/nats.go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/tlsconfig"
)

// secure makes TLS mandatory. The client's own reconnects use the current certificates too.
func secure(cfg *tls.Config) nats.Option {
	return func(o *nats.Options) error {
		if tlsconfig.Reloads(cfg) {
			o.RootCAsCB = func() (*x509.CertPool, error) { return tlsconfig.Current(cfg).RootCAs, nil }
			if len(cfg.Certificates) > 0 {
				o.TLSCertCB = func() (tls.Certificate, error) { return tlsconfig.Current(cfg).Certificates[0], nil }
			}
		}
		return nats.Secure(cfg.Clone())(o)
	}
}

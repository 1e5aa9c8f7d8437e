// Package secrets reads passwords, tokens and certificates from files that change while a service runs.
package secrets

import (
	"crypto/tls"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/secret"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/tlsconfig"
)

// File returns a function that reads a password or token from a file, for a broker's credentials callback. Each
// call returns the file's current text without final line breaks. While the file is missing, empty or visibly
// half-written, it returns the last good text, so it fails only until it has read the file once. The function is safe
// for concurrent use.
func File(name string) func() (string, error) { return secret.File(name) }

// LoadTLS returns a TLS configuration for a broker's Config. Each argument is the name of a PEM file, PEM text, or
// empty. Without ca, the system's authorities are trusted. Set both certificate and key, or neither.
//
// This library reads the files again for each connection. While they are unusable, or the certificate and the key do
// not match, it uses the last good ones. Other clients see only the first content. You may change the result's fields,
// except for ClientSessionCache.
func LoadTLS(ca, certificate, key string) (*tls.Config, error) {
	return tlsconfig.Load(ca, certificate, key)
}

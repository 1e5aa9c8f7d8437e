// Package tlsconfig makes the TLS configuration of a client from certificates and keys in PEM, which are given as text or
// as the names of files. It knows neither brokers nor where the settings come from.
package tlsconfig

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/secret"
)

// Part names the part of the TLS configuration that caused an [Error].
type Part string

// The parts of a client's TLS configuration.
const (
	CA          Part = "CA certificates"
	Certificate Part = "client certificate"
	Key         Part = "client key"
)

// Error says which part cannot be used. It never quotes a key.
type Error struct {
	Part Part
	Err  error
}

func (e *Error) Error() string { return string(e.Part) + ": " + e.Err.Error() }

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// Load makes a configuration. Each argument is PEM text, the name of a file, or empty; without ca, the system's
// authorities are trusted. A certificate and its key must both be set, or neither. The error is an [*Error].
// Connect with [Current], which reads the files again.
func Load(ca, certificate, key string) (*tls.Config, error) {
	current := secret.Parse(parse, Source(CA, ca), Source(Certificate, certificate), Source(Key, key))
	m, err := current()
	if err != nil {
		return nil, err
	}
	cfg := &tls.Config{MinVersion: tls.VersionTLS12}
	m.apply(cfg)
	if isFileName(ca) || isFileName(certificate) || isFileName(key) {
		cfg.ClientSessionCache = &reloader{current}
	}
	return cfg, nil
}

// material is the part of a configuration that comes from PEM.
type material struct {
	roots        *x509.CertPool
	certificates []tls.Certificate
}

func (m material) apply(cfg *tls.Config) {
	if m.roots != nil {
		cfg.RootCAs = m.roots
	}
	if m.certificates != nil {
		cfg.Certificates = m.certificates
	}
}

// parse reads the CA certificates, the client certificate and its key.
func parse(texts []string) (m material, _ error) {
	roots, certPEM, keyPEM := []byte(texts[0]), []byte(texts[1]), []byte(texts[2])
	if len(roots) > 0 {
		m.roots = x509.NewCertPool()
		if !m.roots.AppendCertsFromPEM(roots) {
			return m, &Error{CA, errors.New("no certificate in it can be read; it must be PEM")}
		}
	}
	switch {
	case len(certPEM) == 0 && len(keyPEM) == 0:
		return m, nil
	case len(keyPEM) == 0:
		return m, &Error{Key, errors.New("the client certificate is set and its key is not; set both or neither")}
	case len(certPEM) == 0:
		return m, &Error{Certificate, errors.New("the client key is set and its certificate is not; set both or neither")}
	}
	pair, err := tls.X509KeyPair(certPEM, keyPEM)
	if err != nil {
		part := Certificate
		if x509.NewCertPool().AppendCertsFromPEM(certPEM) {
			part = Key
		}
		return m, &Error{part, fmt.Errorf("the client certificate and its key do not belong together: %w", err)}
	}
	m.certificates = []tls.Certificate{pair}
	return m, nil
}

func isFileName(text string) bool { return text != "" && !strings.Contains(text, "-----BEGIN") }

// Source gives text itself if it is PEM or empty, and otherwise the content of the file that it names.
func Source(part Part, text string) secret.Source {
	if !isFileName(text) {
		return secret.Fixed(text)
	}
	read := secret.PEMFile(text)
	return func() (string, error) {
		if strings.ContainsAny(text, "\r\n") {
			return "", &Error{part, errors.New("it is neither PEM text (there is no -----BEGIN in it) nor a file's name")}
		}
		content, err := read()
		if err == nil {
			return content, nil
		}
		// Name no key's file, because the name may be a private key without its BEGIN and END lines.
		if err = errors.Unwrap(err); part != Key {
			err = &os.PathError{Op: "open", Path: text, Err: err}
		}
		return "", &Error{part, fmt.Errorf("it is not PEM text and cannot be read as a file: %w", err)}
	}
}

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

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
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
func Load(ca, certificate, key string) (*tls.Config, error) {
	cfg := &tls.Config{MinVersion: tls.VersionTLS12}
	roots, err := Read(CA, ca)
	if err != nil {
		return nil, err
	}
	if len(roots) > 0 {
		cfg.RootCAs = x509.NewCertPool()
		if !cfg.RootCAs.AppendCertsFromPEM(roots) {
			return nil, &Error{CA, errors.New("no certificate in it can be read; it must be PEM")}
		}
	}
	certPEM, err := Read(Certificate, certificate)
	if err != nil {
		return nil, err
	}
	keyPEM, err := Read(Key, key)
	if err != nil {
		return nil, err
	}
	switch {
	case len(certPEM) == 0 && len(keyPEM) == 0:
		return cfg, nil
	case len(keyPEM) == 0:
		return nil, &Error{Key, errors.New("the client certificate is set and its key is not; set both or neither")}
	case len(certPEM) == 0:
		return nil, &Error{Certificate, errors.New("the client key is set and its certificate is not; set both or neither")}
	}
	pair, err := tls.X509KeyPair(certPEM, keyPEM)
	if err != nil {
		part := Certificate
		if x509.NewCertPool().AppendCertsFromPEM(certPEM) {
			part = Key
		}
		return nil, &Error{part, fmt.Errorf("the client certificate and its key do not belong together: %w", err)}
	}
	cfg.Certificates = []tls.Certificate{pair}
	return cfg, nil
}

// Read returns text itself if it is PEM or empty, and otherwise the content of the file that it names.
func Read(part Part, text string) ([]byte, error) {
	if text == "" || strings.Contains(text, "-----BEGIN") {
		return []byte(text), nil
	}
	if strings.ContainsAny(text, "\r\n") {
		return nil, &Error{part, errors.New("it is neither PEM text (there is no -----BEGIN in it) nor a file's name")}
	}
	content, err := readFile(text)
	var pathErr *os.PathError
	if part == Key && errors.As(err, &pathErr) {
		// Leave the file name out of the error, because it may be a private key without its BEGIN and END lines.
		err = pathErr.Err
	}
	if err != nil {
		return nil, &Error{part, fmt.Errorf("it is not PEM text and cannot be read as a file: %w", err)}
	}
	return content, nil
}

// maxFileSize is the size limit of a PEM file in bytes.
const maxFileSize = 8 << 20

// readFile reads a PEM file. It converts UTF-16 and drops a byte order mark, which would hide the first block.
func readFile(name string) ([]byte, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	content, err := topology.ReadAtMost(file, maxFileSize)
	if text, decodeErr := topology.DecodeText(content); decodeErr == nil {
		content = text
	}
	return content, err
}

package kafkaapi

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"

	"github.com/twmb/franz-go/pkg/kerr"
)

// textError wraps an error and replaces its unhelpful text.
type textError struct {
	text  string
	cause error
}

func (e textError) Error() string { return e.text }
func (e textError) Unwrap() error { return e.cause }

// explain adds the fix to the error of a first request.
func (cfg Config) explain(err error) error {
	text, mechanism := err.Error(), strings.ToUpper(cfg.Mechanism)
	isClosed := isAny(err, io.EOF, syscall.ECONNRESET, syscall.EPIPE)
	_, unknownCA := errors.AsType[x509.UnknownAuthorityError](err)
	_, notTLS := errors.AsType[tls.RecordHeaderError](err)
	switch {
	case errors.Is(err, kerr.UnsupportedSaslMechanism):
		return textError{"the listener does not accept " + mechanism + "; use a SASL mechanism that it has enabled", err}
	case errors.Is(err, kerr.IllegalSaslState):
		return textError{"the listener does not use SASL; unset the SASL mechanism, or use another port", err}
	case errors.Is(err, kerr.SaslAuthenticationFailed):
		return fmt.Errorf("%w; check the credentials and the SASL mechanism", err)
	case unknownCA:
		return fmt.Errorf("%w; provide the broker's CA certificate", err)
	case strings.Contains(text, "remote error: tls") && strings.Contains(text, "certificate"):
		return fmt.Errorf("%w; provide a client certificate that the broker trusts", err)
	case strings.Contains(text, "tls alert record"):
		return textError{"the listener uses TLS; turn TLS on, or use another port", err}
	case notTLS:
		return textError{"the listener does not use TLS; turn TLS off, or use another port", err}
	case isDialError(err), isAny(err, context.DeadlineExceeded, os.ErrDeadlineExceeded):
		return fmt.Errorf("%w; check the host and port", err)
	case isClosed:
		return textError{"the broker closed the connection; " + cfg.guessCloseReason(text), err}
	}
	return err
}

// guessCloseReason guesses why the broker closed the connection, because Kafka gives no reason. text is the client's
// error, which shows how far the handshake got.
func (cfg Config) guessCloseReason(text string) string {
	switch {
	case strings.Contains(text, "is SASL missing") && cfg.Mechanism == "":
		return "the listener probably uses SASL, so set the SASL mechanism and credentials"
	case strings.Contains(text, "after a dial"):
		return "the listener probably does not use TLS, so turn TLS off, or use another port"
	case cfg.TLS != nil || cfg.NeedsTLS():
		return "check that the listener uses TLS, and whether it needs a client certificate"
	}
	return "check that this is a Kafka listener, and whether it uses TLS"
}

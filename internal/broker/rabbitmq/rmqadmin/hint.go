package rmqadmin

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"syscall"

	"github.com/rabbitmq/amqp091-go"
)

// connectionHint returns the likely cause of a failed connection, or "" if the error needs no hint.
func connectionHint(err error) string {
	var (
		authorityErr   x509.UnknownAuthorityError
		hostnameErr    x509.HostnameError
		invalidCertErr x509.CertificateInvalidError
		recordErr      tls.RecordHeaderError
		alertErr       tls.AlertError
		dnsErr         *net.DNSError
		opErr          *net.OpError
	)
	switch {
	case errors.As(err, &opErr) && opErr.Op == "proxyconnect":
		return "the HTTP proxy is unreachable: check http_proxy, or the environment variables HTTP_PROXY, HTTPS_PROXY and NO_PROXY"
	case proxyWantsCredentials(err):
		return "the HTTP proxy requires credentials: add them to the URL in http_proxy"
	case errors.As(err, &authorityErr):
		return "the server's certificate is signed by an untrusted authority: provide its CA certificate"
	case errors.As(err, &hostnameErr):
		return "the certificate belongs to another host: use a host name that it lists"
	case errors.As(err, &invalidCertErr):
		return "the server's certificate is not valid: check its expiry date and the system clock"
	case errors.As(err, &recordErr) || strings.Contains(err.Error(), "server gave HTTP response to HTTPS client"):
		return "the server does not speak TLS on this port: use http:// (management: 15672) or amqp://, or the port that does"
	case strings.Contains(err.Error(), "malformed HTTP response"):
		return "the server does not speak HTTP on this port: is it TLS (use https://), or the AMQP port 5672 instead of the management port 15672?"
	case errors.As(err, &alertErr) || strings.Contains(err.Error(), "remote error: tls:"):
		return "the server aborted the TLS handshake: it may require a client certificate, or a different one"
	// A TLS 1.3 server refuses a client after the handshake. The client's next write can then fail before the alert is reported.
	case errors.Is(err, amqp091.ErrClosed) || errors.Is(err, io.EOF) || errors.Is(err, net.ErrClosed) ||
		errors.Is(err, syscall.EPIPE) || errors.Is(err, syscall.ECONNRESET):
		return "the server closed the connection: check the port, and whether it requires TLS or a client certificate"
	case errors.As(err, &dnsErr) && dnsErr.IsNotFound:
		return "the host name does not resolve"
	case errors.Is(err, syscall.ECONNREFUSED):
		return "nothing listens on this port: check the port, and that the management plugin is enabled"
	case errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded):
		return "check for a firewall or an overloaded broker, or raise request_timeout"
	}
	return ""
}

// isPermanentFailure reports whether a connection fails the same way when it is tried again.
func isPermanentFailure(err error) bool {
	var (
		verificationErr *tls.CertificateVerificationError
		recordErr       tls.RecordHeaderError
	)
	return errors.As(err, &verificationErr) || errors.As(err, &recordErr) ||
		strings.Contains(err.Error(), "server gave HTTP response to HTTPS client") ||
		strings.Contains(err.Error(), "malformed HTTP response") ||
		strings.Contains(err.Error(), "remote error: tls:") ||
		proxyWantsCredentials(err)
}

// proxyWantsCredentials recognises net/http's error for a proxy's 407 to CONNECT.
func proxyWantsCredentials(err error) bool {
	return err.Error() == http.StatusText(http.StatusProxyAuthRequired)
}

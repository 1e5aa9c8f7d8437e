package rmqadmin

import (
	"errors"
	"net"
	"net/http"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"
)

// connectionHint returns the likely cause of a failed connection, or "" if the error needs no hint.
func connectionHint(err error) string {
	var opErr *net.OpError
	switch cause := connerr.Of(err); {
	case errors.As(err, &opErr) && opErr.Op == "proxyconnect":
		return "the HTTP proxy is unreachable: check http_proxy, or the environment variables HTTP_PROXY, HTTPS_PROXY and NO_PROXY"
	case proxyWantsCredentials(err):
		return "the HTTP proxy requires credentials: add them to the URL in http_proxy"
	case cause == connerr.UnknownCA:
		return "the server's certificate is signed by an untrusted authority: provide its CA certificate"
	case cause == connerr.WrongHost:
		return "the certificate belongs to another host: use a host name that it lists"
	case cause == connerr.InvalidCert:
		return "the server's certificate is not valid: check its expiry date and the system clock"
	case cause == connerr.NotTLS:
		return "the server does not speak TLS on this port: use http:// (management: 15672) or amqp://, or the port that does"
	case cause == connerr.NotHTTP:
		return "the server does not speak HTTP on this port: is it TLS (use https://), or the AMQP port 5672 instead of the management port 15672?"
	case cause == connerr.TLSAlert:
		return "the server aborted the TLS handshake: it may require a client certificate, or a different one"
	// A TLS 1.3 server refuses a client after the handshake. The client's next write can then fail before the alert is reported.
	case cause == connerr.Closed, errors.Is(err, amqp091.ErrClosed):
		return "the server closed the connection: check the port, and whether it requires TLS or a client certificate"
	case cause == connerr.Unresolved:
		return "the host name does not resolve"
	case cause == connerr.Refused:
		return "nothing listens on this port: check the port, and that the management plugin is enabled"
	case cause == connerr.TimedOut:
		return "check for a firewall or an overloaded broker, or raise request_timeout"
	}
	return ""
}

// proxyWantsCredentials recognises net/http's error for a proxy's 407 to CONNECT.
func proxyWantsCredentials(err error) bool {
	return err.Error() == http.StatusText(http.StatusProxyAuthRequired)
}

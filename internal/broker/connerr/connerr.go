// Package connerr decides which connection errors are transient, for every broker and program. A broker's package adds
// only the answers of its own protocol, with [Transient] and [Permanent].
//
// A request that failed with a transient error may have been executed. Repeat it only if it is idempotent, or if the
// error [IsDial].
package connerr

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"syscall"
)

// Cause is why a connection failed.
type Cause int

// The causes above Unknown are transient, and those below it are permanent.
const (
	Final       Cause = iota - 7 // any other permanent cause, such as an invalid address or a cancelled context
	UnknownCA                    // the server's certificate has an untrusted issuer
	WrongHost                    // the server's certificate is for another host
	InvalidCert                  // the server's certificate failed another check
	TLSAlert                     // the server aborted the TLS handshake, mostly because of the client's certificate
	NotTLS                       // the server does not speak TLS
	NotHTTP                      // the server does not speak HTTP
	Unknown                      // no error, or one that says nothing about the connection
	Unresolved                   // a container's name resolves only while it runs
	Refused                      // nothing listens
	TimedOut                     // the server is silent
	Closed                       // a container's port accepts, and closes or resets, until its server listens
	NotReady                     // any other transient cause, such as a missing route or a server that says so
)

// wsaeConnRefused is the error that Windows returns instead of ECONNREFUSED.
const wsaeConnRefused = syscall.Errno(10061)

// Of returns the cause of an error. A permanent cause outranks a transient one.
func Of(err error) Cause {
	if err == nil {
		return Unknown
	}
	// Some errors of net/http and crypto/tls have no exported type, and amqp091-go and go-redis may keep only the text.
	says := func(text string) bool { return strings.Contains(err.Error(), text) }
	mark, _ := errors.AsType[markedError](err)
	netErr, isNetErr := errors.AsType[net.Error](err)
	switch {
	case has[x509.UnknownAuthorityError](err):
		return UnknownCA
	case has[x509.HostnameError](err):
		return WrongHost
	case has[x509.CertificateInvalidError](err), says("tls: failed to verify certificate"):
		return InvalidCert
	case says("tls: internal error"), says("tls: bad record MAC"): // a proxy without its certificate, or a damaged stream
		return Closed
	case has[tls.AlertError](err), says("remote error: tls:"):
		return TLSAlert
	case has[tls.RecordHeaderError](err), errors.Is(err, http.ErrSchemeMismatch), says("not look like a TLS handshake"):
		return NotTLS
	case says("malformed HTTP response"):
		return NotHTTP
	case mark.cause == Final, has[*net.AddrError](err), says(": invalid port"), errors.Is(err, context.Canceled):
		return Final
	case has[*net.DNSError](err):
		return Unresolved
	case errors.Is(err, syscall.ECONNREFUSED), errors.Is(err, wsaeConnRefused):
		return Refused
	case isNetErr && netErr.Timeout(), errors.Is(err, context.DeadlineExceeded):
		return TimedOut
	case IsDial(err):
		return NotReady
	// Match any failed read or write, because the numbers differ among systems. go-redis removes the OpError.
	case has[*net.OpError](err), has[*os.SyscallError](err), errors.Is(err, net.ErrClosed), errors.Is(err, io.EOF),
		errors.Is(err, io.ErrUnexpectedEOF), says("server closed idle connection"), says("transport connection broken"):
		return Closed
	}
	if response, ok := errors.AsType[httpError](err); ok {
		switch response.HTTPStatusCode() {
		case http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
			return NotReady
		}
	}
	return mark.cause
}

// IsTransient reports whether err may go away by itself, for example once the broker has started.
func IsTransient(err error) bool { return Of(err) > Unknown || has[otherNodeError](err) }

// IsPermanent reports whether connecting again would fail in the same way.
func IsPermanent(err error) bool { return Of(err) < Unknown && !has[otherNodeError](err) }

// IsDial reports whether no connection was made, so that nothing was sent.
func IsDial(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && (op.Op == "dial" || op.Op == "proxyconnect")
}

// Transient marks a broker's answer that it is not ready. The text stays the same.
func Transient(err error) error { return markedError{err, NotReady} }

// Permanent marks an error that only a change of the settings or the server can fix. The text stays the same.
func Permanent(err error) error { return markedError{err, Final} }

// OfCluster returns the error that reports a failed connection to every node. It is transient if any node's error is,
// because one node is enough. Its text and its cause stay the same.
func OfCluster(err error, nodes []error) error {
	if slices.ContainsFunc(nodes, IsTransient) {
		return otherNodeError{err}
	}
	return err
}

type otherNodeError struct{ error }

func (e otherNodeError) Unwrap() error { return e.error }

type markedError struct {
	error
	cause Cause
}

func (e markedError) Unwrap() error { return e.error }

// httpError is an unsuccessful response.
type httpError interface {
	error
	HTTPStatusCode() int
}

func has[E error](err error) bool {
	_, ok := errors.AsType[E](err)
	return ok
}

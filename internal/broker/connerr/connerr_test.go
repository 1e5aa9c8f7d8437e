package connerr

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"syscall"
	"testing"
)

type status int

func (s status) Error() string       { return http.StatusText(int(s)) }
func (s status) HTTPStatusCode() int { return int(s) }

func failed(op string, err error) error { return &net.OpError{Op: op, Err: err} }

func TestOf(t *testing.T) {
	t.Parallel()
	const wsaeConnReset = syscall.Errno(10054)
	verifying := func(err error) error { return &tls.CertificateVerificationError{Err: err} }
	transient := map[Cause][]error{
		Unresolved: {failed("dial", &net.DNSError{IsNotFound: true}), &net.DNSError{IsTimeout: true}},
		Refused: {
			failed("dial", os.NewSyscallError("connect", syscall.ECONNREFUSED)),
			failed("dial", os.NewSyscallError("connectex", wsaeConnRefused)),
		},
		TimedOut: {context.DeadlineExceeded, os.ErrDeadlineExceeded, failed("read", os.ErrDeadlineExceeded)},
		Closed: {
			io.EOF, io.ErrUnexpectedEOF, net.ErrClosed, failed("write", syscall.EPIPE), &url.Error{Err: io.EOF},
			os.NewSyscallError("read", syscall.ECONNRESET), os.NewSyscallError("wsarecv", wsaeConnReset),
			errors.New("http: server closed idle connection"), failed("remote error", tls.AlertError(80)),
			failed("remote error", tls.AlertError(20)),
			errors.New(`net/http: HTTP/1.x transport connection broken: malformed HTTP status code "20"`),
		},
		NotReady: {
			failed("dial", os.NewSyscallError("connect", syscall.EHOSTUNREACH)), failed("dial", syscall.ENOENT),
			status(502), status(503), status(504), Transient(errors.New("LOADING")),
		},
	}
	permanent := map[Cause][]error{
		UnknownCA:   {verifying(x509.UnknownAuthorityError{}), Transient(x509.UnknownAuthorityError{})},
		WrongHost:   {verifying(x509.HostnameError{Certificate: &x509.Certificate{}, Host: "broker"})},
		InvalidCert: {x509.CertificateInvalidError{}, verifying(errors.New("macOS does not trust it"))},
		TLSAlert:    {failed("remote error", errors.New("tls: certificate required"))},
		NotTLS:      {tls.RecordHeaderError{}, &url.Error{Err: http.ErrSchemeMismatch}},
		NotHTTP:     {errors.New(`net/http: HTTP/1.x transport connection broken: malformed HTTP response "AMQP"`)},
		Final: {
			context.Canceled, failed("dial", context.Canceled), failed("dial", &net.AddrError{Err: "invalid port"}),
			Permanent(io.EOF),
		},
	}
	neither := map[Cause][]error{Unknown: {
		errors.New("wrong password"), status(401), status(404), status(500),
		&os.PathError{Op: "open", Path: "ca.pem", Err: syscall.ENOENT}, &url.Error{Op: "parse", Err: url.EscapeError("%")},
	}}
	tables := map[[2]bool]map[Cause][]error{{true, false}: transient, {false, true}: permanent, {}: neither}
	for want, table := range tables {
		for cause, errs := range table {
			for _, err := range errs {
				err = fmt.Errorf("connecting: %w", err)
				if got := [2]bool{IsTransient(err), IsPermanent(err)}; Of(err) != cause || got != want {
					t.Errorf("%v: cause %d, transient and permanent %v; want %d, %v", err, Of(err), got, cause, want)
				}
			}
		}
	}
	if Of(nil) != Unknown {
		t.Error("nil has a cause")
	}
}

func TestOneStartingNodeIsWorthTheWait(t *testing.T) {
	t.Parallel()
	untrusted := x509.UnknownAuthorityError{}
	err := OfCluster(untrusted, []error{untrusted, io.EOF})
	if !IsTransient(err) || IsPermanent(err) || Of(err) != UnknownCA {
		t.Errorf("beside a node that starts, the cause is %d and transient is %t", Of(err), IsTransient(err))
	}
	if err := OfCluster(untrusted, []error{untrusted, untrusted}); IsTransient(err) || !IsPermanent(err) {
		t.Error("a cluster whose nodes are all untrusted is not a permanent failure")
	}
}

func TestOnlyAFailedDialSentNothing(t *testing.T) {
	t.Parallel()
	for op, want := range map[string]bool{"dial": true, "proxyconnect": true, "read": false, "write": false} {
		if got := IsDial(failed(op, syscall.ECONNRESET)); got != want {
			t.Errorf("%s: %t", op, got)
		}
	}
}

func TestAMarkKeepsTheError(t *testing.T) {
	t.Parallel()
	for _, err := range []error{Transient(io.EOF), Permanent(io.EOF)} {
		if !errors.Is(err, io.EOF) || err.Error() != io.EOF.Error() {
			t.Error(err)
		}
	}
}

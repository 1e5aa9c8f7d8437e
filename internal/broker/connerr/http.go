package connerr

import (
	"errors"
	"net"
	"net/http"
	"net/http/httptrace"
)

// Do sends a request with do, and makes sure that an error names the server's TLS alert.
//
// In TLS 1.3 a server refuses a client's certificate after the client's handshake. If that alert arrives before the
// request is written, net/http closes the connection, and may report only the failed write, which looks transient.
func Do(do func(*http.Request) (*http.Response, error), request *http.Request) (*http.Response, error) {
	var conn net.Conn
	trace := &httptrace.ClientTrace{GotConn: func(info httptrace.GotConnInfo) { conn = info.Conn }}
	response, err := do(request.WithContext(httptrace.WithClientTrace(request.Context(), trace)))
	if conn != nil && errors.Is(err, net.ErrClosed) {
		// A closed TLS connection repeats the error of its last read.
		if _, alert := conn.Read(make([]byte, 1)); Of(alert) == TLSAlert {
			return nil, alert
		}
	}
	return response, err
}

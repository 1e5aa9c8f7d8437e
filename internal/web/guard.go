package web

import (
	"crypto/subtle"
	"net"
	"net/http"
	"net/url"
	"strings"
)

// maxRequest is the size limit of a request body in bytes.
const maxRequest = 1 << 20

var securityHeaders = map[string]string{
	"Content-Security-Policy": "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
		"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'",
	"Cache-Control":                "no-store",
	"Cross-Origin-Opener-Policy":   "same-origin",
	"Cross-Origin-Resource-Policy": "same-origin",
	"Referrer-Policy":              "no-referrer",
	"X-Content-Type-Options":       "nosniff",
}

// guard applies to every request. The Host check defeats DNS rebinding. It accepts any port, so that an SSH tunnel works.
func (s *Server) guard(next http.Handler) http.Handler {
	return http.MaxBytesHandler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for name, value := range securityHeaders {
			w.Header().Set(name, value)
		}
		if !s.answersTo((&url.URL{Host: r.Host}).Hostname()) {
			(&refusal{http.StatusForbidden, "this server does not answer to that host name: open the link that redeliver ui printed"}).write(w)
			return
		}
		next.ServeHTTP(w, r)
	}), maxRequest)
}

func (s *Server) answersTo(host string) bool {
	if ip := net.ParseIP(host); ip != nil {
		return ip.IsLoopback() || s.cfg.Remote
	}
	return strings.EqualFold(host, "localhost") || host != "" && strings.EqualFold(host, s.cfg.Hostname)
}

// authorize applies to the API. The token comes in a header, because a browser sends a cookie to every port of a host.
func (s *Server) authorize(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		origin, site := r.Header.Get("Origin"), r.Header.Get("Sec-Fetch-Site")
		switch {
		case origin != "" && origin != "http://"+r.Host, site != "" && site != "same-origin":
			(&refusal{http.StatusForbidden, "the request comes from another origin: open the link that redeliver ui printed"}).write(w)
		case subtle.ConstantTimeCompare([]byte(r.Header.Get("Authorization")), []byte("Bearer "+s.token)) != 1:
			(&refusal{http.StatusUnauthorized, "the token is missing or from an earlier run: open the link that redeliver ui printed"}).write(w)
		default:
			next.ServeHTTP(w, r)
		}
	})
}

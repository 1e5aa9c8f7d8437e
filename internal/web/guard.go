package web

import (
	"crypto/subtle"
	"net"
	"net/http"
	"net/url"
	"strings"
)

// maxRequestBytes is the size limit of a request body in bytes.
const maxRequestBytes = 1 << 20

var securityHeaders = map[string]string{
	"Content-Security-Policy": "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
		"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'",
	"Cache-Control":                "no-store",
	"Cross-Origin-Opener-Policy":   "same-origin",
	"Cross-Origin-Resource-Policy": "same-origin",
	"Referrer-Policy":              "no-referrer",
	"X-Content-Type-Options":       "nosniff",
}

// guard sets the security headers, limits the body size and checks the Host of every request. The Host check defeats
// DNS rebinding. It accepts any port, so that an SSH tunnel works.
func (s *Server) guard(next http.Handler) http.Handler {
	return http.MaxBytesHandler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for name, value := range securityHeaders {
			w.Header().Set(name, value)
		}
		host, publicURL := hostname(r), s.cfg.PublicURL
		if !s.isAllowedHost(host) && (publicURL == nil || !strings.EqualFold(host, publicURL.Hostname())) {
			(&apiError{http.StatusForbidden, "this server does not answer to that host name: " + linkAdvice}).write(w)
			return
		}
		next.ServeHTTP(w, r)
	}), maxRequestBytes)
}

func (s *Server) isAllowedHost(host string) bool {
	if ip := net.ParseIP(host); ip != nil {
		return ip.IsLoopback() || s.cfg.Remote
	}
	return strings.EqualFold(host, "localhost") || host != "" && strings.EqualFold(host, s.cfg.Hostname)
}

func hostname(r *http.Request) string { return (&url.URL{Host: r.Host}).Hostname() }

// isOwnOrigin reports whether an Origin header names this page. It accepts the public URL's origin whatever the
// request's Host is, because a proxy may replace the Host header.
func (s *Server) isOwnOrigin(origin string, r *http.Request) bool {
	publicURL := s.cfg.PublicURL
	return origin == "http://"+r.Host && s.isAllowedHost(hostname(r)) ||
		publicURL != nil && origin == publicURL.Scheme+"://"+publicURL.Host
}

// tokenHeader carries the access token from the link that "redeliver ui" prints. It is not Authorization, which a proxy
// may need for its login, and not a cookie, which a browser would send to every port of the host. The page sends this
// header even without a token, as a defence against CSRF: a cross-site form cannot set it.
const tokenHeader = "X-Redeliver-Token" //nolint:gosec // a header's name

func sameSecret(a, b string) bool { return subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1 }

// authorize wraps the API's handler, and rejects the requests that [Server.admit] refuses.
func (s *Server) authorize(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if apiErr := s.admit(r); apiErr != nil {
			apiErr.write(w)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// noTokenMessage is the error for a missing or outdated token. api.js recognises it by its first words, so change both
// together.
const noTokenMessage = "the token is missing or from an earlier run: open the link that redeliver ui printed"

const linkAdvice = "open the link that redeliver ui printed, or pass a proxy's address as --public-url"

func (s *Server) admit(r *http.Request) *apiError {
	origin, site, token := r.Header.Get("Origin"), r.Header.Get("Sec-Fetch-Site"), r.Header.Get(tokenHeader)
	switch {
	case origin != "" && !s.isOwnOrigin(origin, r), site != "" && site != "same-origin":
		return &apiError{http.StatusForbidden, "the request comes from another origin: " + linkAdvice}
	case s.isFromProxy(r) && s.user(r) == "":
		return &apiError{http.StatusForbidden, "the proxy did not name one user: make it set " + s.cfg.UserHeader}
	case s.isFromProxy(r) && token != "", sameSecret(token, s.token()),
		sameSecret(r.Header.Get("Authorization"), "Bearer "+s.token()):
		return nil
	case s.cfg.ProxySecret != nil && !s.isFromProxy(r):
		return &apiError{http.StatusForbidden, "the proxy's secret is missing or wrong: open " + s.URL("") +
			", and make the proxy set " + SecretHeader}
	// Answer the page with 403 and not 401, because a 401 makes the browser forget its login at the proxy.
	case token != "":
		return &apiError{http.StatusForbidden, noTokenMessage}
	default:
		return &apiError{http.StatusUnauthorized, noTokenMessage}
	}
}

package web

import (
	"errors"
	"net/http"
	"net/url"
	"regexp"
	"strings"
)

// SecretHeader carries the secret by which a reverse proxy vouches for a user's name.
const SecretHeader = "X-Redeliver-Proxy-Secret" //nolint:gosec // a header's name

var publicURLPattern = regexp.MustCompile(`^(?i:https?)://([\w.-]+|\[[\da-fA-F:]+\])(:\d+)?(/[\w~-][\w.~-]*)*/?$`)

// ParsePublicURL reads the page's address at a proxy. The result has the host as a browser sends it in Origin, and no
// final slash.
func ParsePublicURL(text string) (*url.URL, error) {
	u, err := url.Parse(strings.TrimSuffix(text, "/"))
	// Do not quote the text in the error, because it may contain a password.
	if err != nil || !publicURLPattern.MatchString(text) {
		return nil, errors.New("the URL must have only a scheme, a host and a plain ASCII path: " +
			"write it like https://ops.example.com/redeliver/")
	}
	u.Host = strings.TrimSuffix(strings.ToLower(u.Host), map[string]string{"http": ":80", "https": ":443"}[u.Scheme])
	return u, nil
}

// underPrefix also serves the page below the public path, because some proxies remove that path and others keep it.
func (s *Server) underPrefix(page http.Handler) http.Handler {
	publicURL := s.cfg.PublicURL
	if publicURL == nil || publicURL.Path == "" {
		return page
	}
	mux := http.NewServeMux()
	mux.Handle("/", page)
	mux.Handle(publicURL.Path+"/", http.StripPrefix(publicURL.Path, page))
	return mux
}

func (s *Server) isFromProxy(r *http.Request) bool {
	return s.cfg.ProxySecret != nil && sameSecret(r.Header.Get(SecretHeader), s.cfg.ProxySecret())
}

// user returns the name that the proxy vouches for, or "". It ignores a repeated header, because one of the values came
// from the client.
func (s *Server) user(r *http.Request) string {
	if names := r.Header.Values(s.cfg.UserHeader); len(names) == 1 && s.isFromProxy(r) {
		return names[0]
	}
	return ""
}

package rmqadmin

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
)

const (
	// DefaultRequestTimeout bounds one try of one request.
	DefaultRequestTimeout = 30 * time.Second
	// DefaultMaxRetries is how often a request is tried again.
	DefaultMaxRetries = 4

	defaultUserAgent = "terraform-provider-redeliver"
)

// Config says which broker a [Client] talks to, and how.
type Config struct {
	// Endpoints are the addresses of the management API, "http://host:15672" or "https://...", with or without a path
	// prefix (the part before "/api") and a trailing slash. All must belong to one cluster: the first that answers is
	// used, the others when it fails. Credentials in them are refused.
	Endpoints []string
	// AMQPEndpoints are "amqp://host:5672" or "amqps://host:5671", of the same cluster and for the same user. With them
	// [Client.SafeDelete] asks for exact depths. Without them it looks for AMQP on the management API's host. Optional.
	AMQPEndpoints []string
	// Username and Password authenticate every request and connection. An empty Username sends no basic authentication:
	// Headers may carry other credentials, or a proxy may add them.
	Username, Password string
	// PasswordFile, if set, replaces Password. It is called before every request and connection.
	PasswordFile func() (string, error)
	// Token returns an OAuth 2 access token, which authenticates instead of a user and a password. It is called before
	// every request and connection, so that a renewed token is used at once. Its error is shown, and ends the call.
	Token func() (string, error)
	// IsTokenFixed says that Token never changes, so that a refused request is not tried again.
	IsTokenFixed bool
	// External authenticates AMQP connections with the TLS client certificate (the SASL mechanism EXTERNAL) instead of
	// the management API's credentials. The management API has no certificate login.
	External bool
	// Proxy is the HTTP proxy for the management API. If it is nil, HTTP_PROXY, HTTPS_PROXY and NO_PROXY apply. AMQP
	// uses no proxy.
	Proxy *url.URL
	// TLS is used for https and amqps; nil verifies against the system's roots. It is copied.
	TLS *tls.Config
	// Headers are sent with every request to the management API. They replace the client's own headers of the same
	// name. Their values count as secrets.
	Headers http.Header
	// HeadersFile, if set, returns the current Headers.
	HeadersFile func() http.Header
	// RequestTimeout bounds every try of every request, its body included; 0 is [DefaultRequestTimeout].
	RequestTimeout time.Duration
	// MaxRetries is how often a request that failed on every endpoint is tried again: after a broken or refused
	// connection, a timeout, a 429 and a 5xx. 0 means [DefaultMaxRetries], and a negative value disables retries (other
	// endpoints are still tried).
	MaxRetries int
	// UserAgent is sent with every request. It defaults to the provider's name.
	UserAgent string
	// Logf logs requests, retries and waits. It never gets credentials, header values or bodies. Optional. It is called
	// from several goroutines.
	Logf func(ctx context.Context, msg string, fields map[string]any)
}

// withDefaults sets the defaults of unset fields.
func (cfg Config) withDefaults() Config {
	cfg.RequestTimeout = cmp.Or(cfg.RequestTimeout, DefaultRequestTimeout)
	cfg.MaxRetries = max(0, cmp.Or(cfg.MaxRetries, DefaultMaxRetries))
	cfg.UserAgent = cmp.Or(cfg.UserAgent, defaultUserAgent)
	if cfg.Logf == nil {
		cfg.Logf = func(context.Context, string, map[string]any) {}
	}
	cfg.Headers = cfg.Headers.Clone()
	return cfg
}

// SettingError says which setting cannot be used, by the name that the provider's attribute has. It quotes no secret.
type SettingError struct {
	Setting string
	Err     error
}

func (e *SettingError) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *SettingError) Unwrap() error { return e.Err }

func invalidSetting(setting, format string, args ...any) error {
	return &SettingError{Setting: setting, Err: fmt.Errorf(format, args...)}
}

// Anonymous reports whether the configuration has no credentials for the management API. A proxy may still add some.
func (cfg Config) Anonymous() bool {
	return cfg.Username == "" && cfg.Token == nil && cfg.Headers == nil && !cfg.External
}

// validate rejects an unusable configuration. Its errors quote no value that may be secret.
func (cfg Config) validate() error {
	switch {
	case len(cfg.Endpoints) == 0:
		return invalidSetting("endpoints",
			"no management API endpoint is set: set at least one, such as \"http://localhost:15672\"")
	case cfg.RequestTimeout < 0:
		return invalidSetting("request_timeout", "the request timeout is %s: it has to be positive, or 0 for %s",
			cfg.RequestTimeout, DefaultRequestTimeout)
	case strings.Contains(cfg.Username, ":"):
		return invalidSetting("username",
			"the user name contains a colon, which basic authentication does not allow: use another user")
	case cfg.Username == "" && (cfg.Password != "" || cfg.PasswordFile != nil):
		return invalidSetting("username", "a password is given without a user name: set both, or neither")
	case cfg.Token != nil && cfg.Username != "":
		return invalidSetting("token", "both a token and a user name are set: set only one of them")
	case cfg.External && len(cfg.AMQPEndpoints) > 0 && (cfg.TLS == nil || len(cfg.TLS.Certificates) == 0):
		return invalidSetting("auth_mechanism", "EXTERNAL needs a client certificate: set one, with its key")
	case cfg.External && slices.ContainsFunc(cfg.AMQPEndpoints, func(a string) bool { return !strings.HasPrefix(a, "amqps://") }):
		return invalidSetting("auth_mechanism", "EXTERNAL needs TLS: every AMQP endpoint must begin with amqps://")
	case cfg.Proxy != nil && (cfg.Proxy.Host == "" || cfg.Proxy.Scheme != "http" && cfg.Proxy.Scheme != "https"):
		return invalidSetting("http_proxy", "the HTTP proxy has to be an address like http://HOST:PORT or https://HOST:PORT")
	case !validHeaderValue(cfg.UserAgent):
		return errors.New("the user agent has a line break or another control character in it: remove it")
	}
	return CheckHeaders(cfg.Headers)
}

// CheckHeaders rejects headers that a request cannot carry. Its errors quote no value.
func CheckHeaders(headers http.Header) error {
	for name, values := range headers {
		if !validHeaderName(name) {
			return invalidSetting("headers",
				"header %q: this is not a valid HTTP header name; use letters, digits and hyphens", name)
		}
		for _, value := range values {
			if !validHeaderValue(value) {
				return invalidSetting("headers", "header %q: its value contains a line break or another control character; "+
					"remove it (if it comes from a file, check for a trailing newline)", name)
			}
		}
	}
	return nil
}

// validHeaderName reports whether name is a token as defined in RFC 9110.
func validHeaderName(name string) bool {
	const tokenChars = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789!#$%&'*+-.^_`|~"
	return name != "" && strings.Trim(name, tokenChars) == ""
}

// validHeaderValue reports whether value is free of control characters other than tab. They could inject a header.
func validHeaderValue(value string) bool {
	return !strings.ContainsFunc(value, func(r rune) bool { return r < ' ' && r != '\t' || r == 0x7f })
}

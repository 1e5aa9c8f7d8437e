package rmqadmin

import (
	"fmt"
	"net"
	"net/url"
	"strings"
)

// endpoint is one address of the management API: scheme, host and path prefix, without credentials and without a
// trailing slash, so that "/api/..." can be appended as it is.
type endpoint string

func parseEndpoints(raw []string) ([]endpoint, error) {
	out := make([]endpoint, 0, len(raw))
	for _, text := range raw {
		u, err := parseAddress(text, "http", "https")
		if err != nil {
			return nil, invalidSetting("endpoints", "endpoint %w", err)
		}
		out = append(out, endpoint(strings.TrimRight(u.Scheme+"://"+u.Host+u.EscapedPath(), "/")))
	}
	return out, nil
}

func parseAMQPEndpoints(raw []string) ([]*url.URL, error) {
	out := make([]*url.URL, 0, len(raw))
	for _, text := range raw {
		u, err := parseAddress(text, "amqp", "amqps")
		if err != nil {
			return nil, invalidSetting("amqp_endpoints", "AMQP endpoint %w", err)
		}
		if strings.Trim(u.Path, "/") != "" {
			return nil, invalidSetting("amqp_endpoints",
				"AMQP endpoint %q: it must not include a vhost, because each resource sets its own; write %s://%s",
				text, u.Scheme, u.Host)
		}
		if u.Port() == "" {
			port := "5672"
			if u.Scheme == "amqps" {
				port = "5671"
			}
			u.Host = net.JoinHostPort(u.Hostname(), port)
		}
		out = append(out, &url.URL{Scheme: u.Scheme, Host: u.Host})
	}
	return out, nil
}

// parseAddress reads scheme://host[:port][/path]. Its errors never quote credentials.
func parseAddress(text, plainScheme, tlsScheme string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil {
		// The parser's own error quotes the text, and a password that breaks parsing would be in it.
		return nil, fmt.Errorf("is not a URL: write %s://HOST:PORT, with the user and the password in their own settings",
			plainScheme)
	}
	if u.User != nil {
		return nil, fmt.Errorf("%q contains credentials: move them to username and password, which are kept out of state and logs", u.Scheme+"://"+u.Host)
	}
	displayText := fmt.Sprintf("%q", text)
	if strings.ContainsAny(text, "@?") {
		displayText = "(not shown, because it may contain credentials)"
	}
	switch {
	case u.Scheme != plainScheme && u.Scheme != tlsScheme:
		return nil, fmt.Errorf("%s: it has to begin with %s:// or %s://", displayText, plainScheme, tlsScheme)
	case u.Hostname() == "":
		return nil, fmt.Errorf("%s: the host is missing; write %s://HOST:PORT", displayText, plainScheme)
	case u.RawQuery != "" || u.Fragment != "" || u.ForceQuery:
		return nil, fmt.Errorf("%s: it must not have a query or a fragment; remove that part", displayText)
	}
	return u, nil
}

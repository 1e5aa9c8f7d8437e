package sidecar

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"
)

// Header is a header of every request.
type Header struct {
	Name, Value string
	// Secret keeps the value out of logs and dead letters.
	Secret bool
}

var reservedHeader = regexp.MustCompile(
	`^(Redeliver-.*|Webhook-.*|Content-(Type|Length)|Transfer-Encoding|Connection|Trace(parent|state))$`)

// staticHeader checks the headers of every request. Its errors quote no value, and no name that may be a misplaced
// value.
func staticHeader(headers []Header) (http.Header, error) {
	header := http.Header{"User-Agent": {userAgent}}
	for _, h := range headers {
		switch name, value := http.CanonicalHeaderKey(h.Name), strings.TrimSpace(h.Value); {
		case !headerName.MatchString(name):
			return nil, errors.New("a header has an invalid name: use letters, digits and hyphens")
		case reservedHeader.MatchString(name):
			return nil, fmt.Errorf("header %s is set for each message: use another name", name)
		case value == "" || !isPrintable(value):
			return nil, fmt.Errorf("the value of header %s is empty or not one line of ASCII: check its source", name)
		default:
			header[name] = []string{value}
		}
	}
	return header, nil
}

// secretsOf returns the parts of a request that no error may quote.
func secretsOf(appURL *url.URL, headers []Header) []string {
	secrets := strings.FieldsFunc(appURL.RawQuery, func(r rune) bool { return r == '&' })
	for _, h := range headers {
		if h.Secret {
			// Redact each word separately, because an error page may quote a token without its scheme, such as
			// "Bearer".
			secrets = append(secrets, strings.Fields(h.Value)...)
		}
	}
	return secrets
}

package web

import "regexp"

// credentials matches the user information of a URL, and the authorization that a proxy or AWS may quote in an error.
var credentials = regexp.MustCompile(`(://)[^/\s]*(@)|\b((?:Basic|Bearer) )[\w.~+/=-]{8,}|` +
	`(?i:((?:x-amz-security-token|credential|signature|password|token)=|x-amz-security-token: ?)[^\s&,"']+)`)

func redact(text string) string { return credentials.ReplaceAllString(text, "$1$3$4[redacted]$2") }

func redactAll(texts []string) []string {
	out := make([]string, len(texts))
	for i, text := range texts {
		out[i] = redact(text)
	}
	return out
}

// errorText is an error as the browser may see it, or "" for nil.
func errorText(err error) string {
	if err == nil {
		return ""
	}
	return redact(err.Error())
}

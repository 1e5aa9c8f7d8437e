package ops

import "regexp"

// credentials matches the user information of a URL, and the authorization that a proxy or AWS may quote in an error.
var credentials = regexp.MustCompile(`(://)[^/\s]*(@)|\b((?:Basic|Bearer) )[\w.~+/=-]{8,}|` +
	`(?i:((?:x-amz-security-token|credential|signature|password|token)=|x-amz-security-token: ?)[^\s&,"']+)`)

// Redact removes credentials from the text of an error.
func Redact(text string) string { return credentials.ReplaceAllString(text, "$1$3$4[redacted]$2") }

package connerr

import (
	"regexp"
	"slices"
	"strings"
)

// secretPattern matches the user information of a URL or of a MySQL address, an authorization, and the value of a
// setting such as password. The groups hold the text around the secret.
var secretPattern = regexp.MustCompile(strings.Join([]string{
	`(:\\?/\\?/)(?:[^/\s]*|` + userWithSlash + `)(@)`,
	`(\b\w+:)[^/\s]+(@(?:tcp|unix)\()`,
	`\b((?:Basic|Bearer) )[\w.~+/=-]{8,}`,
	`(?i:((?:credential|signature|\bsig|[?&]key|` + secretNames + `)=["']?|` +
		`x-(?:amz-security-token|api-key): ?)[^\s&,"']+)`,
	`(?i:((?:(?:` + secretNames + `)\\?["']|[{,]\s*\w*(?:` + secretNames + `)): ?\\?["'])[^"']*[^"'\\])`,
}, "|"))

// userWithSlash matches a user and a password that has a slash. It does not match a host and a port before a path.
const userWithSlash = `[^/\s:@\[]+:\d*[^\d\s/\\@"',][^\s@"',]*`

const secretNames = `password|passwd|pwd|token|secret|(?:api|access|account|secret)[-_]?key`

// ordinaryWords matches text such as "Basic authentication", which looks like an authorization.
var ordinaryWords = regexp.MustCompile(`^\w+ [A-Z]?[a-z]+(tion|ials)\.?$`)

// Each form of secretPattern has one of secretHints, or one of nameHints and one of valueHints, in lower case. They
// spare most errors the slow search.
var (
	secretHints = []string{"@", "basic ", "bearer "}
	nameHints   = []string{"credential", "sig", "key", "passw", "pwd", "token", "secret"}
	valueHints  = []string{"=", `":`, "':", "{", "-token:", "-key:"}
)

// Redact removes credentials from the text of an error.
func Redact(text string) string {
	lower := strings.ToLower(text)
	has := func(hint string) bool { return strings.Contains(lower, hint) }
	maySetSecret := slices.ContainsFunc(valueHints, has) && slices.ContainsFunc(nameHints, has)
	if !maySetSecret && !slices.ContainsFunc(secretHints, has) {
		return text
	}

	return secretPattern.ReplaceAllStringFunc(text, func(match string) string {
		if ordinaryWords.MatchString(match) {
			return match
		}
		return secretPattern.ReplaceAllString(match, "$1$3$5$6$7[redacted]$2$4")
	})
}

// RedactError returns an error whose text has no credentials, and that wraps err. It returns err itself if its text has
// none, or if it is nil.
func RedactError(err error) error {
	if err == nil {
		return nil
	}

	text := err.Error()
	if redacted := Redact(text); redacted != text {
		return &redactedError{text: redacted, err: err}
	}
	return err
}

type redactedError struct {
	text string
	err  error
}

func (e *redactedError) Error() string { return e.text }
func (e *redactedError) Unwrap() error { return e.err }

package connerr

import (
	"regexp"
	"strings"
)

// secretPattern matches the user information of a URL or of a MySQL address, an authorization, and the value of a
// setting such as password. The groups hold the text around the secret.
var secretPattern = regexp.MustCompile(strings.Join([]string{
	`(://)[^/\s]*(@)`,
	`(\b\w+:)[^/\s]+(@(?:tcp|unix)\()`,
	`\b((?:Basic|Bearer) )[\w.~+/=-]{8,}`,
	`(?i:((?:credential|signature|\bsig|[?&]key|` + secretNames + `)=["']?|` +
		`x-(?:amz-security-token|api-key): ?)[^\s&,"']+)`,
	`(?i:((?:` + secretNames + `)["']: ?["'])[^"']+)`,
}, "|"))

const secretNames = `password|passwd|pwd|token|secret|(?:api|access|account|secret)[-_]?key`

// ordinaryWords matches text such as "Basic authentication", which looks like an authorization.
var ordinaryWords = regexp.MustCompile(`^\w+ [A-Z]?[a-z]+(tion|ials)\.?$`)

// Redact removes credentials from the text of an error.
func Redact(text string) string {
	return secretPattern.ReplaceAllStringFunc(text, func(match string) string {
		if ordinaryWords.MatchString(match) {
			return match
		}
		return secretPattern.ReplaceAllString(match, "$1$3$5$6$7[redacted]$2$4")
	})
}

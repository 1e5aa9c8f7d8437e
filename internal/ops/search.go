package ops

import (
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// stringOrExponentToken matches the JSON tokens that encoders write differently: strings, and numbers with an exponent.
var stringOrExponentToken = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|\d+(?:\.\d+)?[eE][-+]?\d+`)

// hasEscapeOrExponent reports whether a text has a backslash, or a number such as 1e-3. Other text needs no
// normalizing.
func hasEscapeOrExponent(text string) bool {
	isDigit := func(i int) bool { return 0 <= i && i < len(text) && '0' <= text[i] && text[i] <= '9' }
	isSign := func(i int) bool { return i < len(text) && (text[i] == '-' || text[i] == '+') }

	for i := range len(text) {
		switch text[i] {
		case '\\':
			return true
		case 'e', 'E':
			hasPower := isDigit(i+1) || isSign(i+1) && isDigit(i+2)
			if isDigit(i-1) && hasPower {
				return true
			}
		}
	}
	return false
}

// newSearchFilter returns a filter for the messages that have a text in their properties, headers or body.
func newSearchFilter(text string) Filter {
	query := foldText(text)
	mayBeRawJSON := hasEscapeOrExponent(query) // the user may have pasted raw JSON
	containsQuery := func(text string) bool {
		return strings.Contains(foldText(normalizeJSON(text)), query) ||
			mayBeRawJSON && strings.Contains(foldText(text), query)
	}
	return func(msg *Message) bool {
		body := msg.Body
		if d := msg.Decoded(); d != nil {
			body = d.Body
		}
		texts := []string{
			msg.ID, msg.LastError, msg.Reason, msg.Cause, msg.Type, msg.CorrelationID, msg.AppID, msg.Group,
			msg.OriginalQueue, msg.OriginalExchange, msg.OriginalRoutingKey, string(body),
		}
		for name, value := range msg.fields() {
			text := HeaderText(MapScalars(value, readableScalar))
			texts = append(texts, text, name+":"+normalizeJSON(text))
		}
		return slices.ContainsFunc(texts, containsQuery)
	}
}

// normalizeJSON removes the escapes and exponents of JSON, also of JSON inside its strings. Other text stays as it is.
func normalizeJSON(text string) string {
	if !hasEscapeOrExponent(text) || !strings.ContainsAny(text, `"[`) ||
		!json.Valid([]byte(strings.TrimPrefix(text, byteOrderMark))) {
		return text
	}
	return stringOrExponentToken.ReplaceAllStringFunc(text, func(token string) string {
		var content string
		if json.Unmarshal([]byte(token), &content) == nil {
			return `"` + normalizeJSON(content) + `"`
		}
		if f, err := strconv.ParseFloat(token, 64); err == nil {
			return strconv.FormatFloat(f, 'f', -1, 64)
		}
		return token
	})
}

// foldText returns the text in lower case, with spaces only between words. A search thus finds JSON however it is
// formatted.
func foldText(text string) string {
	var out strings.Builder
	out.Grow(len(text))
	var afterWord, afterSpace bool
	for _, r := range text {
		if unicode.IsSpace(r) {
			afterSpace = true
			continue
		}
		inWord := unicode.IsLetter(r) || unicode.IsDigit(r)
		if afterWord && afterSpace && inWord {
			out.WriteByte(' ')
		}
		out.WriteRune(unicode.ToLower(r))
		afterWord, afterSpace = inWord, false
	}
	return out.String()
}

// correlationHeader matches the headers that carry a correlation id. Only AMQP has a property for it.
var correlationHeader = regexp.MustCompile(`(?i)^(x-|kafka_|ce[-_]|jms|nservicebus\.|mt-)?correlation[-_]?id$`)

// correlationID returns the AMQP property, or else the value of the alphabetically first correlation header.
func (msg *Message) correlationID() string {
	firstName, fields := "", msg.fields()
	for name := range fields {
		if (firstName == "" || name < firstName) && correlationHeader.MatchString(name) {
			firstName = name
		}
	}
	if msg.CorrelationID != "" || firstName == "" {
		return msg.CorrelationID
	}
	return HeaderText(fields[firstName])
}

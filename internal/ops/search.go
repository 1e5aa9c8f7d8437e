package ops

import (
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

var (
	// jsonSpellings are the parts of JSON that languages write differently: strings, and numbers with an exponent.
	jsonSpellings = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|\d+(?:\.\d+)?[eE][-+]?\d+`)
	// escapeOrExponent matches a backslash or an exponent. Text without either needs no normalizing.
	escapeOrExponent = regexp.MustCompile(`\\|\d[eE][-+]?\d`)
)

// search selects the messages that have a text in their properties, headers or body.
func search(text string) (Filter, error) {
	wanted := folded(text)
	if wanted == "" {
		return nil, Invalidf("the search has only spaces, so it would select every message: enter some text")
	}
	mayBeCopied := escapeOrExponent.MatchString(wanted) // the user may have pasted raw JSON
	has := func(text string) bool {
		return strings.Contains(folded(respelled(text)), wanted) || mayBeCopied && strings.Contains(folded(text), wanted)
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
			text := HeaderText(legible(value))
			texts = append(texts, text, name+":"+respelled(text))
		}
		return slices.ContainsFunc(texts, has)
	}, nil
}

// respelled removes the escapes and exponents of JSON, also of JSON inside its strings. Other text stays as it is.
func respelled(text string) string {
	if !json.Valid([]byte(strings.TrimPrefix(text, byteOrderMark))) || !strings.ContainsAny(text, `"[`) ||
		!escapeOrExponent.MatchString(text) {
		return text
	}
	return jsonSpellings.ReplaceAllStringFunc(text, func(token string) string {
		var content string
		if json.Unmarshal([]byte(token), &content) == nil {
			return `"` + respelled(content) + `"`
		}
		if f, err := strconv.ParseFloat(token, 64); err == nil {
			return strconv.FormatFloat(f, 'f', -1, 64)
		}
		return token
	})
}

// folded is a text in lower case, with spaces only between words. A search thus finds JSON however it is formatted.
func folded(text string) string {
	var out strings.Builder
	var afterWord, spaced bool
	for _, r := range text {
		if unicode.IsSpace(r) {
			spaced = true
			continue
		}
		inWord := unicode.IsLetter(r) || unicode.IsDigit(r)
		if afterWord && spaced && inWord {
			out.WriteByte(' ')
		}
		out.WriteRune(unicode.ToLower(r))
		afterWord, spaced = inWord, false
	}
	return out.String()
}

// correlationHeader matches the headers that carry a correlation id. Only AMQP has a property for it.
var correlationHeader = regexp.MustCompile(`(?i)^(x-|kafka_|ce[-_]|jms|nservicebus\.|mt-)?correlation[-_]?id$`)

// correlationID returns the AMQP property, or else the value of the alphabetically first correlation header.
func (msg *Message) correlationID() string {
	first, fields := "", msg.fields()
	for name := range fields {
		if (first == "" || name < first) && correlationHeader.MatchString(name) {
			first = name
		}
	}
	if msg.CorrelationID != "" || first == "" {
		return msg.CorrelationID
	}
	return HeaderText(fields[first])
}

package topology

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

// symfonyEnvelope starts a body from Symfony's default serializer, which writes the stamps (message metadata) into
// the body as an escaped PHP object. The serializer encodes a body that is not UTF-8 in base64.
const symfonyEnvelope = `O:36:\"Symfony\\Component\\Messenger\\Envelope\"`

var (
	symfonyEnvelope64 = []byte(base64.StdEncoding.EncodeToString([]byte(symfonyEnvelope)))
	phpUnescape       = strings.NewReplacer(`\\`, `\`, `\0`, "\x00", `\"`, `"`, `\'`, `'`)
)

// WithBodyStamps reads the stamps that describe a failure from a body that is a Symfony envelope. It adds them to a
// copy of the headers, as Symfony's JSON serializer would write them. For any other body it returns the headers
// themselves.
func WithBodyStamps(headers map[string]any, body []byte) map[string]any {
	if bytes.HasPrefix(body, symfonyEnvelope64) {
		body, _ = base64.StdEncoding.AppendDecode(nil, body) // it returns the valid part
	}
	if !bytes.HasPrefix(body, []byte(symfonyEnvelope)) {
		return headers
	}
	envelope, merged := phpUnescape.Replace(string(body)), map[string]any{}
	maps.Copy(merged, headers)
	addStamp := func(name string, properties map[string]any) {
		text, _ := json.Marshal([]map[string]any{properties}) // text always encodes
		merged[symfonyStamp+name] = string(text)
	}
	addStamp("ErrorDetailsStamp", map[string]any{
		"exceptionClass":   phpString(lastProperty(envelope, "ErrorDetailsStamp", "exceptionClass")),
		"exceptionMessage": phpString(lastProperty(envelope, "ErrorDetailsStamp", "exceptionMessage")),
		"flattenException": phpException(lastProperty(envelope, "ErrorDetailsStamp", "flattenException")),
	})
	if at, ok := phpTime(lastProperty(envelope, "RedeliveryStamp", "redeliveredAt")); ok {
		addStamp("RedeliveryStamp", map[string]any{"redeliveredAt": at.Format(time.RFC3339Nano)})
	}
	if lastProperty(envelope, "SentToFailureTransportStamp", "originalReceiverName") != "" {
		addStamp("SentToFailureTransportStamp", nil)
	}
	return merged
}

// ErrSymfonyStamp refuses the replay of a message for which [HasSymfonyStamp] is true.
var ErrSymfonyStamp = errors.New("the message has a SentToFailureTransportStamp that a replay cannot remove, so " +
	"Symfony would discard it if it failed again: use messenger:failed:retry, or accept that loss (--accept-loss)")

// HasSymfonyStamp reports whether a body or a header's value marks its message as coming from Symfony's failure
// transport.
func HasSymfonyStamp(text []byte) bool {
	if bytes.HasPrefix(text, symfonyEnvelope64) {
		text, _ = base64.StdEncoding.AppendDecode(nil, text) // it returns the valid part
	}
	return bytes.Contains(text, []byte(`\SentToFailureTransportStamp`))
}

// lastProperty returns the rest of the envelope, starting at the last value of a stamp's private property, or "".
func lastProperty(envelope, stamp, property string) string {
	key := `\` + stamp + "\x00" + property + `";`
	_, value, _ := strings.CutLast(envelope, key)
	return value
}

// phpString reads the string that a text starts with, as in s:2:"ab".
func phpString(text string) string {
	text, isString := strings.CutPrefix(text, "s:")
	digits, rest, _ := strings.Cut(text, `:"`)
	n, err := strconv.Atoi(digits)
	if !isString || err != nil || n < 0 || n > len(rest) {
		return ""
	}
	return rest[:n]
}

// phpException reads the messages of the FlattenException that a text starts with, and of its causes.
func phpException(text string) (outermost *flatException) {
	const maxCauses = 100
	parts := strings.SplitN(text, "\\FlattenException\x00message\";", maxCauses)
	for _, part := range slices.Backward(parts[1:]) {
		outermost = &flatException{Message: phpString(part), Previous: outermost}
	}
	return outermost
}

// phpTime reads the DateTime object that a text starts with. Its zone is a name or an offset.
func phpTime(text string) (time.Time, bool) {
	const layout = "2006-01-02 15:04:05"
	_, text, _ = strings.Cut(text, `"date";`)
	date := phpString(text)
	_, text, _ = strings.Cut(text, `"timezone";`)
	zone := phpString(text)
	if at, err := time.Parse(layout+"Z07:00", date+zone); err == nil {
		return at, true
	}
	location, err := time.LoadLocation(zone)
	if err != nil {
		return time.Time{}, false
	}
	at, err := time.ParseInLocation(layout, date, location)
	return at, err == nil
}

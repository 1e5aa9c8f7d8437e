package sidecar

import (
	"bytes"
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"io"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// DefaultContentType is the content type of a message that declares no type and is not JSON.
const DefaultContentType = "application/octet-stream"

const (
	userAgent = "redeliver"
	// accept makes frameworks report an exception as text. Without the wildcard, some would refuse a route that answers
	// with another type.
	accept = "text/plain, application/json, */*;q=0.1"
	// Headers whose values come from a message's publisher get at most this many bytes and lines. Common servers refuse
	// more than 8 KiB or 100 lines.
	maxHeaderBytes = 6 << 10
	maxHeaderLines = 64
	timeFormat     = "2006-01-02T15:04:05.000Z07:00"
	minSecretSize  = 24
)

var (
	headerName  = regexp.MustCompile("^[0-9A-Za-z!#$%&'*+.^_`|~-]+$")
	traceParent = regexp.MustCompile(`^[0-9a-f]{2}-[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2}$`)
)

// request returns the request for one attempt.
func (s *Sidecar) request(ctx context.Context, m *redeliver.Message, c *credentials, deadline time.Time) *http.Request {
	r := http.Request{Method: http.MethodPost, URL: s.url, Host: c.header.Get("Host"), Header: s.header(m, c, deadline)}
	r.ContentLength = int64(len(m.Body))
	if r.ContentLength > 0 {
		r.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(m.Body)), nil }
		r.Body, _ = r.GetBody()
	}
	return r.WithContext(ctx)
}

func (s *Sidecar) header(m *redeliver.Message, c *credentials, deadline time.Time) http.Header {
	const usualCount = 15
	h := headerBuilder{bytesLeft: maxHeaderBytes, linesLeft: maxHeaderLines, header: make(http.Header, usualCount)}
	h.values = make([]string, 0, usualCount)
	maps.Copy(h.header, c.header)
	h.set(requestIDHeader, rand.Text())
	if m.Tombstone {
		h.set("Redeliver-Tombstone", "true")
	}
	h.set("Redeliver-Topic", percentEncode(m.Topic))
	if s.group != "" {
		h.set("Redeliver-Consumer-Group", percentEncode(s.group))
	}
	h.set("Redeliver-Attempt", strconv.Itoa(m.Attempt()))
	h.set("Redeliver-Max-Attempts", strconv.Itoa(s.policy.Load().MaxRetries+1))
	h.set("Redeliver-Last-Attempt", strconv.FormatBool(m.LastAttempt))
	h.set("Redeliver-Deadline", deadline.UTC().Format(timeFormat))
	if !m.FirstSeen.IsZero() {
		h.set("Redeliver-First-Seen", m.FirstSeen.UTC().Format(timeFormat))
	}
	id := h.addEncoded("Redeliver-Message-Id", m.ID)
	if !h.addVerbatim("Content-Type", m.ContentType) {
		h.set("Content-Type", cmp.Or(s.cfg.ContentType, detectType(m.Body)))
	}
	h.addEncoded("Redeliver-Content-Encoding", m.ContentEncoding)
	if s.orderingKey != nil {
		h.addEncoded("Redeliver-Ordering-Key", s.orderingKey(m))
	}
	h.addEncoded("Redeliver-Routing-Key", m.OriginalRoutingKey)
	h.addEncoded("Redeliver-Type", m.Type)
	h.addEncoded("Redeliver-Correlation-Id", m.CorrelationID)
	h.addEncoded("Redeliver-Reply-To", m.ReplyTo)
	if parent := topology.HeaderText(m.Headers["traceparent"]); traceParent.MatchString(parent) {
		h.addVerbatim("Traceparent", parent)
		h.addVerbatim("Tracestate", topology.HeaderText(m.Headers["tracestate"]))
	}
	var underscoreNames []string
	for _, name := range slices.Sorted(maps.Keys(m.Headers)) {
		if name == topology.HeaderFields { // its fields have their own headers
			continue
		}
		values, ok := headerValues(m.Headers[name])
		if !ok || !headerName.MatchString(name) {
			h.omittedCount++
			continue
		}
		name = http.CanonicalHeaderKey("Redeliver-Header-" + name)
		if h.add(name, values...) && strings.Contains(name, "_") {
			underscoreNames = append(underscoreNames, name)
		}
	}
	// Also send each header whose name has underscores under a name with dashes, because gunicorn and nginx drop the
	// former.
	for _, name := range underscoreNames {
		dashName := http.CanonicalHeaderKey(strings.ReplaceAll(name, "_", "-"))
		if h.header[dashName] == nil && !s.cfg.KeepUnderscores {
			h.add(dashName, h.header[name]...)
		}
	}
	h.addRareFields(m)
	if h.omittedCount > 0 {
		h.set("Redeliver-Headers-Omitted", strconv.Itoa(h.omittedCount))
	}
	if c.signingKey != nil {
		// Escape the dots in the id, because dots separate the parts of the signed text.
		h.sign(c.signingKey, cmp.Or(strings.ReplaceAll(id, ".", "%2E"), rand.Text()), time.Now(), m.Body)
	}
	return h.header
}

// headerBuilder builds the headers of a request. bytesLeft and linesLeft are the remaining budget for values that come
// from the message's publisher.
type headerBuilder struct {
	header                             http.Header
	bytesLeft, linesLeft, omittedCount int
	// values is the backing array for the values that set stores, to save allocations.
	values []string
}

// addRareFields adds the fields that few applications read. They come last, so they never displace a message's headers.
func (h *headerBuilder) addRareFields(m *redeliver.Message) {
	h.addEncoded("Redeliver-Exchange", m.OriginalExchange)
	h.addEncoded("Redeliver-Message-Group", m.MessageGroup)
	h.addEncoded("Redeliver-App-Id", m.AppID)
	h.addEncoded("Redeliver-User-Id", m.UserID)
	h.addEncoded("Redeliver-Expiration", m.Expiration)
	if m.Priority > 0 {
		h.set("Redeliver-Priority", strconv.Itoa(int(m.Priority)))
	}
	if !m.Timestamp.IsZero() {
		h.set("Redeliver-Timestamp", m.Timestamp.UTC().Format(time.RFC3339Nano))
	}
}

// set sets a header, whose name and value must be legal.
func (h *headerBuilder) set(name, value string) {
	h.values = append(h.values, value)
	h.header[name] = slices.Clip(h.values[len(h.values)-1:])
}

// add adds all values of a header and deducts them from the budget. It adds nothing if they do not fit.
func (h *headerBuilder) add(name string, values ...string) bool {
	size := 0
	for _, value := range values {
		size += len(name) + len(": \r\n") + len(value)
	}
	if size > h.bytesLeft || len(values) > h.linesLeft {
		h.omittedCount++
		return false
	}
	h.bytesLeft, h.linesLeft = h.bytesLeft-size, h.linesLeft-len(values)
	h.header[name] = append(h.header[name], values...)
	return true
}

// addEncoded adds a value in percent-encoding, and returns the encoded value. It returns "" if the value is empty or
// does not fit.
func (h *headerBuilder) addEncoded(name, value string) string {
	value = percentEncode(value)
	if value == "" || !h.add(name, value) {
		return ""
	}
	return value
}

// addVerbatim adds a value that has a syntax of its own, if it is printable ASCII.
func (h *headerBuilder) addVerbatim(name, value string) bool {
	if !isPrintable(value) {
		h.omittedCount++
		return false
	}
	value = strings.TrimSpace(value)
	return value != "" && h.add(name, value)
}

func isPrintable(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r > '~' })
}

// headerValues returns the encoded text of a scalar, or of each scalar in a list. ok is false for any other value.
func headerValues(value any) (texts []string, ok bool) {
	list, isList := value.([]any)
	if !isList {
		list = []any{value}
	}
	for _, item := range list {
		if attribute, isAttribute := item.(redeliver.Attribute); isAttribute {
			item = attribute.Text
		}
		text, isScalar := topology.ScalarText(item)
		if !isScalar {
			return nil, false
		}
		texts = append(texts, percentEncode(text))
	}
	return texts, len(texts) > 0
}

// percentEncode keeps visible ASCII, except for the characters that servers treat as syntax. Servers join repeated
// headers with commas.
func percentEncode(text string) string {
	needsEscape := func(r rune) bool { return r <= ' ' || r > '~' || r == '%' || r == '"' || r == ',' }
	if len(text) > maxHeaderBytes || !strings.ContainsFunc(text, needsEscape) { // oversized text is omitted later
		return text
	}
	const digits = "0123456789ABCDEF"
	var encoded []byte
	for _, c := range []byte(text) {
		if needsEscape(rune(c)) {
			encoded = append(encoded, '%', digits[c>>4], digits[c&15])
		} else {
			encoded = append(encoded, c)
		}
	}
	return string(encoded)
}

// parseSecret reads a secret of Standard Webhooks.
func parseSecret(text string) ([]byte, error) {
	key, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(strings.TrimSpace(text), "whsec_"))
	if err != nil || len(key) < minSecretSize {
		return nil, errors.New("--secret-file does not contain 24 or more bytes in base64: " +
			"write it with \"openssl rand -base64 32\"")
	}
	return key, nil
}

// sign adds the signature of Standard Webhooks.
func (h *headerBuilder) sign(key []byte, id string, now time.Time, body []byte) {
	timestamp := strconv.FormatInt(now.Unix(), 10)
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(id + "." + timestamp + "."))
	mac.Write(body)
	h.set("Webhook-Id", id)
	h.set("Webhook-Timestamp", timestamp)
	h.set("Webhook-Signature", "v1,"+base64.StdEncoding.EncodeToString(mac.Sum(nil)))
}

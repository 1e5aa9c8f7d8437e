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

// DefaultContentType is that of a message that names none and is not JSON.
const DefaultContentType = "application/octet-stream"

const (
	userAgent = "redeliver"
	// A publisher's text gets at most this many bytes and lines. Common servers refuse more than 8 KiB or 100 lines.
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
func (s *Sidecar) request(ctx context.Context, m *redeliver.Message, deadline time.Time) *http.Request {
	r := http.Request{Method: http.MethodPost, URL: s.url, Host: s.app.header.Get("Host"), Header: s.header(m, deadline)}
	if r.ContentLength = int64(len(m.Body)); r.ContentLength > 0 {
		r.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(m.Body)), nil }
		r.Body, _ = r.GetBody()
	}
	return r.WithContext(ctx)
}

func (s *Sidecar) header(m *redeliver.Message, deadline time.Time) http.Header {
	const usual = 14
	h := headers{bytes: maxHeaderBytes, lines: maxHeaderLines, all: make(http.Header, usual)}
	h.values = make([]string, 0, usual)
	maps.Copy(h.all, s.app.header)
	h.line(requestID, rand.Text())
	if m.Tombstone {
		h.line("Redeliver-Tombstone", "true")
	}
	h.line("Redeliver-Topic", percentEncode(m.Topic))
	h.line("Redeliver-Attempt", strconv.Itoa(m.Attempt()))
	h.line("Redeliver-Max-Attempts", strconv.Itoa(s.policy.Load().MaxRetries+1))
	h.line("Redeliver-Deadline", deadline.UTC().Format(timeFormat))
	if !m.FirstSeen.IsZero() {
		h.line("Redeliver-First-Seen", m.FirstSeen.UTC().Format(timeFormat))
	}
	id := h.encode("Redeliver-Message-Id", m.ID)
	if !h.verbatim("Content-Type", contentType(m)) {
		h.line("Content-Type", cmp.Or(s.cfg.ContentType, detectType(m.Body)))
	}
	h.encode("Redeliver-Content-Encoding", m.ContentEncoding)
	if s.orderingKey != nil {
		h.encode("Redeliver-Ordering-Key", s.orderingKey(m))
	}
	h.encode("Redeliver-Routing-Key", m.OriginalRoutingKey)
	h.encode("Redeliver-Type", m.Type)
	h.encode("Redeliver-Correlation-Id", m.CorrelationID)
	h.encode("Redeliver-Reply-To", m.ReplyTo)
	if parent := topology.HeaderText(m.Headers["traceparent"]); traceParent.MatchString(parent) {
		h.verbatim("Traceparent", parent)
		h.verbatim("Tracestate", topology.HeaderText(m.Headers["tracestate"]))
	}
	var underscored []string
	for _, name := range slices.Sorted(maps.Keys(m.Headers)) {
		values, ok := headerValues(m.Headers[name])
		if !ok || !headerName.MatchString(name) {
			h.omitted++
			continue
		}
		if name = http.CanonicalHeaderKey("Redeliver-Header-" + name); h.add(name, values...) && strings.Contains(name, "_") {
			underscored = append(underscored, name)
		}
	}
	for _, name := range underscored { // gunicorn and nginx drop these
		dashed := http.CanonicalHeaderKey(strings.ReplaceAll(name, "_", "-"))
		if h.all[dashed] == nil && !s.cfg.KeepUnderscores {
			h.add(dashed, h.all[name]...)
		}
	}
	if h.omitted > 0 {
		h.line("Redeliver-Headers-Omitted", strconv.Itoa(h.omitted))
	}
	if s.secret != nil {
		// A dot would make the signed text ambiguous.
		h.sign(s.secret, cmp.Or(strings.ReplaceAll(id, ".", "%2E"), rand.Text()), time.Now(), m.Body)
	}
	return h.all
}

// headers are the lines of a request. bytes and lines are what is left for a publisher's text.
type headers struct {
	all                   http.Header
	bytes, lines, omitted int
	// values backs those of line, to save allocations.
	values []string
}

// line sets a header, whose name and value must be legal.
func (h *headers) line(name, value string) {
	h.values = append(h.values, value)
	h.all[name] = slices.Clip(h.values[len(h.values)-1:])
}

// add adds all values of a publisher, or none if they do not fit.
func (h *headers) add(name string, values ...string) bool {
	size := 0
	for _, value := range values {
		size += len(name) + len(": \r\n") + len(value)
	}
	if size > h.bytes || len(values) > h.lines {
		h.omitted++
		return false
	}
	h.bytes, h.lines = h.bytes-size, h.lines-len(values)
	h.all[name] = append(h.all[name], values...)
	return true
}

// encode adds a value that is set, and returns what it added.
func (h *headers) encode(name, value string) string {
	if value = percentEncode(value); value == "" || !h.add(name, value) {
		return ""
	}
	return value
}

// verbatim adds a value that has a syntax of its own, if it is printable ASCII.
func (h *headers) verbatim(name, value string) bool {
	if !isPrintable(value) {
		h.omitted++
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
		if attribute, is := item.(redeliver.Attribute); is {
			item = attribute.Text
		}
		text, scalar := topology.ScalarText(item)
		if !scalar {
			return nil, false
		}
		texts = append(texts, percentEncode(text))
	}
	return texts, len(texts) > 0
}

// percentEncode keeps visible ASCII, except for what servers treat as syntax. They join repeated headers with commas.
func percentEncode(text string) string {
	special := func(r rune) bool { return r <= ' ' || r > '~' || r == '%' || r == '"' || r == ',' }
	if len(text) > maxHeaderBytes || !strings.ContainsFunc(text, special) { // the budget omits the former
		return text
	}
	const digits = "0123456789ABCDEF"
	var encoded []byte
	for _, c := range []byte(text) {
		if special(rune(c)) {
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
func (h *headers) sign(key []byte, id string, now time.Time, body []byte) {
	timestamp := strconv.FormatInt(now.Unix(), 10)
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(id + "." + timestamp + "."))
	mac.Write(body)
	h.line("Webhook-Id", id)
	h.line("Webhook-Timestamp", timestamp)
	h.line("Webhook-Signature", "v1,"+base64.StdEncoding.EncodeToString(mac.Sum(nil)))
}

// Package jsonl is the file format of exported messages: one JSON object per line. Each broker's package in internal/ops
// converts its messages to and from a [Record].
package jsonl

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// The limits of one line, and of the headers in it, in bytes.
const (
	MaxLine    = 256 << 20
	MaxHeaders = 4 << 20
)

// Record is one message.
type Record struct {
	Broker     string            `json:"broker"`
	Properties map[string]string `json:"properties,omitempty"`
	Headers    Headers           `json:"headers,omitempty"`
	Body       []byte            `json:"-"`
}

// line is a record as it is written, or the last line of an incomplete export.
type line struct {
	Record
	Text       *string `json:"body,omitempty"`
	Base64     *string `json:"body_base64,omitempty"`
	Incomplete *string `json:"incomplete,omitempty"`
}

// Headers are JSON values by name. A value of a type that JSON lacks is [Typed].
type Headers map[string]any

// UnmarshalJSON decodes numbers as json.Number, so that none is rounded, and applies [MaxHeaders].
func (h *Headers) UnmarshalJSON(text []byte) error {
	if len(text) > MaxHeaders {
		return fmt.Errorf("the headers are larger than %d MiB: remove some", MaxHeaders>>20)
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	return topology.NameField(d.Decode((*map[string]any)(h)), "headers")
}

// Typed returns a value with the name of its type, such as {"int64": "5"}. Numbers are quoted, because jq rounds large
// ones.
func Typed(kind, text string) map[string]any { return map[string]any{kind: text} }

// Untyped is the reverse of [Typed]. It also accepts a number without quotes.
func Untyped(value any) (kind, text string, ok bool) {
	if object, _ := value.(map[string]any); len(object) == 1 {
		for kind, inner := range object {
			switch inner := inner.(type) {
			case string:
				return kind, inner, true
			case json.Number:
				return kind, inner.String(), true
			}
		}
	}
	return "", "", false
}

const escapePrefix = "base64:"

// Escape encodes arbitrary bytes for a JSON string, as "base64:" and their base64. Valid UTF-8 is returned unchanged,
// unless it starts with that prefix.
func Escape(raw string) string {
	if utf8.ValidString(raw) && !strings.HasPrefix(raw, escapePrefix) {
		return raw
	}
	return escapePrefix + base64.StdEncoding.EncodeToString([]byte(raw))
}

// Unescape is the reverse of [Escape].
func Unescape(text string) (string, error) {
	encoded, isEscaped := strings.CutPrefix(text, escapePrefix)
	if !isEscaped {
		return text, nil
	}
	raw, err := DecodeBase64(encoded)
	return string(raw), err
}

// DecodeBase64 decodes standard base64.
func DecodeBase64(text string) ([]byte, error) {
	raw, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return nil, errors.New("the value is not valid base64: use the standard alphabet, with padding")
	}
	return raw, nil
}

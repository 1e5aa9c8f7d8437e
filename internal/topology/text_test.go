package topology

import (
	"bytes"
	"crypto/rand"
	"strings"
	"testing"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/topologytest"
)

func TestReadAtMost(t *testing.T) {
	t.Parallel()
	const limit = 1 << 20
	if got, err := ReadAtMost(bytes.NewReader(make([]byte, limit)), limit); err != nil || len(got) != limit {
		t.Errorf("input at the limit: %d bytes, %v", len(got), err)
	}
	_, err := ReadAtMost(rand.Reader, limit)
	topologytest.ExpectError(t, err, "larger than 1 MiB")
}

func TestDecodeTextRefuses(t *testing.T) {
	t.Parallel()
	for name, raw := range map[string]string{
		"Latin-1":                 "caf\xe9",
		"Latin-1 after a mark":    "\ufeffcaf\xe9",
		"UTF-16LE without a mark": "{\x00}\x00",
		"UTF-16BE without a mark": "\x00{\x00}",
		"UTF-32":                  "\xff\xfe\x00\x00{\x00\x00\x00",
	} {
		if text, err := DecodeText([]byte(raw)); err == nil {
			t.Errorf("%s is read as %q", name, text)
		}
	}
}

// Any input decodes to UTF-8 or fails. Text decodes to itself from UTF-8 and from UTF-16 with a mark.
func FuzzDecodeText(f *testing.F) {
	for _, seed := range []string{"", "{}\r\n", "é😀\ufffd", "\xff\xfe{\x00", "\xfe\xff\xd8\x3d"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if got, err := DecodeText([]byte(text)); err == nil && !utf8.Valid(got) {
			t.Fatalf("%q decodes to %q", text, got)
		}
		if !utf8.ValidString(text) || strings.Contains(text, "\x00") {
			return
		}
		text = "{" + text
		encoded := []string{text, "\ufeff" + text}
		for _, order := range []unicode.Endianness{unicode.LittleEndian, unicode.BigEndian} {
			raw, _ := unicode.UTF16(order, unicode.UseBOM).NewEncoder().String(text)
			encoded = append(encoded, raw)
		}
		for _, raw := range encoded {
			if got, err := DecodeText([]byte(raw)); err != nil || string(got) != text {
				t.Fatalf("%q decodes to %q, %v; want %q", raw, got, err, text)
			}
		}
	})
}

package ops

import (
	"bytes"
	"cmp"
	"mime"
	"strings"

	"golang.org/x/text/encoding/ianaindex"
	"golang.org/x/text/encoding/unicode"
)

// statedCharset returns the charset that a message names for its text, or "". Spring AMQP and Celery name it as the
// content encoding. isUnzipped says that the text came out of gzip.
func (msg *Message) statedCharset(isUnzipped bool) string {
	_, parameters, _ := mime.ParseMediaType(msg.ContentType) // a malformed type states nothing
	charset := parameters["charset"]

	coding := msg.ContentEncoding
	if _, err := ianaindex.IANA.Encoding(coding); err == nil {
		return cmp.Or(charset, coding)
	}

	// Under another content encoding, such as zstd, the bytes are not text yet.
	isText := isUnzipped || coding == "" || strings.EqualFold(coding, "identity")
	if !isText {
		return ""
	}
	return charset
}

// decodeCharset converts text to UTF-8. It returns nil if the charset is unknown, or if the text needs no conversion.
func decodeCharset(text []byte, charset string) []byte {
	encoding, _ := ianaindex.IANA.Encoding(charset) // nil for an unknown charset
	if encoding == nil {
		return nil
	}

	// These decoders would only replace the bytes that break the charset, which the user may be looking for.
	if name, _ := ianaindex.IANA.Name(encoding); encoding == unicode.UTF8 || name == "US-ASCII" {
		return nil
	}

	converted, err := encoding.NewDecoder().Bytes(text)
	if err != nil || bytes.Equal(converted, text) {
		return nil
	}
	return converted
}

// inUTF8 returns the body converted from its stated charset, or else unzipped, which is nil for a body without gzip.
func (msg *Message) inUTF8(unzipped *Decoded) *Decoded {
	d := Decoded{Body: msg.Body}
	if unzipped != nil {
		d = *unzipped
		d.Encoding += "+"
	}

	charset := msg.statedCharset(unzipped != nil)
	if d.Body = decodeCharset(d.Body, charset); d.Body == nil {
		return unzipped
	}
	d.Encoding += charset
	return &d
}

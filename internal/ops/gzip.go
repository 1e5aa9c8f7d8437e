package ops

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"io"
	"unicode/utf8"
)

// DecodedLimit is how many bytes of a compressed body are decoded at most.
const DecodedLimit = 1 << 20

// Decoded is the content of a compressed or binary body.
type Decoded struct {
	// Encoding is "gzip", or "gzip+base64", which is common on brokers that carry only text. A [Schema] sets its own
	// encoding name. Converted text has its charset, as in "ISO-8859-1" or "gzip+ISO-8859-1".
	Encoding string
	Body     []byte
	// Truncated says that the content is longer than [DecodedLimit].
	Truncated bool
}

// DecodeGzip recognises gzip by its first bytes, because publishers often set no content encoding. It returns nil for
// any other body, and for a corrupt one.
func DecodeGzip(body []byte) *Decoded {
	d, from := Decoded{Encoding: "gzip"}, io.Reader(bytes.NewReader(body))
	if bytes.HasPrefix(body, []byte("H4sI")) {
		d.Encoding, from = "gzip+base64", base64.NewDecoder(base64.StdEncoding, from)
	} else if !bytes.HasPrefix(body, []byte{0x1f, 0x8b}) {
		return nil
	}
	content, err := gzip.NewReader(from)
	if err != nil {
		return nil
	}
	if d.Body, err = io.ReadAll(io.LimitReader(content, DecodedLimit+1)); err != nil {
		return nil
	}
	d.Truncated = len(d.Body) > DecodedLimit
	if d.Truncated {
		end := DecodedLimit
		for end > DecodedLimit-utf8.UTFMax && !utf8.RuneStart(d.Body[end]) {
			end--
		}
		d.Body = d.Body[:end]
	}
	return &d
}

// encode is the reverse of [DecodeGzip] for new content.
func (d *Decoded) encode(content []byte) []byte {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, _ = w.Write(content) // a buffer does not fail
	_ = w.Close()
	if d.Encoding == "gzip" {
		return out.Bytes()
	}
	return base64.StdEncoding.AppendEncode(nil, out.Bytes())
}

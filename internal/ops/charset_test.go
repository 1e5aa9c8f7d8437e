package ops

import (
	"bytes"
	"testing"
)

func TestBodyIsDecodedFromItsStatedCharset(t *testing.T) {
	t.Parallel()
	const latin1, text = "{\"name\":\"M\xfcller\"}", `{"name":"Müller"}`
	zipped := string((&Decoded{Encoding: "gzip"}).encode([]byte(latin1)))
	utf16 := "\xff\xfe"
	for _, c := range []byte(latin1) {
		utf16 += string([]byte{c, 0})
	}

	for _, tt := range []struct{ contentType, contentEncoding, body, want string }{
		{"application/json; charset=ISO-8859-1", "", latin1, "ISO-8859-1"},
		{`text/plain;Charset="latin1"`, "identity", latin1, "latin1"},
		{"text/plain", "windows-1252", latin1, "windows-1252"},
		{"text/plain; charset=utf-16", "", utf16, "utf-16"},
		{"text/plain; charset=latin1", "gzip", zipped, "gzip+latin1"},
	} {
		msg := &Message{}
		msg.ContentType = tt.contentType
		msg.ContentEncoding = tt.contentEncoding
		msg.Body = []byte(tt.body)

		view := NewMessageView(msg, true)
		if d := view.Decoded; d == nil || d.Encoding != tt.want || string(d.BodyJSON) != text {
			t.Errorf("%s is decoded as %+v", tt.want, d)
		}
		if !selects(t, Filters{Search: "müller"}, msg) || !selects(t, Filters{Where: `body.name == "Müller"`}, msg) {
			t.Errorf("a filter does not see the text in %s", tt.want)
		}
		if view.BodyBase64 == "" || !bytes.Equal(msg.Body, []byte(tt.body)) {
			t.Errorf("the stored bytes in %s have changed", tt.want)
		}
	}
}

func TestCharsetIsNeverGuessed(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ contentType, contentEncoding, body string }{
		{"text/plain", "", "M\xfcller"},
		{"text/plain; charset=utf-8", "", "M\xfcller"},
		{"text/plain; charset=us-ascii", "", "Müller"},
		{"text/plain; charset=unheard-of", "", "M\xfcller"},
		{"text/plain; charset=utf-7", "", "M+APw-ller"},
		{"text/plain; charset=latin1", "", "Miller"},
		{"text/plain; charset=latin1", "zstd", "\x28\xb5\x2f\xfd"},
	} {
		msg := &Message{}
		msg.ContentType = tt.contentType
		msg.ContentEncoding = tt.contentEncoding
		msg.Body = []byte(tt.body)

		if d := msg.Decoded(); d != nil {
			t.Errorf("%+v is decoded as %+v", tt, d)
		}
	}
}

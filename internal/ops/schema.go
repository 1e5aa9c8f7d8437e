package ops

import (
	"context"
	"encoding/json"
)

// Schema decodes a binary body to JSON. It returns nil for a body that does not fit.
type Schema func(body []byte) *Decoded

type schemasKey struct{}

// WithSchemas returns a context whose scans decode each body with the first schema that fits.
func WithSchemas(ctx context.Context, schemas []Schema) context.Context {
	return context.WithValue(ctx, schemasKey{}, schemas)
}

// CutRegistryHeader removes the header of Confluent's Schema Registry: a zero byte and a schema id.
func CutRegistryHeader(body []byte) (rest []byte, found bool) {
	const size = 5
	if len(body) < size || body[0] != 0 {
		return body, false
	}
	return body[size:], true
}

// Decoded returns the content of a compressed or binary body, or of text in a stated charset other than UTF-8. It
// returns nil if no decoding applies.
func (msg *Message) Decoded() *Decoded {
	if msg.Tombstone { // an empty body is a valid Protobuf message, but a tombstone has no body
		return nil
	}
	body, unzipped := msg.Body, DecodeGzip(msg.Body)
	if unzipped != nil {
		if unzipped.Truncated {
			return msg.inUTF8(unzipped)
		}
		body = unzipped.Body
	}
	for _, schema := range msg.schemas {
		if d := schema(body); d != nil {
			return d
		}
	}
	if rest, ok := CutRegistryHeader(body); ok && json.Valid(rest) && rest[0] == '{' {
		return &Decoded{Encoding: "schema-registry", Body: rest}
	}
	return msg.inUTF8(unzipped)
}

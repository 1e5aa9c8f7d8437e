package sidecar

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math"
	"strings"
	"unicode/utf8"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Only RabbitMQ has properties for a body's type and encoding. On other brokers, publishers usually use these headers.
var (
	typeHeaders     = []string{"content-type", "Content-Type", "contentType", "ContentType", "content_type"}
	encodingHeaders = []string{
		"content-encoding", "Content-Encoding", "contentEncoding", "ContentEncoding", "content_encoding",
	}
)

func propertyOrHeader(m *redeliver.Message, property string, names []string) string {
	for _, name := range names {
		if value, ok := m.Headers[name]; ok && property == "" {
			property = topology.HeaderText(value)
		}
	}
	return property
}

func contentType(m *redeliver.Message) string { return propertyOrHeader(m, m.ContentType, typeHeaders) }

// detectType recognizes a JSON object or array. A malformed object counts too, so that the application's web framework
// refuses it: with any other content type, Express would give its handler an empty object instead.
func detectType(body []byte) string {
	body = bytes.TrimLeft(bytes.TrimPrefix(body, []byte("\uFEFF")), " \t\r\n")
	if len(body) > 0 && (body[0] == '{' && utf8.Valid(body) || body[0] == '[' && json.Valid(body)) {
		return "application/json"
	}
	return DefaultContentType
}

// decode decompresses m.Body if the message is declared as gzip. That changes only the handler's Message value, not the
// message on the broker. Most web frameworks do not decompress requests.
func (s *Sidecar) decode(m *redeliver.Message) error {
	if s.cfg.KeepEncoding || !bytes.HasPrefix(m.Body, []byte("\x1f\x8b")) ||
		!strings.Contains(strings.ToLower(propertyOrHeader(m, m.ContentEncoding, encodingHeaders)), "gzip") {
		return nil
	}
	maxSize := s.cfg.Consumer.MaxMessageSize
	reader, err := gzip.NewReader(bytes.NewReader(m.Body))
	if err == nil {
		m.Body, err = io.ReadAll(io.LimitReader(reader, min(int64(maxSize), math.MaxInt64-1)+1))
	}
	switch {
	case err != nil:
		return &redeliver.DecodeError{Into: "gzip", Err: err}
	case len(m.Body) > maxSize:
		return fmt.Errorf("the decompressed body exceeds %d bytes: raise --max-message-size", maxSize)
	}
	m.ContentEncoding, m.Headers = "", maps.Clone(m.Headers)
	for _, name := range encodingHeaders {
		delete(m.Headers, name)
	}
	return nil
}

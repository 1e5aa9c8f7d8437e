package topology

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// TooLargeError reports input above a size limit. Its value is the limit in bytes.
type TooLargeError int

func (e TooLargeError) Error() string { return fmt.Sprintf("the input is larger than %d MiB", e>>20) }

// ReadAtMost reads r to its end. It stops with a [TooLargeError] as soon as r exceeds limit bytes.
func ReadAtMost(r io.Reader, limit int) ([]byte, error) {
	const chunkSize = 1 << 20 // chunks are joined last, so that refusing input takes no more memory than the limit
	var chunks [][]byte
	for size := 0; size <= limit; {
		chunk, err := io.ReadAll(io.LimitReader(r, int64(min(chunkSize, limit+1-size))))
		chunks, size = append(chunks, chunk), size+len(chunk)
		if err != nil || len(chunk) < chunkSize && size <= limit {
			return bytes.Join(chunks, nil), err
		}
	}
	return nil, TooLargeError(limit)
}

// ErrEncoding reports input that is not text.
var ErrEncoding = errors.New("the input is not UTF-8 or UTF-16 with a byte order mark: save it as UTF-8")

// TextReader removes a byte order mark, and converts UTF-16 that has one to UTF-8. All other bytes pass unchanged.
func TextReader(r io.Reader) io.Reader {
	return transform.NewReader(r, unicode.BOMOverride(transform.Nop))
}

// CheckText refuses invalid UTF-8. It also refuses zero bytes, which UTF-16 without a byte order mark has.
func CheckText(text []byte) error {
	if !utf8.Valid(text) || bytes.IndexByte(text, 0) >= 0 {
		return ErrEncoding
	}
	return nil
}

// DecodeText returns a checked copy of a file's text, as [TextReader] reads it.
func DecodeText(raw []byte) ([]byte, error) {
	text := bytes.NewBuffer(make([]byte, 0, len(raw)+bytes.MinRead))
	if _, err := text.ReadFrom(TextReader(bytes.NewReader(raw))); err != nil {
		return nil, err
	}
	return text.Bytes(), CheckText(text.Bytes())
}

// EditDistance is the Levenshtein distance in bytes.
func EditDistance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0]++
		for j := range len(b) {
			if a[i] != b[j] {
				diagonal++
			}
			diagonal, row[j+1] = row[j+1], min(diagonal, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}

package progress

import (
	"bytes"
	"compress/flate"
	"io"
	"sync"
)

// maxColumnBytes bounds what a column may inflate to. A run has at most two numbers in it, in ten bytes together.
const maxColumnBytes = 10 * MaxDenseRuns

// compressor holds DEFLATE writers, which take about a megabyte to create.
type compressor struct {
	// huffman only gives frequent bytes short codes. matching also finds repetitions.
	huffman, matching *flate.Writer
}

var compressors = sync.Pool{New: func() any {
	// NewWriter fails only for an invalid level.
	huffman, _ := flate.NewWriter(nil, flate.HuffmanOnly)
	matching, _ := flate.NewWriter(nil, flate.DefaultCompression)
	return &compressor{huffman, matching}
}}

// appendColumn appends a column of numbers as a DEFLATE stream.
func appendColumn(b, column []byte) []byte {
	c := compressors.Get().(*compressor)
	defer compressors.Put(c)

	// Random numbers have no repetitions that are worth their cost. But a Huffman code takes at least one bit for each
	// byte, so repetitions can beat it in a column that hardly varies.
	best := deflate(c.huffman, column)
	if hardlyVaries := len(best) < len(column)/4+32; hardlyVaries {
		if matched := deflate(c.matching, column); len(matched) < len(best) {
			best = matched
		}
	}
	return append(b, best...)
}

func deflate(w *flate.Writer, column []byte) []byte {
	var out bytes.Buffer
	w.Reset(&out)

	// A write to a buffer cannot fail.
	_, _ = w.Write(column)
	_ = w.Close()
	return out.Bytes()
}

// column reads a DEFLATE stream, and returns a reader of its numbers.
func (r *reader) column() *reader {
	// The source is an io.ByteReader, so flate reads nothing beyond the end of the stream.
	source := bytes.NewReader(r.rest)
	column, err := io.ReadAll(io.LimitReader(flate.NewReader(source), maxColumnBytes+1))
	if err != nil || len(column) > maxColumnBytes {
		r.hasFailed = true
		return &reader{hasFailed: true}
	}

	r.rest = r.rest[len(r.rest)-source.Len():]
	return &reader{rest: column}
}

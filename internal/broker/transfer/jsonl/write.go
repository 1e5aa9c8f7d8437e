package jsonl

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"unicode/utf8"
)

// lineEnd ends every line.
const lineEnd = "}\n"

// Writer writes records. It withholds the end of each line until the next write, so the output of a killed process is
// never valid JSON Lines.
type Writer struct {
	out           io.Writer
	pendingSuffix string
	buffer        bytes.Buffer
}

// NewWriter returns a writer that must be closed.
func NewWriter(out io.Writer) *Writer { return &Writer{out: out} }

// Write writes a record. The body is a JSON string if it is text, and base64 otherwise.
func (w *Writer) Write(r Record) error {
	l := line{Record: r}
	isControl := func(c rune) bool { return c < ' ' && c != '\t' && c != '\n' && c != '\r' }
	if utf8.Valid(r.Body) && !bytes.ContainsFunc(r.Body, isControl) {
		l.Text = new(string(r.Body))
	} else {
		l.Base64 = new(base64.StdEncoding.EncodeToString(r.Body))
	}
	w.buffer.Reset()
	w.buffer.WriteString(w.pendingSuffix)
	enc := json.NewEncoder(&w.buffer)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(l); err != nil {
		return err
	}
	if w.buffer.Len() > MaxLine {
		return fmt.Errorf("its line is larger than %d MiB and could not be imported: exclude the message with a filter", MaxLine>>20)
	}
	if w.buffer.Len() > MaxHeaders {
		if headers, _ := json.Marshal(r.Headers); len(headers) > MaxHeaders { //nolint:errchkjson // they were just encoded
			return fmt.Errorf("its headers are larger than %d MiB and could not be imported: exclude the message with a filter", MaxHeaders>>20)
		}
	}
	w.pendingSuffix = lineEnd
	_, err := w.out.Write(bytes.TrimSuffix(w.buffer.Bytes(), []byte(lineEnd)))
	return err
}

// Close ends the output. If exportErr is not nil, it adds a line that marks the export as incomplete, which [Read]
// rejects.
func (w *Writer) Close(exportErr error) error {
	if exportErr != nil {
		reason, _ := json.Marshal(exportErr.Error()) //nolint:errchkjson // a string
		w.pendingSuffix += `{"incomplete":` + string(reason) + lineEnd
	}
	_, err := io.WriteString(w.out, w.pendingSuffix)
	return err
}

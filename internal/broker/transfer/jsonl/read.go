package jsonl

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Read calls visit with every record and its line number, from 1. It skips blank lines. It stops at the first error,
// and adds the line number if the line is malformed. It parses later lines on other goroutines meanwhile.
func Read(input io.Reader, visit func(number int, r *Record) error) error {
	lines := bufio.NewScanner(topology.TextReader(input))
	lines.Buffer(nil, MaxLine)
	lines.Split(splitLines())

	ahead := readAhead{visit: visit}
	defer ahead.parsers.Wait()

	number := 1
	for ; lines.Scan() && lines.Err() == nil; number++ {
		if err := ahead.add(number, lines.Bytes()); err != nil {
			return err
		}
	}
	if err := ahead.finish(); err != nil {
		return err
	}

	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		return fmt.Errorf("line %d is larger than %d MiB: put each message on its own line", number, MaxLine>>20)
	}
	return lines.Err()
}

// splitLines is like [bufio.ScanLines], but searches each byte once, however slowly a long line arrives.
func splitLines() bufio.SplitFunc {
	searched := 0
	return func(data []byte, atEOF bool) (int, []byte, error) {
		if !atEOF && bytes.IndexByte(data[searched:], '\n') < 0 {
			searched = len(data)
			return 0, nil, nil
		}

		searched = 0
		return bufio.ScanLines(data, atEOF)
	}
}

// parse returns nil for a blank line.
func parse(raw []byte) (*Record, error) {
	text := bytes.TrimSpace(raw)
	err := topology.CheckText(text)
	if err != nil || len(text) == 0 {
		return nil, err
	}
	if bytes.HasPrefix(text, []byte(`"id",`)) || bytes.HasPrefix(text, []byte("id,")) {
		return nil, errors.New("the file is CSV, which does not keep messages exactly: export them as JSON Lines")
	}
	if text[0] == '[' {
		return nil, errors.New("the line starts a JSON array: use jq -c '.[]' to put each message on its own line")
	}
	var l line
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	if err := d.Decode(&l); err != nil {
		return nil, explainJSONError(err)
	}
	switch {
	case d.InputOffset() < int64(len(text)):
		return nil, errors.New("text follows the JSON object: put each message on its own line, without commas")
	case l.Incomplete != nil:
		return nil, fmt.Errorf("the export is incomplete (%.200q): export again, or delete this line to import the other messages", *l.Incomplete)
	case (l.Text == nil) == (l.Base64 == nil):
		return nil, errors.New(`a message needs either "body" or "body_base64": set exactly one`)
	case hasLoneSurrogate(text):
		return nil, errors.New(`a \u escape is half of a surrogate pair: complete the pair, or use base64`)
	case l.Text != nil:
		l.Body = []byte(*l.Text)
	default:
		if l.Body, err = DecodeBase64(*l.Base64); err != nil {
			return nil, fmt.Errorf(`"body_base64": %w`, err)
		}
	}
	return &l.Record, nil
}

// explainJSONError rewords an error of package json.
func explainJSONError(err error) error {
	const maxFieldRunes = 60 // the field's path includes the name of a property

	var syntaxErr *json.SyntaxError
	var typeErr *json.UnmarshalTypeError
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF):
		return errors.New("the JSON object does not end on this line: export again if the file was cut off, or use jq -c to put each message on one line")
	case errors.As(err, &syntaxErr):
		return fmt.Errorf("invalid JSON at byte %d: %w; each line must be one message, as export writes it",
			syntaxErr.Offset, err)
	case errors.As(err, &typeErr) && typeErr.Field == "":
		return fmt.Errorf("the line is a JSON %s: each line must be one object", typeErr.Value)
	case errors.As(err, &typeErr):
		return fmt.Errorf("%q has a JSON %s: the body and each property must be a string (see jq's tojson), and headers an object",
			topology.ShortenRunes(typeErr.Field, maxFieldRunes), typeErr.Value)
	}
	if field, isUnknownField := strings.CutPrefix(err.Error(), "json: unknown field "); isUnknownField {
		return fmt.Errorf("unknown key %.60s: use broker, properties, headers, and body or body_base64", field)
	}
	return err
}

// escapes matches a surrogate pair, a lone surrogate, or the start of any other escape.
var escapes = regexp.MustCompile(`(?i)\\(?:ud[89ab]..\\ud[c-f]..|ud[89a-f]..|.)`)

// hasLoneSurrogate reports whether text has an unpaired UTF-16 surrogate escape, which package json silently replaces.
func hasLoneSurrogate(text []byte) bool {
	if !bytes.Contains(text, []byte(`\ud`)) && !bytes.Contains(text, []byte(`\uD`)) {
		return false
	}
	for match := escapes.FindIndex(text); match != nil; match = escapes.FindIndex(text) {
		if match[1]-match[0] == len(`\ud800`) {
			return true
		}
		text = text[match[1]:]
	}
	return false
}

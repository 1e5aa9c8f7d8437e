package topology

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"
)

// maxJSONDepth is the nesting limit of [DecodeStrict].
const maxJSONDepth = 100

var errTruncated = errors.New("the JSON ends too early")

// DecodeStrict reads exactly one JSON value and keeps numbers as they are written. Unlike encoding/json, it refuses
// duplicate keys, because readers disagree on which one counts.
func DecodeStrict(text []byte) (any, error) {
	dec := json.NewDecoder(bytes.NewReader(text))
	dec.UseNumber()
	value, err := decodeValue(dec, 0)
	if err != nil {
		return nil, err
	}
	if _, err := dec.Token(); !errors.Is(err, io.EOF) {
		return nil, errors.New("the JSON has more text after its end")
	}
	return value, nil
}

func decodeValue(dec *json.Decoder, depth int) (any, error) {
	if depth > maxJSONDepth {
		return nil, fmt.Errorf("the JSON nests deeper than %d levels", maxJSONDepth)
	}
	token, err := nextToken(dec)
	if err != nil {
		return nil, err
	}
	switch token {
	case json.Delim('['):
		list := []any{}
		for dec.More() {
			element, err := decodeValue(dec, depth+1)
			if err != nil {
				return nil, err
			}
			list = append(list, element)
		}
		_, err := nextToken(dec)
		return list, err
	case json.Delim('{'):
		object := map[string]any{}
		for dec.More() {
			key, err := nextToken(dec)
			if err != nil {
				return nil, err
			}
			name, _ := key.(string)
			if _, isDuplicate := object[name]; isDuplicate {
				return nil, fmt.Errorf("field %q appears twice", name)
			}
			if object[name], err = decodeValue(dec, depth+1); err != nil {
				return nil, err
			}
		}
		_, err := nextToken(dec)
		return object, err
	default:
		return token, nil
	}
}

func nextToken(dec *json.Decoder) (json.Token, error) {
	token, err := dec.Token()
	if isTruncated(err) {
		return nil, errTruncated
	}
	return token, err
}

// isTruncated reports whether err says that the text ends inside a JSON value.
func isTruncated(err error) bool {
	if syntaxErr, ok := errors.AsType[*json.SyntaxError](err); ok {
		return syntaxErr.Error() == "unexpected end of JSON input"
	}
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}

// CheckSyntax checks that text is one JSON value within the nesting limit of encoding/json. The error gives a position
// and no excerpt, because the text there can be a secret.
func CheckSyntax(text []byte) error {
	var syntaxErr *json.SyntaxError
	if !errors.As(json.Unmarshal(text, new(struct{})), &syntaxErr) {
		return nil
	}
	position := Position(text, syntaxErr.Offset)
	switch message := syntaxErr.Error(); {
	case isTruncated(syntaxErr):
		return errTruncated
	case strings.HasSuffix(message, "exceeded max depth"):
		return fmt.Errorf("%s: the JSON nests deeper than 10,000 levels", position)
	case strings.HasSuffix(message, "after top-level value"):
		return fmt.Errorf("%s: the JSON has more text after its end", position)
	}
	return fmt.Errorf("%s: invalid JSON", position)
}

// NameField adds a field's name to the type error of an UnmarshalJSON method, because encoding/json adds none.
func NameField(err error, name string) error {
	if typeErr, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		typeErr.Field = name
	}
	return err
}

// Position names the line and column of the character that ends at the nth byte of text, counting from 1.
func Position(text []byte, n int64) string {
	through := text[:min(max(n, 0), int64(len(text)))]
	_, size := utf8.DecodeLastRune(through)
	before := through[:len(through)-size]
	line := before[bytes.LastIndexByte(before, '\n')+1:]
	return fmt.Sprintf("line %d, column %d", bytes.Count(before, []byte("\n"))+1, utf8.RuneCount(line)+1)
}

package topology

import (
	"bytes"
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"
)

// maxJSONDepth is the nesting limit of [DecodeStrict], and maxSyntaxDepth is that of encoding/json.
const maxJSONDepth, maxSyntaxDepth = 100, 10_000

var (
	errTruncated = errors.New("the JSON ends too early")
	errTooDeep   = fmt.Errorf("the JSON nests deeper than %d levels", maxJSONDepth)
)

// DecodeStrict reads exactly one JSON value and keeps numbers as they are written. It refuses duplicate keys, because
// readers disagree on which one counts.
func DecodeStrict(text []byte) (any, error) {
	var value any
	err := jsonv2.Unmarshal(text, &value, jsontext.AllowInvalidUTF8(true), jsonv2.WithUnmarshalers(strictValues))

	syntaxErr, _ := errors.AsType[*jsontext.SyntacticError](err)
	switch {
	case err == nil:
		return value, nil
	case errors.Is(err, errTooDeep):
		return nil, errTooDeep
	case errors.Is(err, jsontext.ErrDuplicateName):
		return nil, fmt.Errorf("field %q appears twice", syntaxErr.JSONPointer.LastToken())
	}
	return nil, cmp.Or(CheckSyntax(text), err)
}

var strictValues = jsonv2.UnmarshalFromFunc(func(dec *jsontext.Decoder, value *any) error {
	if dec.StackDepth() > maxJSONDepth {
		return errTooDeep
	}
	if dec.PeekKind() == jsontext.KindNumber {
		*value = json.Number("")
	}
	return errors.ErrUnsupported // the default decoding goes on
})

// CheckSyntax checks that text is one JSON value within the nesting limit of encoding/json. The error gives a position
// and no excerpt, because the text there can be a secret.
func CheckSyntax(text []byte) error {
	dec := jsontext.NewDecoder(bytes.NewBuffer(text), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	_, err := dec.ReadValue()

	syntaxErr, isInvalid := errors.AsType[*jsontext.SyntacticError](err)
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return errTruncated
	case isInvalid && strings.Count(string(syntaxErr.JSONPointer), "/") >= maxSyntaxDepth:
		return fmt.Errorf("%s: the JSON nests deeper than 10,000 levels", Position(text, syntaxErr.ByteOffset+1))
	case isInvalid:
		return fmt.Errorf("%s: invalid JSON", Position(text, syntaxErr.ByteOffset+1))
	}

	if rest := bytes.TrimLeft(text[dec.InputOffset():], " \t\r\n"); len(rest) > 0 {
		return fmt.Errorf("%s: the JSON has more text after its end", Position(text, int64(len(text)-len(rest)+1)))
	}
	return nil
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

package jsonl

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf16"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func bodies(from io.Reader) (text string, err error) {
	err = Read(from, func(line int, r *Record) error {
		text += fmt.Sprintf("%d:%s ", line, r.Body)
		return nil
	})
	return text, err
}

func TestEncodings(t *testing.T) {
	t.Parallel()
	const text = "{\"body\":\"\u0a41\u0100\u0a41😀\"}\r\n\r\n{\"body_base64\":\"Yg==\"}" // in UTF-16, a line feed's bytes straddle these characters
	wide := func(order binary.AppendByteOrder, text string) (out []byte) {
		for _, unit := range utf16.Encode([]rune(text)) {
			out = order.AppendUint16(out, unit)
		}
		return out
	}
	marked := "\ufeff" + text + "\r\n"
	for _, raw := range [][]byte{
		[]byte(text), []byte(marked), wide(binary.LittleEndian, marked), wide(binary.BigEndian, marked),
	} {
		for _, from := range []io.Reader{bytes.NewReader(raw), iotest.OneByteReader(bytes.NewReader(raw))} {
			if got, err := bodies(from); err != nil || got != "1:\u0a41\u0100\u0a41😀 3:b " {
				t.Errorf("% x: %q, %v", raw[:4], got, err)
			}
		}
	}

	if _, err := bodies(bytes.NewReader(wide(binary.LittleEndian, text))); !errors.Is(err, topology.ErrEncoding) {
		t.Errorf("UTF-16 without a byte order mark: %v", err)
	}
}

func TestBadLines(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		`{`:                                "jq -c",
		`{"body":}`:                        "invalid JSON",
		`[{"body":""}]`:                    "JSON array",
		`[`:                                "jq -c '.[]'",
		`[{"body":""},`:                    "jq -c '.[]'",
		`null`:                             "exactly one",
		`{"body":""},`:                     "text follows",
		`{"body":{"a":1}}`:                 `"body" has a JSON object`,
		`{"body":"","body_base64":""}`:     "exactly one",
		`{"body_base64":"!"}`:              "not valid base64",
		`{"bdy":""}`:                       `unknown key "bdy"`,
		`{"body":"\ud83d\ude00\ud83d!"}`:   "surrogate",
		"{\"body\":\"\xe9\"}":              "not UTF-8",
		`{"body":"","headers":[]}`:         "headers an object",
		`{"body":"","properties":{"a":1}}`: "must be a string",
		`{"body":"","headers":{"a":"` + strings.Repeat("a", MaxHeaders) + `"}}`: "larger than 4 MiB",
		`{"headers":` + strings.Repeat("[", 20_000):                             "exceeded max depth",
	} {
		_, err := bodies(strings.NewReader("{\"body\":\"\\\\ud800\"}\n" + line + "\n"))
		if text := fmt.Sprint(err); !strings.HasPrefix(text, "line 2: ") || !strings.Contains(text, want) {
			t.Errorf("%.40s: %v, want %q", line, err, want)
		}
	}
}

func TestUnclosedOutputIsRejected(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	w := NewWriter(&out)
	for range 2 {
		if err := w.Write(Record{Body: []byte("a")}); err != nil {
			t.Fatal(err)
		}
		if _, err := bodies(bytes.NewReader(out.Bytes())); err == nil {
			t.Errorf("%q is accepted", &out)
		}
	}
	if err := w.Close(nil); err != nil {
		t.Fatal(err)
	}
	if got, err := bodies(&out); err != nil || got != "1:a 2:a " {
		t.Errorf("%q, %v", got, err)
	}
}

func TestReadKeepsTheOrderOfALongFile(t *testing.T) {
	t.Parallel()
	const messages = 3000
	var file strings.Builder
	for n := 1; n <= messages; n++ {
		padding := 500
		if n%1000 == 7 {
			padding = 100_000
		}
		fmt.Fprintf(&file, "{\"body\":\"%d %s\"}\n\n", 2*n-1, strings.Repeat("x", padding))
	}
	file.WriteString("{\n" + strings.Repeat("[\n", 100_000))

	visited := 0
	err := Read(strings.NewReader(file.String()), func(number int, r *Record) error {
		visited++
		if number != 2*visited-1 || !strings.HasPrefix(string(r.Body), fmt.Sprint(number, " ")) {
			t.Fatalf("visit %d has line %d: %.10s", visited, number, r.Body)
		}
		return nil
	})
	if visited != messages || !strings.HasPrefix(fmt.Sprint(err), "line 6001: ") {
		t.Errorf("%d visits, then %v", visited, err)
	}
}

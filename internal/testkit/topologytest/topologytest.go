// Package topologytest has helpers for the tests of the topology packages.
package topologytest

import (
	"bytes"
	"flag"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"
)

// OddNames are unusual topic names that every naming convention accepts.
var OddNames = []string{
	"orders", "orders@eu", "orders/eu", "50%", "orders#1", "what?", "a;b", "with space", " ", "tab\there", `"quoted"`, "it's",
	"bestellungen-größer", "注文", "🛒", "a`b", "[x](y)", "{{x}}", "a|b", "^a$", `back\slash`, "Amq.x", "...", "-dlq", ".dlq",
	"x-dlq-x", "x-hold-5s-x", "x-hold-s", "x-hold-5", "\u2028", "\ufffd", "a\x7fb", strings.Repeat("x", 200),
}

// ExpectError fails the test unless err's text contains every string in wantParts.
func ExpectError(t *testing.T, err error, wantParts ...string) {
	t.Helper()
	if err == nil {
		t.Fatalf("accepted; want a refusal that says %q", wantParts)
	}
	for _, part := range wantParts {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("refusal %q does not say %q", err, part)
		}
	}
}

// Durations reads delays such as "5s 30s 2m".
func Durations(t testing.TB, text string) []time.Duration {
	t.Helper()
	var out []time.Duration
	for _, field := range strings.Fields(text) {
		d, err := time.ParseDuration(field)
		if err != nil {
			t.Fatal(err)
		}
		out = append(out, d)
	}
	return out
}

// update is the flag -update.
var update = flag.Bool("update", false, "write the golden files anew")

// Golden compares text with a file. With -update, it writes the file instead.
func Golden(t *testing.T, path string, text []byte) {
	t.Helper()
	if *update {
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, text, 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatalf("%v; write it with -update", err)
	}
	if !bytes.Equal(text, want) {
		got := filepath.Join(t.ArtifactDir(), filepath.Base(path))
		_ = os.WriteFile(got, text, 0o644)
		t.Errorf("%s differs from what is computed now (first at line %d): the contract changed; if it should, write it anew with -update", path, firstDifference(text, want))
	}
}

// firstDifference is the number of the first line in which two texts differ.
func firstDifference(a, b []byte) int {
	aLines, bLines := bytes.Split(a, []byte("\n")), bytes.Split(b, []byte("\n"))
	for i := range min(len(aLines), len(bLines)) {
		if !bytes.Equal(aLines[i], bLines[i]) {
			return i + 1
		}
	}
	return min(len(aLines), len(bLines)) + 1
}

// CheckMermaid fails the test if a line of the diagram is outside the allowed subset of Mermaid.
func CheckMermaid(t *testing.T, diagram string) {
	t.Helper()
	for line := range strings.Lines(diagram) {
		if !mermaidLine.MatchString(strings.TrimSuffix(line, "\n")) {
			t.Errorf("line %q is not plain Mermaid", line)
		}
	}
}

// mermaidLine matches the allowed lines of a diagram. Labels must not contain delimiters or other Mermaid syntax.
var mermaidLine = regexp.MustCompile(`^(flowchart LR|` +
	`  n\d+(\["` + labelPattern + `"\]|\{\{"` + labelPattern + `"\}\}|\(\["` + labelPattern + `"\]\))|` +
	`  n\d+ -->(\|"` + labelPattern + `"\|)? n\d+|` +
	`  classDef [a-z]+ [a-z0-9:,#-]+|` +
	`  class n\d+(,n\d+)* [a-z]+)$`)

const labelPattern = `([^"\[\]{}()<>#;&|\x60\\:%\x00-\x1f]|#\d+;|<br/>)*`

// CheckRoundTrip decodes text, and fails the test unless the value and its encoding survive another round trip
// unchanged.
func CheckRoundTrip[M interface{ Encode() []byte }](t *testing.T, text []byte, decode func([]byte) (M, error)) (M,
	error,
) {
	t.Helper()
	m, err := decode(text)
	if err != nil {
		return m, err
	}
	encoded := m.Encode()
	roundTripped, err := decode(encoded)
	if err != nil {
		t.Fatalf("the encoding of %q does not decode: %v", text, err)
	}
	if !reflect.DeepEqual(roundTripped, m) || !bytes.Equal(roundTripped.Encode(), encoded) {
		t.Fatalf("%q has no fixed point:\n%s\n%s", text, encoded, roundTripped.Encode())
	}
	return m, nil
}

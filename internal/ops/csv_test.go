package ops

import (
	"bytes"
	"encoding/csv"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func readCSV(t *testing.T, text string) [][]string {
	t.Helper()
	text, hasMark := strings.CutPrefix(text, "\ufeff")
	rows, err := csv.NewReader(strings.NewReader(text)).ReadAll()
	if err != nil || !hasMark || !slices.Equal(rows[0], csvColumns) {
		t.Fatalf("%v in %q", err, text)
	}
	return rows[1:]
}

func TestCSVCellsStayText(t *testing.T) {
	t.Parallel()
	cells := map[string]string{"a\x00\xffb": "a\ufffd\ufffdb"}
	for _, text := range []string{
		"=1+1", "+49 30 1", "-2", "@SUM(A1)", " =1", "\tx", "＝1", "'x", "1234567890123456789", "123456789012", "007",
		"12e345", "1-2", "1798600200000-0",
	} {
		cells[text] = "'" + text
	}
	for _, text := range []string{"", "0", "1041", "order-1", "a=b;=c", "Köln \"x\",\ny", "2026-12-30T03:10:00Z", "e"} {
		cells[text] = text
	}
	for text, want := range cells {
		var out strings.Builder
		var msg Message
		msg.ID, msg.LastError = text, text
		if err := (&csvWriter{out: &out}).write(&msg); err != nil {
			t.Fatal(err)
		}
		if row := readCSV(t, out.String())[0]; row[0] != want || row[2] != want {
			t.Errorf("%q gives %q, want %q", text, row, want)
		}
	}
}

func TestCSVBodies(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("ö", maxCellBytes/2)
	for body, want := range map[string][]string{
		`{"id":1234567890123456789}`: {`{"id":1234567890123456789}`, ""},
		"\x00\x01":                   {"AAE=", "base64"},
		"\xfb\xff":                   {"'+/8=", "base64"},
		long:                         {long, ""},
		long + "x":                   {long + "[truncated]", "truncated"},
	} {
		var out strings.Builder
		var msg Message
		msg.Body = []byte(body)
		if err := (&csvWriter{out: &out}).write(&msg); err != nil {
			t.Fatal(err)
		}
		if got := readCSV(t, out.String())[0][10:12]; !slices.Equal(got, want) {
			t.Errorf("%.40q gives %.40q", body, got)
		}
	}
}

func TestCSVIsNoBackup(t *testing.T) {
	t.Parallel()
	for queue, wantRows := range map[generated]int{{}: 0, {n: 2}: 2, {n: 2, withheld: 3}: 3} {
		var out bytes.Buffer
		_, err := exportCSV(t.Context(), queue, topology.RoleDeadLetter, PeekOptions{}, &out)
		isMarked := strings.Contains(out.String(), "INCOMPLETE")
		if len(readCSV(t, out.String())) != wantRows || errors.Is(err, ErrIncomplete) != isMarked {
			t.Errorf("%v: %s", err, &out)
		}
		if _, err := ReadExported(&out); err == nil || !strings.Contains(err.Error(), "CSV") {
			t.Errorf("reading it as an export: %v", err)
		}
	}
}

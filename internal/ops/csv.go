package ops

import (
	"cmp"
	"encoding/base64"
	"io"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/idtrail"
)

// maxCellBytes keeps a cell below Excel's limit of 32,767 characters.
const maxCellBytes = 32_000

// currentIDKey has a message's current id in the column "headers", if the column "id" has an earlier one.
const currentIDKey = "x-redeliver-current-id"

var csvColumns = []string{
	"id", "failed_at", "error", "reason", "attempts", "queue", "routing_key", "ordering_key", "type", "correlation_id",
	"body", "body_note", "headers", "key",
}

var (
	// formulaStart matches a cell that a spreadsheet may evaluate, or whose own apostrophe it may remove.
	formulaStart = regexp.MustCompile(`^(?:[\t\r\n']|[\s\p{Z}\p{Cf}]*[=+\-@＝＋－＠])`)
	// numberLike matches a cell that a spreadsheet may turn into a number or a date, and plainNumber those of them
	// that it shows as they are.
	numberLike  = regexp.MustCompile(`^[\s$(.]*\d[\d\s.,:/eE+%)-]*$`)
	plainNumber = regexp.MustCompile(`^(0|[1-9]\d{0,10})$`)
)

// csvWriter writes messages for a spreadsheet. It quotes every cell, unlike package csv, because a spreadsheet may
// also split cells at semicolons and tabs.
type csvWriter struct {
	out        io.Writer
	hasStarted bool
}

func (w *csvWriter) write(msg *Message) error {
	key := msg.Key()
	msg = msg.redacted()

	var failedAt, attempts string
	if at := timeOrNil(msg.FailedAt); at != nil {
		failedAt = at.Format(time.RFC3339)
	}
	if msg.Attempts > 0 {
		attempts = strconv.Itoa(msg.Attempts)
	}
	headers := map[string]string{}
	for name, value := range readableHeaders(msg.Headers) {
		headers[name] = HeaderText(value)
	}

	firstID := idtrail.All(msg.ID, msg.Headers)[0]
	if firstID != msg.ID {
		headers[currentIDKey] = msg.ID
	}

	headersJSON, err := PlainJSON(headers)
	if err != nil {
		return err
	}
	body, note := csvBody(msg)
	return w.writeRow(firstID, failedAt, msg.LastError, cmp.Or(msg.Cause, msg.Reason), attempts, msg.OriginalQueue,
		msg.OriginalRoutingKey, msg.Group, msg.Type, msg.correlationID(), body, note, string(headersJSON), key)
}

// close ends an incomplete export with a row that says so.
func (w *csvWriter) close(exportErr error) error {
	if exportErr == nil {
		return w.writeRow()
	}
	row := make([]string, len(csvColumns))
	row[0], row[2] = "INCOMPLETE EXPORT", connerr.Redact(exportErr.Error())
	return w.writeRow(row...)
}

// writeRow writes the headings first, if they are still missing.
func (w *csvWriter) writeRow(cells ...string) error {
	var text string
	if !w.hasStarted {
		// Without a byte order mark, Excel does not read the file as UTF-8.
		text, w.hasStarted = "\ufeff"+csvRow(csvColumns), true
	}
	if len(cells) > 0 {
		text += csvRow(cells)
	}
	_, err := io.WriteString(w.out, text)
	return err
}

func csvRow(cells []string) string {
	quoted := make([]string, len(cells))
	for i, cell := range cells {
		if len(cell) > maxCellBytes {
			cell = truncate(cell, maxCellBytes) + "[truncated]"
		}
		cell = strings.Map(func(c rune) rune {
			if isBinary(c) {
				return utf8.RuneError
			}
			return c
		}, cell)
		if needsApostrophe(cell) {
			cell = "'" + cell
		}
		quoted[i] = `"` + strings.ReplaceAll(cell, `"`, `""`) + `"`
	}
	return strings.Join(quoted, ",") + "\r\n"
}

func needsApostrophe(cell string) bool {
	return formulaStart.MatchString(cell) || numberLike.MatchString(cell) && !plainNumber.MatchString(cell)
}

func isBinary(c rune) bool { return unicode.IsControl(c) && c != '\t' && c != '\n' && c != '\r' }

// csvBody returns the body as inspect shows it, and a note on how that differs from the stored bytes.
func csvBody(msg *Message) (text, note string) {
	var notes []string
	text = string(msg.Body)
	d := msg.Decoded()
	if d != nil {
		text, notes = string(d.Body), append(notes, "decoded from "+d.Encoding)
	}
	text = ReadableJSON(text)
	if !utf8.ValidString(text) || strings.ContainsFunc(text, isBinary) {
		text, notes = base64.StdEncoding.EncodeToString([]byte(text)), append(notes, "base64")
	}
	if len(text) > maxCellBytes || d != nil && d.Truncated {
		notes = append(notes, "truncated")
	}
	if msg.Tombstone {
		notes = append(notes, "tombstone")
	}
	return text, strings.Join(notes, ", ")
}

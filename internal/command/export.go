package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
)

// exportView is the result of an export as JSON.
type exportView struct {
	VHost string `json:"vhost"`
	Topic string `json:"topic"`
	Queue string `json:"queue"`
	// File is the name that was written; "" if there is no file.
	File     string   `json:"file"`
	Complete bool     `json:"complete"`
	Found    int      `json:"found"`
	Scanned  int      `json:"scanned"`
	Exported int      `json:"exported"`
	Missed   int      `json:"missed"`
	Lost     int      `json:"lost,omitempty"`
	Notes    []string `json:"notes"`
	Error    string   `json:"error,omitempty"`
	ops.Unknown
	ops.EvalErrorsView
}

// topicAndFileArgs validates the arguments of export and import. The parameter stream is "input" or "output", for the
// error text.
func topicAndFileArgs(stream string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) == 1 || len(args) == 2 && args[1] == "" {
			return usagef("no file was given: pass a file name as the second argument, or - for standard %s", stream)
		}
		return manifestArgs(1, 2)(cmd, args)
	}
}

func (a *app) exportCommand(kind failedQueueKind) *cobra.Command {
	var f scanFlags
	var format string
	cmd := &cobra.Command{
		Use: "export NAME|MANIFEST FILE", Short: "Save the messages in the " + kind.noun + " as JSON Lines or CSV",
		Long: `Export writes one line of JSON per message, and leaves the messages in the queue. It keeps bodies,
properties and header types exactly. A text body is a JSON string that you can edit before an
import.

FILE must not exist. It gets mode 0600, and appears only when the export is complete. Until then,
its name ends in .partial. If FILE is -, messages go to stdout and the result to stderr. An
incomplete export ends with a line that import rejects. The exit code is also 1 if --id, --group or
--key matches nothing.

With --format csv, or if FILE ends in .csv, export writes a table for a spreadsheet. A cell that
could become a formula or lose digits starts with an apostrophe. Bodies are decoded as in inspect,
and cells end after 32,000 bytes. CSV is no backup: import and purge --exported reject it.

` + scanHelp,
		Example: fmt.Sprintf("  redeliver %[1]s export orders backup.jsonl\n"+
			"  redeliver %[1]s purge orders --exported backup.jsonl\n"+
			"  redeliver %[1]s export orders failed.csv --newer-than 1d\n"+
			"  redeliver %[1]s export orders - --group 3f9a1c07be52 | jq -r .body", kind.use),
		Args: topicAndFileArgs("output"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if !cmd.Flags().Changed("format") && strings.EqualFold(filepath.Ext(args[1]), ".csv") {
				format = ops.FormatCSV
			}
			export, err := ops.ExportAs(format)
			if err != nil {
				return err
			}
			m, q, topic, err := a.open(cmd.Context(), kind, args[0])
			if err != nil {
				return err
			}
			var result ops.PeekResult
			write := func(to io.Writer) error {
				return a.scan(cmd.Context(), q.Name, &f, func(ctx context.Context, o ops.PeekOptions) (err error) {
					result, err = export(ctx, topic, kind.role, o, to)
					return err
				})
			}
			file := args[1]
			if file == "-" {
				err = write(a.takeStdout())
			} else {
				file, err = writeNewFile(file, write)
			}
			if err != nil && result.Scanned == 0 && !errors.Is(err, ops.ErrIncomplete) {
				return err
			}
			err = a.printExport(exportView{
				VHost: m.VHost, Topic: m.Topic, Queue: q.Name, File: file, Complete: err == nil, Found: result.Found,
				Scanned:  result.Scanned,
				Exported: result.Matched, Missed: result.Missed, Lost: result.Lost, Unknown: result.Unknown,
				Notes: append([]string{}, result.Notes...), Error: errorText(err), EvalErrorsView: f.filters.EvalErrors(),
			}, err)
			// Fail if the ids matched nothing, so that a script does not go on to purge after an empty backup.
			return cmp.Or(err, findingsIf(f.filters.MatchedNoID()))
		},
	}
	f.add(a, cmd)
	cmd.Flags().StringVar(&format, "format", ops.FormatJSONL, "`FORMAT` of the file: jsonl or csv")
	groupFlags(cmd, "Common flags", "format", "limit")
	return cmd
}

func (a *app) printExport(v exportView, exportErr error) error {
	if a.json() {
		_ = a.printJSON(v) // Run reports a failed write
	} else {
		file := cmp.Or(v.File, "no file")
		if file == "-" {
			file = "standard output"
		}
		if !v.Complete {
			file += "; " + a.styled(red, "the export is incomplete")
		}
		a.printf("queue %s: %s found, %s scanned, %s exported to %s\n%s", sanitize(v.Queue), ops.FormatCount(v.Found),
			ops.FormatCount(v.Scanned), ops.FormatCount(v.Exported), file, a.notes(v.Notes))
	}
	if errors.Is(exportErr, ops.ErrIncomplete) || exportErr == nil && (v.Failed+v.Lost > 0 || v.IsIncomplete()) {
		return errFindings
	}
	return exportErr
}

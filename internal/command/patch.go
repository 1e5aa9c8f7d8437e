package command

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/mergepatch"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

const patchHelp = `With --patch or --patch-file, replay edits each copy with a JSON merge patch (RFC 7396). The patch
is an object with the new values, and null removes a field. Other values keep their bytes. A changed
copy gets the header ` + topology.HeaderEdited + `. A message whose body is not a JSON object stays.
--dry-run shows the changes of the first 10 messages.`

// readPatch parses --patch or --patch-file. It returns nil if neither flag is set.
func readPatch(cmd *cobra.Command) (p *mergepatch.Patch, err error) {
	var text []byte
	var source string
	switch inline, file := cmd.Flag("patch"), cmd.Flag("patch-file"); {
	case inline.Changed && file.Changed:
		return nil, usagef("--patch and --patch-file cannot be combined: pass only one")
	case inline.Changed:
		source = "--patch"
		text, err = topology.DecodeText([]byte(inline.Value.String()))
	case file.Changed:
		source = fmt.Sprintf("--patch-file %q", file.Value)
		text, err = readSmallText(cmd.Context(), file.Value.String())
	default:
		return p, nil
	}
	if err == nil {
		p, err = mergepatch.Parse(text)
	}
	if err != nil {
		return nil, usagef("%s: %w", source, err)
	}
	return p, nil
}

// readSmallText reads a text file of up to 1 MiB.
func readSmallText(ctx context.Context, path string) ([]byte, error) {
	// Opening a named pipe blocks until it has a writer, so use Await to let Ctrl-C interrupt it.
	return ops.Await(ctx, func() ([]byte, error) {
		raw, err := readPath(path, atMost(1<<20))
		if err != nil {
			return nil, err
		}
		return topology.DecodeText(raw)
	})
}

func (a *app) printPatch(v *ops.PatchView) {
	printValue := func(sign string, path []string, text string) {
		text, isTruncated := ops.TruncateText(text, false)
		if isTruncated {
			text += "..."
		}
		if text != "" {
			a.printf("  %s %s: %s\n", sign, sanitize(strings.Join(path, ".")), sanitize(text))
		}
	}
	for _, example := range v.Examples {
		a.printf("message %q\n", example.ID)
		for _, c := range example.Changes {
			printValue("-", c.Path, c.Old)
			printValue("+", c.Path, c.New)
		}
	}
	a.printf("the patch changes %s (%d shown), and leaves %s unchanged\n",
		ops.MessageCount(v.Changed), len(v.Examples), ops.FormatCount(v.Unchanged))
}

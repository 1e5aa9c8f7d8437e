package command

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
)

// withSuggestedCommand appends a suggested command line to an [ops.AdviceError], and returns other errors unchanged.
// The suggestion is the user's command line, with a --where that selects only the affected messages.
func withSuggestedCommand(err error, cmd *cobra.Command, name string) error {
	var advice *ops.AdviceError
	if !errors.As(err, &advice) {
		return err
	}
	var flags []string
	where := advice.Where
	cmd.Flags().Visit(func(f *pflag.Flag) {
		switch list, isRepeatable := f.Value.(pflag.SliceValue); {
		case f.Name == "where":
			if userWhere := f.Value.String(); userWhere != "" {
				where += " && (" + userWhere + ")"
			}
		case isRepeatable:
			for _, value := range list.GetSlice() {
				flags = append(flags, "--"+f.Name, ops.ShellQuote(value))
			}
		case f.NoOptDefVal == "":
			flags = append(flags, "--"+f.Name, ops.ShellQuote(f.Value.String()))
		case f.Value.String() == f.NoOptDefVal:
			flags = append(flags, "--"+f.Name)
		}
	})
	flags = append(flags, "--where", ops.ShellQuote(where))
	if advice.NeedsTarget {
		flags = append(flags, "--to", "QUEUE")
	}
	line := ops.ShellQuote(name) + " " + strings.Join(flags, " ")
	if strings.HasPrefix(name, "-") {
		line = strings.Join(flags, " ") + " -- " + ops.ShellQuote(name)
	}
	// Suggest only the --where flag if the line has unprintable characters, because it could not be copied from a
	// terminal.
	if sanitize(line) != line {
		return fmt.Errorf("%w, and add --where %s", err, ops.ShellQuote(advice.Where))
	}
	return fmt.Errorf("%w, as in: %s %s", err, cmd.CommandPath(), line)
}

// noteRestOfLimit says how to resume a run that has used a part of its --limit. The errors advise running the command
// again, and the same limit would then move more messages than the user asked for (O8).
func (a *app) noteRestOfLimit(o ops.MoveOptions, used int, isUnfinished bool) {
	if isUnfinished && !o.DryRun && !a.json() && 0 < used && used < o.Limit {
		a.logf("this run has used %d of --limit %d: if you run the command again, pass --limit %d",
			used, o.Limit, o.Limit-used)
	}
}

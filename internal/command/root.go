package command

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
)

// The exit codes of every command.
const (
	// ExitOK means that the command finished and found no problems.
	ExitOK = 0
	// ExitFindings means that the command finished and found problems.
	ExitFindings = 1
	// ExitFailed means that the command could not run, or did not finish.
	ExitFailed = 2
)

// ErrInterrupted is the error of a command that Ctrl-C or a signal stopped.
var ErrInterrupted = errors.New("interrupted by Ctrl-C or a signal")

// errFindings makes a command exit with [ExitFindings]. It is not printed, because the command has already printed the
// problems.
var errFindings = errors.New("findings")

// findingsIf returns errFindings if there are problems, and otherwise nil.
func findingsIf(hasProblems bool) error {
	if hasProblems {
		return errFindings
	}
	return nil
}

// Run runs the command line and returns the exit code.
func Run(ctx context.Context, version string, args []string, std Streams) int {
	return newApp(version, std).run(ctx, args)
}

func (a *app) run(ctx context.Context, args []string) int {
	defer func() { a.brokers.Close() }()
	root := a.root()
	root.SetArgs(args)
	cmd, err := root.ExecuteContextC(ctx)
	if writeErr := a.stdout.err; writeErr != nil && (err == nil || errors.Is(err, errFindings)) {
		err = fmt.Errorf("cannot write the result: %w", writeErr)
	}
	switch {
	case err == nil:
		return ExitOK
	case errors.Is(err, errFindings):
		return ExitFindings
	}
	a.printError(cmd, err, args)
	return ExitFailed
}

// errorView is an error as JSON.
type errorView struct {
	Error    string `json:"error"`
	ExitCode int    `json:"exit_code"`
	// Help is the command that prints the usage. It is set only for a usage error.
	Help string `json:"help,omitempty"`
}

// printError prints a command's error as the last output on standard error. With --output json, the error is one line
// of JSON.
func (a *app) printError(cmd *cobra.Command, err error, args []string) {
	v := errorView{Error: err.Error(), ExitCode: ExitFailed}
	var usage *ops.InvalidError
	if errors.As(err, &usage) || !a.isParsed {
		v.Help = cmd.CommandPath() + " --help"
	}
	// Parsing may have failed before it reached --output. Parse that flag again, to print the error in its format.
	if !a.isParsed && !a.json() {
		lenientParser := &cobra.Command{FParseErrWhitelist: cobra.FParseErrWhitelist{UnknownFlags: true}}
		lenientParser.Flags().StringVarP(&a.output, "output", "o", a.output, "")
		lenientParser.Flags().BoolP("help", "h", false, "")
		_ = lenientParser.ParseFlags(args) // err already describes the invalid command line
	}
	if a.json() {
		enc := json.NewEncoder(a.err)
		enc.SetEscapeHTML(false)
		_ = enc.Encode(v) // a failed write to stderr cannot be reported
		return
	}
	a.logf("redeliver: %s", v.Error)
	if v.Help != "" {
		a.logf("See: %s", v.Help)
	}
}

// usagef returns a usage error, which is printed with a pointer to --help.
func usagef(format string, args ...any) error { return ops.Invalidf(format, args...) }

// Root returns the root command, for the generator of the manual.
func Root() *cobra.Command { return newApp("", Streams{}).root() }

const rootLong = `redeliver inspects and repairs a topic's retry topology: its work queue, hold queues, dead-letter
queue and parked queue. Name a queue or a topic, and it discovers the topology from the broker. Or
pass the topic's manifest from Terraform, which also has the retry policy. A path like DIR/
stands for its *.json files. Output is coloured only on a terminal; set NO_COLOR to turn that off.

Exit codes:

    0  Success.
    1  The command ran and found problems.
    2  The command failed, and stderr has the reason.

With --output json, the last stderr line of a failed command is {"error": TEXT, "exit_code": 2}. A
usage error adds "help": COMMAND.`

func (a *app) root() *cobra.Command {
	root := &cobra.Command{
		Use: "redeliver", Short: "Inspect and repair retry topology and dead-letter queues", Long: rootLong,
		Example: `  redeliver status --vhost shop
  redeliver dlq inspect orders-dlq --vhost shop
  terraform output -raw orders_manifest >orders.json
  redeliver verify orders.json
  redeliver status --watch orders.json
  redeliver dlq replay orders.json --dry-run`,
		Version: a.version, SilenceErrors: true, SilenceUsage: true, DisableAutoGenTag: true,
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error {
			if !slices.Contains(outputFormats, a.output) {
				return usagef("--output %q is not valid: use one of %s", a.output, strings.Join(outputFormats, ", "))
			}
			err := cmd.ValidateRequiredFlags()
			a.isParsed = err == nil
			a.initBrokers(cmd)
			return err
		},
	}
	useOwnHelp(root)
	root.SetIn(a.std.In)
	root.SetOut(a.out)
	root.SetErr(a.err)
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return flagError(err) })
	root.PersistentFlags().StringVarP(&a.output, "output", "o", outputTable,
		"output format: "+strings.Join(outputFormats, " or "))
	_ = root.RegisterFlagCompletionFunc("output",
		cobra.FixedCompletions(outputFormats, cobra.ShellCompDirectiveNoFileComp))
	root.AddCommand(
		a.auditCommand(), a.verifyCommand(), a.statusCommand(), a.failedQueueCommand(deadLetterKind),
		a.failedQueueCommand(parkedKind), a.retriesCommand(), a.graphCommand(), a.manifestCommand(),
		a.permissionsCommand(), a.scheduleCommand(), a.importCommand(), a.uiCommand(), a.versionCommand(),
		a.consumeCommand(), a.devCommand(), a.publishCommand(), a.planCommand(),
		a.pauseCommand(), a.resumeCommand(), a.findCommand(),
	)
	root.AddCommand(a.helpTopicCommands()...)
	a.addSelectorFlags(root)
	return root
}

// manifestArgs validates the number of manifest arguments. A maxArgs of 0 means no limit.
func manifestArgs(minArgs, maxArgs int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) < minArgs && cmd.Flags().Lookup("vhost") != nil:
			return usagef("no manifest was given: pass a queue or topic name, a manifest file, or - for standard input")
		case len(args) < minArgs:
			return usagef("no manifest was given: pass a manifest file, or - for standard input")
		case maxArgs > 0 && len(args) > maxArgs:
			return usagef("too many arguments: got %d, expected at most %d", len(args), maxArgs)
		}
		return nil
	}
}

func (a *app) versionCommand() *cobra.Command {
	return &cobra.Command{
		Use: "version", Short: "Print the version", Example: "  redeliver version", Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			if a.json() {
				return a.printJSON(map[string]string{"version": a.version, "go": runtime.Version(), "platform": runtime.GOOS + "/" + runtime.GOARCH})
			}
			a.printf("redeliver %s (%s, %s/%s)\n", a.version, runtime.Version(), runtime.GOOS, runtime.GOARCH)
			return nil
		},
	}
}

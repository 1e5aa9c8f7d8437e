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
	// ExitFine: it was done, and there is nothing to see to.
	ExitFine = 0
	// ExitFindings: it was done, and something is not as it should be.
	ExitFindings = 1
	// ExitFailed: it could not be done, or not to the end.
	ExitFailed = 2
)

// ErrInterrupted is why a command ended that was told to.
var ErrInterrupted = errors.New("interrupted by Ctrl-C or a signal")

// errFindings ends a command that has printed what is not as it should be.
var errFindings = errors.New("findings")

// Run runs the command line and returns the exit code.
func Run(ctx context.Context, version string, args []string, std Streams) int {
	return newApp(version, std).run(ctx, args)
}

func (a *app) run(ctx context.Context, args []string) int {
	defer func() { a.brokers.Close() }()
	root := a.root()
	root.SetArgs(args)
	cmd, err := root.ExecuteContextC(ctx)
	if lost := a.unwritten.err; lost != nil && (err == nil || errors.Is(err, errFindings)) {
		err = fmt.Errorf("cannot write the result: %w", lost)
	}
	switch {
	case err == nil:
		return ExitFine
	case errors.Is(err, errFindings):
		return ExitFindings
	}
	a.sayError(cmd, err, args)
	return ExitFailed
}

// errorView is an error as JSON.
type errorView struct {
	Error    string `json:"error"`
	ExitCode int    `json:"exit_code"`
	// Help is the command that says what can be said instead.
	Help string `json:"help,omitempty"`
}

// sayError says why a command failed, as the last thing that is printed to standard error; one line where it is JSON.
func (a *app) sayError(cmd *cobra.Command, err error, args []string) {
	v := errorView{Error: err.Error(), ExitCode: ExitFailed}
	var usage *ops.InvalidError
	if errors.As(err, &usage) || !a.understood {
		v.Help = cmd.CommandPath() + " --help"
	}
	if !a.understood && !a.json() { // what was read before the mistake does not say everything
		rest := &cobra.Command{FParseErrWhitelist: cobra.FParseErrWhitelist{UnknownFlags: true}}
		rest.Flags().StringVarP(&a.output, "output", "o", a.output, "")
		rest.Flags().BoolP("help", "h", false, "")
		_ = rest.ParseFlags(args) // the mistake is being told of
	}
	if a.json() {
		enc := json.NewEncoder(a.err)
		enc.SetEscapeHTML(false)
		_ = enc.Encode(v) // as the lines below
		return
	}
	a.say("redeliver: %s", v.Error)
	if v.Help != "" {
		a.say("See: %s", v.Help)
	}
}

// usagef is the error of a command line that says nothing that can be done.
func usagef(format string, args ...any) error { return ops.Invalidf(format, args...) }

// Root is the command line, for its documentation.
func Root() *cobra.Command { return newApp("", Streams{}).root() }

// helpWidth is the number of columns that all help fits in.
const helpWidth = 100

const rootLong = `redeliver inspects and repairs a topic's retry topology: its work queue, hold queues, dead-letter
queue and parked queue. Name a queue or a topic, and it discovers the topology from the broker. Or
pass the topic's manifest from Terraform, which also has the retry policy.

Configure RabbitMQ connections with flags or with the provider's environment variables, such as
REDELIVER_RABBITMQ_ENDPOINTS. HTTP headers, the proxy, timeouts, retries, tokens and the SASL
mechanism have environment variables only. Amazon SQS uses the AWS SDK's configuration: environment
variables (such as AWS_PROFILE or AWS_ACCESS_KEY_ID), shared files or the machine's IAM role. The
region defaults to the one in the manifest. NATS uses --nats-url or REDELIVER_NATS_URL, and the
provider's other variables, such as REDELIVER_NATS_CREDENTIALS. Redis uses --redis-url or
REDELIVER_REDIS_URL, and variables such as REDELIVER_REDIS_PASSWORD. Kafka uses --kafka-brokers or
REDELIVER_KAFKA_BROKERS, and variables such as REDELIVER_KAFKA_SASL_MECHANISM. A command contacts
only the brokers that it uses.

Secrets come from the environment, a file or a prompt, never from the command line. Output is
coloured only on a terminal; set NO_COLOR to turn colours off.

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
		CompletionOptions: cobra.CompletionOptions{HiddenDefaultCmd: false},
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error {
			if !slices.Contains(outputs, a.output) {
				return usagef("--output %q is not valid: use one of %s", a.output, strings.Join(outputs, ", "))
			}
			err := cmd.ValidateRequiredFlags()
			a.understood = err == nil
			a.useBrokers(cmd)
			return err
		},
	}
	root.SetUsageTemplate(strings.ReplaceAll(root.UsageTemplate(), ".FlagUsages ", fmt.Sprintf(".FlagUsagesWrapped %d ", helpWidth)))
	root.SetIn(a.std.In)
	root.SetOut(a.out)
	root.SetErr(a.err)
	root.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return flagError(err) })
	root.PersistentFlags().StringVarP(&a.output, "output", "o", outputTable, "output format: "+strings.Join(outputs, " or "))
	_ = root.RegisterFlagCompletionFunc("output", cobra.FixedCompletions(outputs, cobra.ShellCompDirectiveNoFileComp))
	root.AddCommand(
		a.auditCommand(), a.verifyCommand(), a.statusCommand(), a.failedQueueCommand(deadLetters), a.failedQueueCommand(parked), a.graphCommand(), a.manifestCommand(),
		a.permissionsCommand(), a.scheduleCommand(), a.importCommand(), a.uiCommand(), a.versionCommand(),
		a.consumeCommand(), a.devCommand(), a.publishCommand(),
	)
	a.addTopicFlag(root)
	return root
}

// manifestArgs wants manifests as arguments.
func manifestArgs(least, most int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) < least && cmd.Flags().Lookup("vhost") != nil:
			return usagef("no manifest was given: pass a queue or topic name, a manifest file, or - for standard input")
		case len(args) < least:
			return usagef("no manifest was given: pass a manifest file, or - for standard input")
		case most > 0 && len(args) > most:
			return usagef("too many arguments: got %d, expected at most %d", len(args), most)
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

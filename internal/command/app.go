package command

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/term"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/opsbrokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/rmqops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Streams are a command's standard input, output and error.
type Streams struct{ In, Out, Err *os.File }

// The values of --output.
const (
	outputTable = "table"
	outputJSON  = "json"
)

var outputFormats = []string{outputTable, outputJSON}

// app holds the state of one invocation of the program, which all subcommands share.
type app struct {
	// replicas has the addresses from --replica.
	replicas ops.Replicas

	version string
	std     Streams
	// stdout wraps standard output, and records the first write error.
	stdout   errorTrackingWriter
	out, err io.Writer
	output   string
	// logsJSON says that every line of standard error must be JSON.
	logsJSON atomic.Bool
	// isParsed says that cobra has accepted the flags and arguments.
	isParsed bool
	// onlyShows says that the running command is inspect or summary.
	onlyShows bool
	// hasReadStdin says that standard input was consumed. It can be read only once.
	hasReadStdin bool
	selector     topicSelector
	// allSources has the manifests that were last read from files, also those that selector leaves out.
	allSources []source
	usesColour bool
	conn       connectionFlags
	scope      discoveryScope
	// flag returns the value of the named flag. The fields flag, brokers and rabbitMQ are nil until the command line is
	// parsed.
	flag     func(name string) string
	brokers  opsbrokers.Brokers
	rabbitMQ *rmqops.Broker
}

func newApp(version string, std Streams) *app {
	a := &app{version: version, std: std, out: io.Discard, err: io.Discard}
	if std.Out != nil {
		a.out = &a.stdout
		a.stdout.to = std.Out
		a.usesColour = isTerminal(std.Out) && os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"
	}
	if std.Err != nil {
		a.err = std.Err
	}
	return a
}

// errorTrackingWriter is a writer that remembers its first error.
type errorTrackingWriter struct {
	to  io.Writer
	err error
}

func (n *errorTrackingWriter) Write(p []byte) (int, error) {
	written, err := n.to.Write(p)
	if err != nil && n.err == nil {
		n.err = err
	}
	return written, err
}

func isTerminal(f *os.File) bool { return f != nil && term.IsTerminal(int(f.Fd())) }

func (a *app) json() bool { return a.output == outputJSON }

// printf prints a result to standard output.
func (a *app) printf(format string, args ...any) { fmt.Fprintf(a.out, format, args...) }

// logf prints a line for the user, such as a warning, to standard error.
func (a *app) logf(format string, args ...any) { fmt.Fprintf(a.err, format+"\n", args...) }

func (a *app) printJSON(value any) error { return writeJSON(a.out, value, "") }

// writeJSON writes an indented value and a line break. Each line but the first starts with prefix.
func writeJSON(to io.Writer, value any, prefix string) error {
	enc := json.NewEncoder(terminalJSON{to})
	enc.SetEscapeHTML(false)
	enc.SetIndent(prefix, "  ")
	return enc.Encode(value)
}

// controlCharacters matches DEL, the C1 controls, and the characters that reorder text.
var controlCharacters = regexp.MustCompile(`[\x{7f}-\x{9f}\x{202a}-\x{202e}\x{2066}-\x{2069}]`)

// confirm asks a yes-or-no question. If standard input is not a terminal, it returns an error that ends with
// nonTerminalAdvice.
func (a *app) confirm(ctx context.Context, question, nonTerminalAdvice string) (bool, error) {
	if !isTerminal(a.std.In) {
		return false, fmt.Errorf("cannot prompt, because stdin is not a terminal: %s", nonTerminalAdvice)
	}
	fmt.Fprintf(a.err, "%s [y/N] ", question)
	answer, err := ops.Await(ctx, func() (string, error) { return bufio.NewReader(a.std.In).ReadString('\n') })
	if err != nil && !errors.Is(err, io.EOF) {
		fmt.Fprintln(a.err)
		return false, err
	}
	switch strings.ToLower(strings.TrimSpace(answer)) {
	case "y", "yes":
		return true, nil
	}
	return false, nil
}

func asStrings[T ~string](values []T) (texts []string) {
	for _, value := range values {
		texts = append(texts, string(value))
	}
	return texts
}

// style is the ANSI code of a text colour or weight.
type style string

const (
	plain  style = ""
	red    style = "31"
	yellow style = "33"
	green  style = "32"
	dim    style = "2"
	bold   style = "1"
)

// styled applies a style to text, if colours are enabled.
func (a *app) styled(s style, text string) string {
	if !a.usesColour || s == plain || text == "" {
		return text
	}
	return "\x1b[" + string(s) + "m" + text + "\x1b[0m"
}

// formatRoughDuration formats a duration for display. It drops the seconds from one hour on, and the minutes from one
// day on.
func formatRoughDuration(d time.Duration) string {
	unit := time.Second
	switch {
	case d >= 24*time.Hour:
		unit = time.Hour
	case d >= time.Hour:
		unit = time.Minute
	}
	return topology.FormatDuration(d.Truncate(unit))
}

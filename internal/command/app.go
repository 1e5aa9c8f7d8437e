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

// Streams are where a command reads and prints.
type Streams struct{ In, Out, Err *os.File }

// What commands print.
const (
	outputTable = "table"
	outputJSON  = "json"
)

var outputs = []string{outputTable, outputJSON}

// app is one run of the command.
type app struct {
	version string
	std     Streams
	// unwritten is standard output, and why something could not be written to it.
	unwritten noting
	out, err  io.Writer
	output    string
	// logsJSON: every line of standard error must be JSON.
	logsJSON atomic.Bool
	// understood: the command line says something that can be done.
	understood bool
	// read: standard input was read, which is possible once.
	read bool
	// topic is the value of --topic.
	topic    string
	coloured bool
	conn     connection
	scope    scope
	// flag returns the value of a flag. It and the brokers are nil until the command line is understood.
	flag     func(name string) string
	brokers  opsbrokers.Brokers
	rabbitMQ *rmqops.Broker
}

func newApp(version string, std Streams) *app {
	a := &app{version: version, std: std, out: io.Discard, err: io.Discard}
	if std.Out != nil {
		a.out = &a.unwritten
		a.unwritten.to = std.Out
		a.coloured = isTerminal(std.Out) && os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"
	}
	if std.Err != nil {
		a.err = std.Err
	}
	return a
}

// noting writes, and keeps the first error.
type noting struct {
	to  io.Writer
	err error
}

func (n *noting) Write(p []byte) (int, error) {
	written, err := n.to.Write(p)
	if err != nil && n.err == nil {
		n.err = err
	}
	return written, err
}

func isTerminal(f *os.File) bool { return f != nil && term.IsTerminal(int(f.Fd())) }

func (a *app) json() bool { return a.output == outputJSON }

// printf prints a result.
func (a *app) printf(format string, args ...any) { fmt.Fprintf(a.out, format, args...) }

// say tells people something that is no result.
func (a *app) say(format string, args ...any) { fmt.Fprintf(a.err, format+"\n", args...) }

func (a *app) printJSON(value any) error {
	enc := json.NewEncoder(terminalJSON{a.out})
	enc.SetEscapeHTML(false)
	enc.SetIndent("", "  ")
	return enc.Encode(value)
}

// controls are DEL, the C1 controls, and the characters that reorder text.
var controls = regexp.MustCompile(`[\x{7f}-\x{9f}\x{202a}-\x{202e}\x{2066}-\x{2069}]`)

// confirm asks a question on the terminal. Where nobody can answer it is an error that says what to do.
func (a *app) confirm(ctx context.Context, question, otherwise string) (bool, error) {
	if !isTerminal(a.std.In) {
		return false, fmt.Errorf("cannot prompt, because stdin is not a terminal: %s", otherwise)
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

// style is what text looks like on a terminal.
type style string

const (
	plain  style = ""
	bad    style = "31"
	warned style = "33"
	good   style = "32"
	dim    style = "2"
	bold   style = "1"
)

// styled colours text where there are colours.
func (a *app) styled(s style, text string) string {
	if !a.coloured || s == plain || text == "" {
		return text
	}
	return "\x1b[" + string(s) + "m" + text + "\x1b[0m"
}

// about writes a duration for people, as exact as makes sense.
func about(d time.Duration) string {
	unit := time.Second
	switch {
	case d >= 24*time.Hour:
		unit = time.Hour
	case d >= time.Hour:
		unit = time.Minute
	}
	return topology.FormatDuration(d.Truncate(unit))
}

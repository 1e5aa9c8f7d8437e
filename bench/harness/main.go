// Package harness has what all benchmark programs share: flags and signals (Main), runs that take turns (Rounds),
// medians and goals (Figure), and the table and the results file (Report). A program only measures.
package harness

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"syscall"
	"time"
)

const exitUsage = 64

// Options are the common flags. Their values before Main are the defaults.
type Options struct {
	// Messages is the size of a run. If it is 0, the program has no -messages.
	Messages int
	// Runs is the number of rounds. If it is 0, the program has neither -runs nor -limit.
	Runs int
	// Limit is the time after which no further round starts. 0 is no limit.
	Limit time.Duration
	// MinTime is the shortest run that counts; see [Sized]. If it is 0, the program has no -time, -only or -cpuprofile.
	MinTime time.Duration
	// Only selects figures by name. nil selects all.
	Only *regexp.Regexp
	// CPUProfile starts the file names of the CPU profiles. "" is none.
	CPUProfile string
	// Output is the results file. "" is none.
	Output string
}

// Selects reports whether a figure is to be measured.
func (o *Options) Selects(figure string) bool { return o.Only == nil || o.Only.MatchString(figure) }

// UsageError says that a flag has a wrong value.
type UsageError string

func (e UsageError) Error() string { return string(e) }

// Main parses the program's own flags and the common flags, calls measure, and prints and writes its report. The
// figures of a failed measurement are printed, but not written. Main exits if anything fails.
func Main(o *Options, measure func(context.Context) (Report, error)) {
	err := o.parse(flag.CommandLine, os.Args[1:])
	if err == nil {
		err = o.run(measure)
	}
	if err == nil {
		return
	}
	fmt.Fprintf(os.Stderr, "%s: %v\n", filepath.Base(os.Args[0]), err)
	if _, isUsage := errors.AsType[UsageError](err); isUsage {
		os.Exit(exitUsage)
	}
	os.Exit(1)
}

func (o *Options) parse(flags *flag.FlagSet, args []string) error {
	hasMessages, hasRuns := o.Messages > 0, o.Runs > 0
	flags.StringVar(&o.Output, "o", "", "write the results to this `file`, as JSON")
	if hasMessages {
		flags.IntVar(&o.Messages, "messages", o.Messages, "messages in a run")
	}
	if hasRuns {
		flags.IntVar(&o.Runs, "runs", o.Runs, "runs of each case; on a shared machine, a median of 5 moves by 0.1")
		flags.DurationVar(&o.Limit, "limit", o.Limit, "start no further round after this time; 0 is no limit")
	}
	if o.MinTime > 0 {
		flags.DurationVar(&o.MinTime, "time", o.MinTime, "raise -messages for each case until its runs last this long")
		flags.StringVar(&o.CPUProfile, "cpuprofile", "", "write each case's last CPU profile to a file with this `prefix`")
		flags.Func("only", "measure the figures whose name matches this `regexp`", func(s string) (err error) {
			o.Only, err = regexp.Compile(s)
			return err
		})
	}
	if err := flags.Parse(args); err != nil {
		return err
	}
	if hasMessages && o.Messages < 1 || hasRuns && o.Runs < 1 {
		return UsageError("-messages and -runs are at least 1")
	}
	return nil
}

func (o *Options) run(measure func(context.Context) (Report, error)) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	machine := describeMachine()
	report, err := measure(ctx)
	if len(report.Figures) > 0 {
		err = errors.Join(err, report.print(os.Stdout, machine))
	} else if err == nil && o.Only != nil {
		err = UsageError(fmt.Sprintf("no figure's name matches %q", o.Only))
	}
	if err != nil || o.Output == "" {
		return err
	}
	return report.write(o.Output, machine)
}

// Logf reports a step, with the machine's load.
func Logf(format string, args ...any) {
	fmt.Fprintf(os.Stderr, "[load %.2f] %s\n", loadAverage(), fmt.Sprintf(format, args...))
}

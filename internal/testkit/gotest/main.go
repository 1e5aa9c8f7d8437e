// Command gotest runs go test, and records the result of each test, so that several runs can end with one summary.
//
//	gotest RESULTS [ARG]...   runs go test with the arguments, and appends "pass|fail|skip PACKAGE TEST TIME" to RESULTS
//	gotest RESULTS -rest      reads "PACKAGE FILE" lines, and appends "skip" for their tests that have no result
//	gotest RESULTS -todo      reads directories, and prints those with tests that have not passed, each with its -skip
//	gotest RESULTS            prints the failed tests and missing tools in RESULTS, and starts a line with the counts
//
// Like go test, it prints a line for each package and the output of failed tests, or all output with -v. The result of
// a failed test ends with its first message. Each run also appends "cpu SECONDS ELAPSED PACKAGE...". Those
// seconds include the linker, and the servers and programs that the tests started, but no shared broker. The
// attributes that package testtier sets are appended as "KEY PACKAGE TEST VALUE".
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"
)

func main() {
	err := errors.New("usage: gotest RESULTS [ARG]")
	switch args := os.Args[1:]; {
	case len(args) == 1:
		err = summarize(args[0], os.Stdout)
	case len(args) == 2 && args[1] == "-rest":
		err = skipUnstarted(args[0], os.Stdin)
	case len(args) == 2 && args[1] == "-todo":
		err = listTodo(args[0], os.Stdin, os.Stdout)
	case len(args) > 1:
		err = run(args[0], args[1:])
	}
	if err != nil {
		if !errors.As(err, new(*exec.ExitError)) { // go test has said why
			fmt.Fprintln(os.Stderr, "gotest:", err)
		}
		os.Exit(1)
	}
}

func run(resultsFile string, args []string) error {
	results, err := os.OpenFile(resultsFile, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer results.Close()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	cmd := exec.CommandContext(ctx, "go", slices.Concat([]string{"test"}, args, []string{"-json"})...)
	cmd.Stderr = os.Stderr
	// Linux divides the processors among sessions first, and each broker has its own. In one session, all packages
	// together would get as much time as one broker.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) }
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	start := time.Now()
	if err := cmd.Start(); err != nil {
		return err
	}
	var recorded strings.Builder
	packages, err := report(events, os.Stdout, &recorded, slices.Contains(args, "-v"))
	if err != nil {
		return err
	}
	testErr := cmd.Wait()
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if testErr != nil && !strings.Contains("\n"+recorded.String(), "\nfail ") { // it did not get as far as a package
		fmt.Fprintln(&recorded, "fail", cmd)
	}
	fmt.Fprintf(&recorded, "cpu %.1f %.0fs %s\n", (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds(),
		time.Since(start).Seconds(), strings.Join(packages, " "))
	_, err = results.WriteString(recorded.String())
	return errors.Join(err, testErr)
}

// report turns the events of go test -json into text and results, and returns the packages.
func report(events io.Reader, text, results io.Writer, verbose bool) ([]string, error) {
	// held has the output of the tests that have not ended, by package and test.
	held := map[string]map[string]string{}
	hasFailure := map[string]bool{}
	subtests := subtestRuns{}
	for lines := bufio.NewReader(events); ; {
		line, err := lines.ReadBytes('\n')
		if errors.Is(err, io.EOF) {
			delete(held, "")
			return slices.Sorted(maps.Keys(held)), nil
		} else if err != nil {
			return nil, err
		}
		var e struct {
			Action, Package, Test, Output string
			Key, Value                    string
			Elapsed                       float64
		}
		if json.Unmarshal(line, &e) != nil {
			e.Action, e.Output = "build-output", string(line)
		}
		if held[e.Package] == nil {
			held[e.Package] = map[string]string{}
		}
		output := held[e.Package]
		switch {
		case e.Action == "build-output", e.Action == "output" && verbose:
			fmt.Fprint(text, e.Output)
		case e.Action == "output" && e.Test == "" && strings.HasPrefix(e.Output, "ok  \t"):
			fmt.Fprint(text, e.Output)
		case e.Action == "output" && !strings.HasPrefix(e.Output, "=== "):
			output[e.Test] += e.Output
		case e.Action == "attr":
			fmt.Fprintln(results, e.Key, e.Package, e.Test, e.Value)
		case e.Test != "" && (e.Action == "pass" || e.Action == "fail" || e.Action == "skip"):
			var reason string
			if e.Action == "fail" {
				hasFailure[e.Package] = true
				fmt.Fprint(text, output[e.Test])
				reason = fmt.Sprintf(" %.300s", firstMessage(output[e.Test]))
			} else {
				output[""] += afterResult(output[e.Test])
			}
			delete(output, e.Test)
			action := subtests.result(testID{e.Package, e.Test}, e.Action)
			fmt.Fprintf(results, "%s %s %s %.0fs%s\n", action, e.Package, e.Test, e.Elapsed, reason)
		case e.Action == "fail":
			// After a panic or a timeout, some tests have not ended. The package's own lines come last.
			for _, test := range slices.Backward(slices.Sorted(maps.Keys(output))) {
				fmt.Fprint(text, output[test])
			}
			if !hasFailure[e.Package] {
				fmt.Fprintln(results, e.Action, e.Package)
			}
		}
	}
}

// afterResult returns the output that follows a test's result. go test reports a crash there, whichever test caused it.
func afterResult(output string) string {
	_, result, _ := strings.CutLast("\n"+output, "\n--- ")
	_, rest, _ := strings.Cut(result, "\n")
	return rest
}

// firstMessage returns the first line that a test has written itself, or else the first line of its output.
func firstMessage(output string) string {
	for line := range strings.Lines(output) {
		if strings.HasPrefix(line, " ") && strings.Contains(line, ".go:") {
			return strings.TrimSpace(line)
		}
	}

	first, _, _ := strings.Cut(strings.TrimSpace(output), "\n")
	return first
}

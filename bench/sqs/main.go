// Command sqs counts the requests of an Amazon SQS consumer, because AWS bills by request. It runs against the emulator
// fauxqs.
//
//	make bench-sqs
//	bin/bench-sqs -messages 2000
//
// A request receives, deletes or changes up to 10 messages, so each kind needs at least 0.1 requests per message.
// Requests are counted on their way to the emulator: until the work queue is empty for a busy consumer, and for one
// minute for an idle consumer.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"text/tabwriter"

	"github.com/redeliver/terraform-provider-redeliver/bench/results"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest"
)

const exitUsage = 64

func main() {
	flags := flag.NewFlagSet("bench-sqs", flag.ContinueOnError)
	messages := flags.Int("messages", 10_000, "how many messages a run settles")
	output := flags.String("o", "", "write the results to this `file`, as JSON")
	if err := flags.Parse(os.Args[1:]); err != nil {
		os.Exit(exitUsage)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, *messages, *output, os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench-sqs:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, messages int, output string, out io.Writer) (err error) {
	if err := sqstest.Install(ctx); err != nil {
		return err
	}
	service, err := sqstest.Start(ctx, sqstest.FauxQS)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, service.Stop()) }()
	var figures []results.Figure
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "run\tfigure\tvalue\tfloor\tunit\tgoal")
	for _, s := range scenarios(messages) {
		counts, err := s.run(ctx, service)
		if err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
		for _, f := range s.figures(counts) {
			fmt.Fprintf(w, "%s\t%s\t%.3f\t%.3f\t%s\t%s\n", s.name, f.Name, f.Value, f.Baseline, f.Unit, s.verdict(f))
			f.Name = s.name + "_" + f.Name
			figures = append(figures, f)
		}
	}
	if err := w.Flush(); err != nil || output == "" {
		return err
	}
	return results.Write(output, figures)
}

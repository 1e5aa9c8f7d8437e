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
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest"
)

func main() {
	o := harness.Options{Messages: 10_000}
	harness.Main(&o, func(ctx context.Context) (harness.Report, error) { return run(ctx, o.Messages) })
}

func run(ctx context.Context, messages int) (r harness.Report, err error) {
	if err := sqstest.Install(ctx); err != nil {
		return r, err
	}
	service, err := sqstest.Start(ctx, sqstest.FauxQS)
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, service.Stop()) }()
	r.Setting = fmt.Sprintf("the SQS emulator fauxqs, runs of up to %d messages", messages)
	for _, s := range scenarios(messages) {
		counts, err := s.run(ctx, service)
		if err != nil {
			return r, fmt.Errorf("%s: %w", s.name, err)
		}
		r.Figures = append(r.Figures, s.figures(counts)...)
	}
	return r, nil
}

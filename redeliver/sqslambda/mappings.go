package sqslambda

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/lambda"
	"github.com/aws/aws-sdk-go-v2/service/lambda/types"
)

const (
	// restAfterDoubt spares Lambda's control plane, which allows an account only a few requests a second.
	restAfterDoubt = 5 * time.Minute
	askTimeout     = time.Second
)

// mappings knows whether the event source mappings of a queue read a partial batch response.
type mappings struct {
	// declared is true if the user says so.
	declared bool
	client   lambda.ListEventSourceMappingsAPIClient
	queueARN string
	log      *slog.Logger

	restUntil atomic.Int64 // Unix time, which also passes while Lambda freezes the process
}

// readFailures reports false on any doubt. It never reuses a yes, because a mapping can be edited at any time.
func (m *mappings) readFailures(ctx context.Context) bool {
	if m.declared {
		return true
	}
	if m.client == nil || time.Now().Unix() < m.restUntil.Load() {
		return false
	}
	timeout := askTimeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(deadline)/2)
	}
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := m.check(limited)
	if hurried := timeout < askTimeout && limited.Err() != nil; err != nil && !hurried {
		m.restUntil.Store(time.Now().Add(restAfterDoubt).Unix())
		m.log.WarnContext(ctx, "a partial batch response is not known to be safe, so invocations fail instead",
			"for", restAfterDoubt, "error", err)
	}
	return err == nil
}

// check covers every mapping of the queue, because an event does not say which one sent it.
func (m *mappings) check(ctx context.Context) error {
	pages := lambda.NewListEventSourceMappingsPaginator(m.client,
		&lambda.ListEventSourceMappingsInput{EventSourceArn: &m.queueARN})
	found := 0
	for pages.HasMorePages() {
		page, err := pages.NextPage(ctx, func(o *lambda.Options) { o.Retryer = aws.NopRetryer{} })
		if err != nil {
			return fmt.Errorf("calling lambda:ListEventSourceMappings: %w", err)
		}
		for _, mapping := range page.EventSourceMappings {
			id, state := aws.ToString(mapping.UUID), aws.ToString(mapping.State)
			if !slices.Contains(mapping.FunctionResponseTypes, types.FunctionResponseTypeReportBatchItemFailures) {
				return fmt.Errorf("mapping %s would delete failed records: add ReportBatchItemFailures to its "+
					"function response types", id)
			}
			if state != "Enabled" && state != "Disabled" {
				return fmt.Errorf("mapping %s has the state %q, so its old settings may still apply", id, state)
			}
			found++
		}
	}
	if found == 0 {
		return errors.New("the queue has no event source mapping in the client's account and region")
	}
	return nil
}

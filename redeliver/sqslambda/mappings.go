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
	// pauseAfterFailedCheck is how long checks are skipped after a check has failed. It spares Lambda's control plane,
	// which allows an account only a few requests a second.
	pauseAfterFailedCheck = 5 * time.Minute
	listTimeout           = time.Second
)

// mappingChecker checks whether the event source mappings of a queue read a partial batch response.
type mappingChecker struct {
	// isDeclared is true if Config.ReportBatchItemFailures is set, which skips the check.
	isDeclared bool
	client     lambda.ListEventSourceMappingsAPIClient
	queueARN   string
	log        *slog.Logger

	pausedUntil atomic.Int64 // Unix time, which also passes while Lambda freezes the process
}

// supportsPartialResponse reports whether every mapping is known to honour a partial batch response. It never caches a
// true result, because a mapping can be edited at any time.
func (m *mappingChecker) supportsPartialResponse(ctx context.Context) bool {
	if m.isDeclared {
		return true
	}
	if m.client == nil || time.Now().Unix() < m.pausedUntil.Load() {
		return false
	}
	timeout := listTimeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(deadline)/2)
	}
	checkCtx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := m.check(checkCtx)
	if wasCutShort := timeout < listTimeout && checkCtx.Err() != nil; err != nil && !wasCutShort {
		m.pausedUntil.Store(time.Now().Add(pauseAfterFailedCheck).Unix())
		m.log.WarnContext(ctx, "a partial batch response is not known to be safe, so invocations fail instead",
			"for", pauseAfterFailedCheck, "error", err)
	}
	return err == nil
}

// check covers every mapping of the queue, because an event does not say which one sent it.
func (m *mappingChecker) check(ctx context.Context) error {
	pages := lambda.NewListEventSourceMappingsPaginator(m.client,
		&lambda.ListEventSourceMappingsInput{EventSourceArn: &m.queueARN})
	mappingCount := 0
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
			mappingCount++
		}
	}
	if mappingCount == 0 {
		return errors.New("the queue has no event source mapping in the client's account and region")
	}
	return nil
}

package redeliver

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
)

// Runner is a consumer or a [Group] of consumers. It runs until it is stopped.
type Runner interface {
	// Run handles messages until ctx is done or Close is called, and then shuts down. Call it only once.
	Run(ctx context.Context) error
	// Close shuts down, waits, and returns the result of Run. It may be called at any time and more than once.
	Close() error
	// Health returns the current health.
	Health() Health
}

// Group runs several consumers with one shutdown. If one fails, the others stop too. It implements [Runner].
type Group struct {
	retries
	runners runnerList
}

// retries lets [HealthHandler] serve the failing messages.
type retries = retrying.Link

type runnerList []Runner

func (l runnerList) RetrySources() []retrying.Source { return retrying.SourcesOf(l...) }

var _ Runner = (*Group)(nil)

// errEmptyGroup is returned by Run for a group without consumers.
var errEmptyGroup = errors.New("running a group: it has no consumer; open consumers and pass them to redeliver.NewGroup")

// NewGroup returns a group of consumers that are open and not yet running.
func NewGroup(runners ...Runner) *Group {
	list := append(runnerList(nil), runners...)
	return &Group{retrying.LinkTo(list), list}
}

// Run runs all consumers until ctx is done, [Group.Close] is called, or one of them fails. It then shuts them down
// concurrently, each within its own Config.DrainTimeout. Closing a single consumer does not stop the others.
//
// It returns after all have stopped, with nil or their joined errors, each prefixed with its topic. errors.As finds a
// *[DrainError] or a *[BindError] among them.
func (g *Group) Run(ctx context.Context) error {
	if len(g.runners) == 0 {
		return errEmptyGroup
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	return g.forEachParallel(func(r Runner) error {
		err := r.Run(ctx)
		if err != nil {
			cancel()
		}
		return err
	})
}

// Close shuts all consumers down concurrently, waits, and returns their errors like Run. It may be called at any time
// and more than once, including before Run, for example if another consumer could not be opened.
func (g *Group) Close() error {
	return g.forEachParallel(Runner.Close)
}

// Health returns the combined health of all consumers: see [JoinHealth].
func (g *Group) Health() Health {
	parts := make([]Health, len(g.runners))
	for i, r := range g.runners {
		parts[i] = r.Health()
	}
	return JoinHealth("", parts...)
}

// forEachParallel calls do for all runners at the same time and joins their errors, in the
// order of the runners.
func (g *Group) forEachParallel(do func(Runner) error) error {
	errs := make([]error, len(g.runners))
	var wg sync.WaitGroup
	for i, r := range g.runners {
		wg.Go(func() { errs[i] = withTopicPrefix(r.Health().Topic, do(r)) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// withTopicPrefix prefixes err with the topic, unless it already begins with the topic, as most errors do.
func withTopicPrefix(topic string, err error) error {
	if err == nil || topic == "" || strings.HasPrefix(err.Error(), fmt.Sprintf("topic %q", topic)) {
		return err
	}
	return fmt.Errorf("topic %q: %w", topic, err)
}

package ops

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

const (
	// stepTimeout is how long an instance has to stop receiving, or to subscribe. A long poll on SQS takes up to 20 s.
	// It is well below [retrying.UnsubscribeAfter].
	stepTimeout = 30 * time.Second
	// stepInterval is the time between two questions whether a step has taken effect.
	stepInterval = 100 * time.Millisecond
)

// PauseOptions say whether to pause or to resume.
type PauseOptions struct {
	Resume bool
	// For ends a pause by itself, unless it is 0.
	For time.Duration
}

// Action returns "pause" or "resume".
func (o PauseOptions) Action() string {
	if o.Resume {
		return "resume"
	}
	return "pause"
}

// Pause pauses or resumes the running consumers of topics. The result lists the instances that it has missed. After an
// error, nothing has changed, unless ctx has ended.
func (r Replicas) Pause(ctx context.Context, manifests []topology.Manifest, o PauseOptions) (PauseResult, error) {
	if err := r.CheckPause(manifests, o); err != nil {
		return PauseResult{}, err
	}
	token, err := r.Token()
	if err != nil {
		return PauseResult{}, fmt.Errorf("reading the action token: %w", err)
	}

	instances, missed, err := r.findInstances(ctx, manifests)
	if err != nil {
		return PauseResult{}, err
	}
	defer func() {
		for _, in := range instances {
			in.client.Close()
		}
	}()

	if o.Resume {
		takeStep(ctx, instances, token, retrying.PauseRequest{Step: retrying.Resume})
	} else {
		takeStep(ctx, instances, token, retrying.PauseRequest{Step: retrying.StopCalls, For: o.For})
		// After Ctrl-C too, so that the stopped instances do not keep their messages.
		takeStep(context.WithoutCancel(ctx), instances, token, retrying.PauseRequest{Step: retrying.Unsubscribe})
	}
	return newPauseResult(manifests, instances, missed, o), context.Cause(ctx)
}

// CheckPause refuses a pause or a resume that cannot work. It asks no instance.
func (r Replicas) CheckPause(manifests []topology.Manifest, o PauseOptions) error {
	for _, m := range manifests {
		if len(m.WorkQueues()) == 0 || m.Discovery != nil && m.Discovery.WholeQueue {
			return Invalidf("the named queue is not a work queue, so it has no consumer to %s: name a topic or its "+
				"work queue", o.Action())
		}
	}

	switch {
	case len(r.Addresses) == 0:
		return Invalidf("no instance to %s was given: %s", o.Action(), passReplicas)
	case r.Token == nil:
		return &InvalidError{errNoToken}
	}
	return nil
}

// takeStep takes a step on all instances at once. It skips those that have failed an earlier step.
func takeStep(ctx context.Context, instances []*instance, token string, request retrying.PauseRequest) {
	var wg sync.WaitGroup
	for _, in := range instances {
		if in.err == nil {
			wg.Go(func() { in.err = in.takeStep(ctx, token, request) })
		}
	}
	wg.Wait()
}

// takeStep repeats a step until it has taken effect, or until stepTimeout has passed.
func (in *instance) takeStep(ctx context.Context, token string, request retrying.PauseRequest) error {
	request.Consumers = in.consumers
	for deadline := time.Now().Add(stepTimeout); ; {
		requestCtx, cancel := context.WithTimeout(ctx, listTimeout)
		states, err := in.client.TakePauseStep(requestCtx, token, request)
		cancel()
		if err != nil {
			return err
		}
		in.states = states

		if i := slices.IndexFunc(states, func(s retrying.PauseState) bool { return s.Error != "" }); i >= 0 {
			return fmt.Errorf("its pause has ended, but it cannot subscribe, and keeps trying: %s", states[i].Error)
		}

		isChanging := slices.ContainsFunc(states, func(s retrying.PauseState) bool { return s.IsChanging })
		if !isChanging || request.Step == retrying.Unsubscribe {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("it has accepted the request, but has not completed it within %s; see its log", stepTimeout)
		}
		if sleep.For(ctx, stepInterval) != nil {
			return nil //nolint:nilerr // the instance completes the step without us
		}
	}
}

package batching

import (
	"context"
	"errors"
	"slices"
)

// outageAfter is how many single-message calls must fail in a row before an outage is assumed. Splitting a batch in
// halves then only wastes calls.
const outageAfter = 3

// run passes a batch to its sink, the batch handler. If the call fails, run looks for the members (messages) at fault.
func (h *Host) run(b *batch) {
	members := h.dropCancelled(b.members)
	if len(members) == 0 {
		return
	}
	s := &split{host: h, sink: b.sink}
	if s.batchErr = s.try(members); s.batchErr != nil && len(members) > 1 {
		s.halve(members)
		s.run()
	}
}

// split is the search in a batch that has failed.
type split struct {
	host     *Host
	sink     *Sink
	batchErr error
	// parts have the unfinished members. The last part is tried next.
	parts                    [][]*Member
	hasSucceeded, hasSampled bool
}

// run tries each part, and halves those that fail. While single members keep failing, it tries each member alone, which
// takes about half as many calls. It does so only if a part has succeeded, or for members that must fail alone.
func (s *split) run() {
	for len(s.parts) > 0 {
		keepsFailing := s.sink.singleFailures.Load() >= outageAfter
		if keepsFailing && !s.hasSucceeded && !s.hasSampled {
			s.stopIfOutage()
			continue
		}

		part := s.host.dropCancelled(s.parts[len(s.parts)-1])
		s.parts = s.parts[:len(s.parts)-1]
		if len(part) == 0 {
			continue
		}
		if keepsFailing {
			s.parts = append(s.parts, part[1:])
			part = part[:1]
		}
		if s.try(part) != nil && len(part) > 1 {
			s.halve(part)
		}
	}
}

func (s *split) halve(part []*Member) {
	s.parts = append(s.parts, part[len(part)/2:], part[:len(part)/2])
}

// try calls the sink. It finishes the members if the call succeeds, or if a member fails alone.
func (s *split) try(part []*Member) error {
	err := s.host.call(s.sink, part)
	switch {
	case err == nil:
		s.hasSucceeded = true
		s.sink.singleFailures.Store(0)
		s.host.finish(nil, part...)
	case len(part) == 1:
		s.sink.singleFailures.Add(1)
		s.host.finish(err, part...)
	}
	return err
}

// stopIfOutage tries a sample of the members alone. If none succeeds, the others get the batch's error, unless it would
// end their retries. The unfinished members become one part.
func (s *split) stopIfOutage() {
	s.hasSampled = true
	slices.Reverse(s.parts)
	rest := slices.Concat(s.parts...)

	for _, m := range slices.Clone(sample(rest)) {
		rest = slices.DeleteFunc(rest, func(other *Member) bool { return other == m })
		if alone := s.host.dropCancelled([]*Member{m}); len(alone) > 0 && s.try(alone) == nil {
			s.parts = [][]*Member{rest}
			return
		}
	}

	var mustFailAlone []*Member
	for _, m := range s.host.dropCancelled(rest) {
		if isRetried, ok := m.ctx.Value(retryCheckKey{}).(func(error) bool); ok && isRetried(s.batchErr) {
			s.host.finish(s.batchErr, m)
		} else {
			mustFailAlone = append(mustFailAlone, m)
		}
	}
	s.parts = [][]*Member{mustFailAlone}
}

type retryCheckKey struct{}

// WithRetryCheck returns a context whose member may get the error of a whole batch, if isRetried accepts that error.
func WithRetryCheck(ctx context.Context, isRetried func(error) bool) context.Context {
	return context.WithValue(ctx, retryCheckKey{}, isRetried)
}

type gateKey struct{}

// WithGate returns a context whose member is passed to a sink only after await has returned.
func WithGate(ctx context.Context, await func()) context.Context {
	return context.WithValue(ctx, gateKey{}, await)
}

type lossCheckKey struct{}

// WithLossCheck returns a context whose member is passed to no sink once lossErr returns an error. The members of a
// lost connection are cancelled one by one, and the first of them starts the batch.
func WithLossCheck(ctx context.Context, lossErr func() error) context.Context {
	return context.WithValue(ctx, lossCheckKey{}, lossErr)
}

// takenBackErr returns why a shutdown or the broker has taken a member back, or nil.
func (m *Member) takenBackErr() error {
	if lossErr, ok := m.ctx.Value(lossCheckKey{}).(func() error); ok && m.ctx.Err() == nil {
		return lossErr()
	}
	return context.Cause(m.ctx)
}

// dropCancelled finishes the members that a shutdown or the broker has taken back, and returns the others.
func (h *Host) dropCancelled(part []*Member) []*Member {
	for _, m := range part {
		if await, ok := m.ctx.Value(gateKey{}).(func()); ok && m.ctx.Err() == nil {
			await()
		}
	}
	return slices.DeleteFunc(part, func(m *Member) bool {
		err := m.takenBackErr()
		if err != nil {
			h.finish(err, m)
		}
		return err != nil
	})
}

func (h *Host) finish(err error, members ...*Member) {
	h.OnActivity(len(members))
	for _, m := range members {
		m.done <- err
	}
}

// call calls the sink with the values of the first member's context. The call is cancelled once the contexts of all
// members are cancelled.
func (h *Host) call(s *Sink, part []*Member) error {
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(part[0].ctx))
	defer cancel(nil)
	result := make(chan error, 1)
	go func() {
		err := errExited
		defer func() { result <- err }()
		err = h.Call(ctx, func(ctx context.Context) error { return s.Handle(ctx, part) })
	}()
	for _, m := range part {
		select {
		case err := <-result:
			return err
		case <-m.ctx.Done():
		}
	}
	cancel(context.Cause(part[0].ctx))
	return <-result
}

var errExited = errors.New("the batch handler ended its goroutine")

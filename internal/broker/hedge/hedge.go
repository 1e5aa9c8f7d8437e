// Package hedge overlaps attempts to connect or to read, so that a node that stays silent costs little time. Behind a
// load balancer, or after an election, the next attempt reaches another node.
package hedge

import (
	"context"
	"slices"
	"time"
)

const (
	// patience is how long an attempt runs before the next one starts beside it.
	patience = 3 * time.Second
	// pause is the time from a failure to the next attempt.
	pause = 250 * time.Millisecond
)

// Attempts describes the attempts to get one connection or answer.
type Attempts[T any] struct {
	Limit int
	// Try makes attempt n, which counts from 0. Its context ends with [Attempts.First].
	Try func(ctx context.Context, n int) (T, error)
	// IsFinal reports whether further attempts would fail in the same way.
	IsFinal func(error) bool
	// Discard closes a connection that came too late.
	Discard func(T)
}

// First returns the first success. It fails with the last attempt, or with a final error unless an earlier attempt is
// still running.
func (a Attempts[T]) First(ctx context.Context) (T, error) {
	type result struct {
		n     int
		value T
		err   error
	}
	results, returned := make(chan result), make(chan struct{})
	defer close(returned)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var running []int
	next := time.NewTimer(0)
	defer next.Stop()
	for started := 0; ; {
		select {
		case <-next.C:
			go func(n int) {
				value, err := a.Try(ctx, n)
				select {
				case results <- result{n, value, err}:
				case <-returned:
					if err == nil {
						a.Discard(value)
					}
				}
			}(started)
			running = append(running, started)
			if started++; started < a.Limit {
				next.Reset(patience)
			}
		case r := <-results:
			isOldest := running[0] == r.n
			running = slices.DeleteFunc(running, func(n int) bool { return n == r.n })
			switch {
			case r.err == nil, ctx.Err() != nil, isOldest && a.IsFinal(r.err), started == a.Limit && len(running) == 0:
				return r.value, r.err
			case r.n == started-1 && started < a.Limit:
				next.Reset(pause)
			}
		}
	}
}

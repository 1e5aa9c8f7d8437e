// Package dependency lets middleware tell its consumer's health that it waits for a service, such as the duplicate
// guard's store. Such a wait has no outcome, so the consumer cannot tell it from a long job. The package also
// tells the guard whether the broker assigns ids.
package dependency

import (
	"context"
	"sync/atomic"
	"time"
)

// Status has the latest failure that no success has followed. The zero value has none.
type Status struct{ failure atomic.Pointer[Failure] }

// Failure is a failed request.
type Failure struct {
	At  time.Time
	Err error
}

type statusKey struct{}

// With returns a context whose handlers report to s.
func (s *Status) With(ctx context.Context) context.Context {
	return context.WithValue(ctx, statusKey{}, s)
}

// Failure returns nil unless the latest request failed.
func (s *Status) Failure() *Failure { return s.failure.Load() }

// Report records the result of a request. It does nothing outside a consumer's handler.
func Report(ctx context.Context, err error) {
	switch s, _ := ctx.Value(statusKey{}).(*Status); {
	case s == nil:
	case err != nil:
		s.failure.Store(&Failure{At: time.Now(), Err: err})
	case s.Failure() != nil:
		s.failure.Store(nil)
	}
}

type assignedIDsKey struct{}

// WithAssignedIDs tells middleware that the broker gives a message a new id each time it is sent.
func WithAssignedIDs(ctx context.Context) context.Context {
	return context.WithValue(ctx, assignedIDsKey{}, true)
}

// HasAssignedIDs reports whether ctx derives from [WithAssignedIDs].
func HasAssignedIDs(ctx context.Context) bool { return ctx.Value(assignedIDsKey{}) != nil }

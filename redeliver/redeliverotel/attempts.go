package redeliverotel

import (
	"sync"
	"sync/atomic"

	"go.opentelemetry.io/otel/trace"
)

// attemptSpans remembers, by message id, the last span of each message that will be retried. A message that is retried
// in place keeps its original headers. If the producer sent no trace context, nothing else connects its attempts. Two
// maps bound the memory: when current has maxSpansPerMap entries, it replaces previous.
type attemptSpans struct {
	hasSpans          atomic.Bool // lets take skip the lock while both maps are empty
	mu                sync.Mutex
	current, previous map[string]trace.SpanContext
}

const maxSpansPerMap = 4096

// store remembers the span of an attempt that will be followed by another attempt.
func (a *attemptSpans) store(id string, span trace.SpanContext) {
	if id == "" || !span.IsValid() {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.current == nil || len(a.current) >= maxSpansPerMap {
		a.previous, a.current = a.current, make(map[string]trace.SpanContext)
	}
	a.current[id] = span
	a.hasSpans.Store(true)
}

// take removes and returns the span of the message's previous attempt. It is invalid if there is none.
func (a *attemptSpans) take(id string) trace.SpanContext {
	if id == "" || !a.hasSpans.Load() {
		return trace.SpanContext{}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	span, ok := a.current[id]
	if !ok {
		span = a.previous[id]
	}
	delete(a.current, id)
	delete(a.previous, id)
	a.hasSpans.Store(len(a.current)+len(a.previous) > 0)
	return span
}

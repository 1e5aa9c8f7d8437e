package redeliver

import "slices"

// Middleware wraps a [Handler], for example to log, to skip duplicates or to change outcomes. It sees messages before
// their bodies are decoded, so it also sees the outcomes of those that do not decode. Values that it adds to the
// context reach the handler. Package redeliver/dedupe has middleware that skips duplicates.
//
//	func slow(limit time.Duration) redeliver.Middleware {
//		return func(next redeliver.Handler) redeliver.Handler {
//			return redeliver.HandlerFunc(func(ctx context.Context, msg *redeliver.Message) redeliver.Outcome {
//				begun := time.Now()
//				outcome := next.Handle(ctx, msg)
//				if took := time.Since(begun); took > limit {
//					slog.WarnContext(ctx, "slow", "id", msg.ID, "took", took)
//				}
//				return outcome
//			})
//		}
//	}
type Middleware func(next Handler) Handler

// Chain wraps a handler in middleware. The first middleware is the outermost: it sees a message first and its outcome
// last. Nil entries are skipped.
func Chain(h Handler, mw ...Middleware) Handler {
	for _, m := range slices.Backward(mw) {
		if m != nil {
			h = m(h)
		}
	}
	return h
}

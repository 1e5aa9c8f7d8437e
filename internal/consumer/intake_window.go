package consumer

import (
	"math"
	"math/bits"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const (
	// MaxWaitingBytes limits the total body size of the waiting messages for which the window grows.
	MaxWaitingBytes = 64 << 20
	// bufferTime and bufferBytes bound the messages that are prefetched for busy workers. A kill costs each of them a
	// delivery, and another instance could handle them sooner. A call that is shorter than bufferTime is quick.
	bufferTime  = time.Second
	bufferBytes = 8 << 20
	// maxSlack bounds [Window].Slack.
	maxSlack = 128
)

// buffer is how many messages are worth prefetching for busy workers.
type buffer struct {
	// quick counts the recent quick calls. Each review halves it, so it is about their number in one bufferTime.
	quick int
	// size is 0 or a power of two, so it seldom changes. Only a review lowers it for a lack of quick calls.
	size int
}

// measure updates the moving averages and the buffer after a handler call.
func (in *intake) measure(took time.Duration, size int) {
	if !in.measured {
		in.handlerTime, in.bodySize, in.measured = took, size, true
	}
	const weight = 8
	in.handlerTime += (took - in.handlerTime) / weight
	in.bodySize += (size - in.bodySize) / weight
	if took < bufferTime {
		in.buffer.quick = min(in.buffer.quick+1, 8*maxSlack)
	}
	in.resizeBuffer(in.buffer.size)
}

// resizeBuffer sizes the buffer for a quarter of the quick calls. That covers a round trip to the broker.
func (in *intake) resizeBuffer(least int) {
	n := min(max(least, in.buffer.quick/4), bufferBytes/max(1, in.bodySize), maxSlack)
	if rate := in.limit.rate; rate > 0 {
		n = int(min(float64(n), rate*bufferTime.Seconds()))
	}
	in.buffer.size = 1 << bits.Len(uint(n)) >> 1 //nolint:gosec // n is not negative
}

// ageBuffer lowers the buffer. It drops to 0 if no call starts or ends for bufferTime, or a task waits that long.
func (in *intake) ageBuffer(now time.Time) {
	if now.Sub(in.moved) >= bufferTime || in.ready.len() > 0 && now.Sub(in.ready.first().queued) >= bufferTime {
		in.buffer.quick = 0
	}
	in.resizeBuffer(0)
	in.buffer.quick /= 2
}

// surplus counts the tasks that wait for a worker beyond the window, if another instance can have them for free.
func (in *intake) surplus() int {
	if !in.requeuesFreely || !in.adapts || in.limit.rate > 0 || in.suspects.isNarrow() {
		return 0
	}
	w := in.window()
	if in.paused {
		return in.ready.len() - w.Places
	}
	return min(in.ready.len(), in.busy+in.ready.len()-w.Places-w.Slack)
}

// takeSurplus removes the surplus tasks that have waited too long. It keeps a task if only this process knows its retry
// count.
func (in *intake) takeSurplus(now time.Time) []*task {
	n, p := in.surplus(), in.policy
	return in.ready.take(func(t *task) bool {
		if n <= 0 || max(now.Sub(t.queued), now.Sub(in.moved)) < bufferTime || p.RetryCount(&t.Delivery) < t.retries() {
			return false
		}
		n--
		return true
	})
}

// window returns the deliveries that the consumer wants.
func (in *intake) window() Window {
	w := Window{Places: in.prefetch}
	if in.adapts {
		size := in.buffer.size
		w = Window{Places: in.workers, Held: in.credit(), Exact: size < in.workers}
		if !in.noPrefetch { // a large pool has some slack, or the transport would resize for each message
			w.Places, w.Slack, w.Exact = min(in.prefetch, in.workers+size), max(size, min(in.workers/16, maxSlack)), size == 0
		}
		if rate := in.limit.rate; rate > 0 && rate < float64(in.workers) { // idle workers could not start more
			w.Places, w.Slack, w.Exact = min(w.Places, in.busy+int(math.Ceil(rate*bufferTime.Seconds()))), 0, false
		}
		w.Places += in.overtakingPlaces()
		if in.paused { // AMQP has no window of 0
			w.Places, w.Slack, w.Exact = 1, 0, true
		}
	}
	if in.suspects.isNarrow() {
		w.Places, w.Slack = 1, 0
		if !in.adapts {
			w.Held = min(in.held.len(), in.prefetch-w.Places)
		}
	}
	w.Paused = in.paused && in.policy.Polls()
	return w
}

// overtakingPlaces returns the extra places that let new messages overtake retries in an outage. A worker does not
// wait for a delivery. So if retries are slow, its next new message must have arrived before it is free.
func (in *intake) overtakingPlaces() int {
	n := min(1, in.outage.probes)
	if in.handlerTime >= bufferTime && in.policy.MaxRetries > 0 && !in.noPrefetch {
		n = max(n, min(in.workers, in.overtaken.len()))
	}
	return n
}

// waiting counts the messages that wait for something other than a worker, and their bodies.
func (in *intake) waiting() (n, bytes int) {
	n, bytes = in.held.len(), in.held.bytes
	if in.policy.MaxRetries > 0 { // else no first attempt could overtake them
		n, bytes = n+in.overtaken.len(), bytes+in.overtaken.bytes
	}
	if !in.suspects.isNarrow() {
		for _, t := range in.suspects.waiting {
			n, bytes = n+1, bytes+len(t.Message.Body)
		}
	}
	if in.lanes != nil {
		n, bytes = n+in.lanes.waiting(), bytes+int(in.lanes.bytes.Load())
	}
	return n, bytes
}

// credit returns how much the window grows for waiting messages, within the limits on their number and size.
func (in *intake) credit() int {
	n, bytes := in.waiting()
	return min(n, mostWaiting(n, bytes))
}

// mostWaiting returns how many messages may wait, if n of them have this many bytes.
func mostWaiting(n, bytes int) int {
	return int(min(redeliver.DefaultMaxWaiting, int64(n)*MaxWaitingBytes/int64(max(1, bytes))))
}

// isFull reports whether the waiting messages have reached the bounds of a window that adapts.
func (in *intake) isFull() bool {
	n, bytes := in.waiting()
	return in.adapts && (n >= redeliver.DefaultMaxWaiting || bytes >= MaxWaitingBytes)
}

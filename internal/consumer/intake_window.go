package consumer

import (
	"math"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const (
	// MaxWaitingBytes limits the growth of the prefetch window, which is the number of unacked deliveries that the
	// consumer accepts. The window grows by one for each message that waits, as for a retry, until their bodies total
	// this size.
	MaxWaitingBytes = 64 << 20
	// bufferTime and bufferBytes bound the messages that are prefetched for busy workers. Killing the process raises
	// their delivery counts, and another instance could handle them sooner. A handler call that is shorter than
	// bufferTime is called quick.
	bufferTime  = time.Second
	bufferBytes = 8 << 20
	// maxSlack bounds [Window].Slack outside an outage or a wave.
	maxSlack = 128
)

// prefetchBuffer is how many messages are worth prefetching for busy workers.
type prefetchBuffer struct {
	// quickCalls counts the recent quick calls. [scheduler.review] halves it periodically, so it is about their number
	// in one bufferTime.
	quickCalls int
	// size is 0 or a power of two, so it seldom changes. Only [scheduler.review] lowers it for a lack of quick calls.
	size int
	// isFailing is true from a call in an outage until the workers have been idle for outageSlackIdle.
	isFailing bool
}

// measure updates the moving averages and the buffer after a handler call.
func (in *intake) measure(duration time.Duration, size int) {
	if !in.hasMeasured {
		in.handlerTime, in.bodySize, in.hasMeasured = duration, size, true
	}
	const weight = 8
	in.handlerTime += (duration - in.handlerTime) / weight
	in.bodySize += (size - in.bodySize) / weight
	if duration < bufferTime {
		in.buffer.quickCalls = min(in.buffer.quickCalls+1, 8*maxSlack)
	}
	in.buffer.isFailing = in.outage.state == inOutage
	in.resizeBuffer(in.buffer.size)
}

// resizeBuffer sizes the buffer for a quarter of the quick calls. That covers a round trip to a near broker.
func (in *intake) resizeBuffer(minSize int) {
	n := min(max(minSize, in.buffer.quickCalls/4), bufferBytes/max(1, in.bodySize), maxSlack)
	if rate := in.rateLimit.rate; rate > 0 {
		n = int(min(float64(n), rate*bufferTime.Seconds()))
	}
	in.buffer.size = floorPowerOfTwo(n)
}

// decayBuffer lowers the buffer. It drops to 0 if no call starts or ends for bufferTime, or a task waits that long.
func (in *intake) decayBuffer(now time.Time) {
	if now.Sub(in.lastProgress) >= bufferTime || in.ready.len() > 0 && now.Sub(in.ready.first().queuedAt) >= bufferTime {
		in.buffer.quickCalls = 0
	}
	in.resizeBuffer(0)
	in.buffer.quickCalls /= 2
	in.decayBoost(now)
	in.decayOutageSlack(now)
}

// surplus counts the tasks that wait for a worker and exceed the current window. They can be requeued for another
// instance. It returns 0 if the broker would count that requeue.
func (in *intake) surplus() int {
	if !in.requeuesFreely || !in.isAdaptive || in.rateLimit.rate > 0 || in.suspects.wantsSingleDelivery() {
		return 0
	}
	w := in.window()
	if in.paused {
		return in.ready.len() - w.Capacity
	}
	return min(in.ready.len(), in.busy+in.ready.len()-w.Capacity-w.Slack)
}

// takeSurplus removes the surplus tasks that have waited too long. It keeps a task if only this process knows its retry
// count.
func (in *intake) takeSurplus(now time.Time) []*task {
	n, p := in.surplus(), in.policy
	return in.ready.take(func(t *task) bool {
		if n <= 0 || max(now.Sub(t.queuedAt), now.Sub(in.lastProgress)) < bufferTime ||
			p.RetryCount(&t.Delivery) < t.retries() {
			return false
		}
		n--
		return true
	})
}

// window returns the deliveries that the consumer wants.
func (in *intake) window() Window {
	w := Window{Capacity: in.prefetch}
	if in.isAdaptive {
		held, spare := in.waitingCapacity()
		size := min(in.buffer.size, spare)
		w = Window{Capacity: in.workers, Held: held, Exact: size < in.workers}
		if !in.noBuffer {
			// Give a large worker pool some slack even without a buffer. Otherwise the transport would resize for each
			// message.
			w.Capacity = min(in.prefetch, in.workers+size)
			w.Slack = max(size, min(in.workers/16, maxSlack), in.waitingSlack(held))
			w.Exact = size == 0
		}
		// Every prefetched message may fail and wait, so a boost needs room for all of them.
		if boost := in.boost.size; boost > 0 && boost <= spare && size > 0 && in.outage.state != inOutage {
			w.Boost = max(0, in.workers+boost-w.Capacity)
			w.Capacity += w.Boost
			size = max(size, boost)
		}
		if rate := in.rateLimit.rate; rate > 0 && rate < float64(in.workers) {
			// The rate limit keeps workers idle, so ask only for the messages that can start within bufferTime.
			w.Capacity, w.Slack, w.Exact = min(w.Capacity, in.busy+int(math.Ceil(rate*bufferTime.Seconds()))), 0, false
		}
		extra := min(in.overtakingCapacity(), spare-size)
		w.Capacity, w.Slack = w.Capacity+extra, min(w.Slack, spare-size-extra)
		if in.paused { // AMQP has no window of 0
			w = Window{Capacity: 1, Held: held, Exact: true}
		}
	}
	if in.suspects.wantsSingleDelivery() {
		w = Window{Capacity: 1, Held: w.Held, Exact: w.Exact}
		if !in.isAdaptive {
			w.Held = min(in.held.len(), in.prefetch-w.Capacity)
		}
	}
	w.Paused = in.paused && in.policy.Polls()
	return w
}

// overtakingCapacity returns the extra capacity that lets new messages overtake inherited or postponed retries. An idle
// worker takes a retry rather than wait for a delivery. So if retries are slow, a new message must already be
// prefetched when the worker becomes idle.
func (in *intake) overtakingCapacity() int {
	if in.isReadingPastKeys() {
		return in.keyReadAhead()
	}
	if in.isReadingAhead() {
		return in.workers
	}

	n := min(1, in.outage.probes)
	if in.handlerTime >= bufferTime && in.policy.MaxRetries > 0 && !in.noPrefetch {
		n = max(n, min(in.workers, in.postponed.len()))
	}
	return n
}

// waiting counts the messages that others may overtake, and the bytes of their bodies.
func (in *intake) waiting() (n, bytes int) {
	n = in.held.len() + in.inherited.len() + in.keys.count - in.keys.blocking
	bytes = in.held.bytes + in.inherited.bytes + in.keys.bytes
	// Include postponed tasks, so that the window grows and new messages overtake them. On a topic without retries, new
	// messages would be postponed too.
	if in.policy.MaxRetries > 0 {
		n, bytes = n+in.postponed.len(), bytes+in.postponed.bytes
	}
	if !in.suspects.wantsSingleDelivery() {
		for _, t := range in.suspects.waiting {
			n, bytes = n+1, bytes+len(t.Message.Body)
		}
	}
	if in.lanes != nil {
		n, bytes = n+in.lanes.waiting(), bytes+int(in.lanes.bytes.Load())
	}
	return n, bytes
}

// waitingMemory estimates the memory of the shed retries, and of n other waiting messages with this many bytes.
func (in *intake) waitingMemory(n, bytes int) int { return n*taskBytes + bytes + in.shed.bytes }

// usage estimates the memory of the messages under a window.
func (in *intake) usage(w Window) usage {
	// Prefetched messages stay when the window shrinks.
	prefetched := max(in.ready.len(), w.Capacity+w.Slack-in.workers)
	u := usage{waiting: in.waitingMemory(in.waiting()), prefetched: prefetched * (taskBytes + in.bodySize)}

	isQuiet := in.busy == 0 && prefetched == 0 && !in.isFull()
	if !isQuiet {
		u.running = 2 * in.workers * in.bodySize // the handler gets a copy
	}
	return u
}

// waitingCapacity returns how much the window grows for waiting messages, within the limits on their number and size.
// spare is how many more messages of the recent size fit within those limits. It bounds the prefetch beyond the
// workers, because every prefetched message may fail and wait too.
func (in *intake) waitingCapacity() (held, spare int) {
	n, bodyBytes := in.waiting()
	total := n + in.shed.len()
	bytes := bodyBytes + in.shed.bytes

	// The messages that wait for their keys have reached no handler, which would measure them.
	bodySize := max(in.bodySize, in.keys.bytes/max(1, in.keys.count))

	held = min(n, redeliver.DefaultMaxWaiting) + in.shed.len()
	held = min(held, redeliver.DefaultMaxRetrying, fitting(total, bytes, MaxWaitingBytes))
	spare = min(redeliver.DefaultMaxWaiting-n, (MaxWaitingBytes-bytes)/max(1, bodySize))

	if a := in.allowance; a.isShared {
		memory := in.waitingMemory(n, bodyBytes)
		held = min(held, fitting(total, memory, a.waiting))
		// Round down, so that the window does not follow every change of another topic.
		spare = min(spare, floorPowerOfTwo(max(0, a.total-memory)/(taskBytes+bodySize)))
	}
	return held, max(0, spare)
}

// fitting returns how many messages fit into a limit, if n of them have this many bytes.
func fitting(n, bytes, limit int) int {
	if bytes <= limit {
		return n
	}
	return int(int64(n) * int64(limit) / int64(bytes))
}

// waitingLimit is one of the limits of an adaptive window.
type waitingLimit uint8

const (
	limitOfMessages waitingLimit = iota
	limitOfRetries
	limitOfBytes
	limitOfProcess
)

// nearestLimit returns the limit of which the waiting messages use the largest part, and that part.
func (in *intake) nearestLimit() (nearest waitingLimit, part float64) {
	n, bytes := in.waiting()
	parts := [...]float64{
		limitOfMessages: float64(n) / redeliver.DefaultMaxWaiting,
		limitOfRetries:  float64(n+in.shed.len()) / redeliver.DefaultMaxRetrying,
		limitOfBytes:    float64(bytes+in.shed.bytes) / MaxWaitingBytes,
		limitOfProcess:  0,
	}
	if a := in.allowance; a.isShared {
		parts[limitOfProcess] = float64(in.waitingMemory(n, bytes)) / float64(a.waiting)
	}

	for limit := range waitingLimit(len(parts)) {
		if parts[limit] > parts[nearest] {
			nearest = limit
		}
	}
	return nearest, parts[nearest]
}

// isFull reports whether the waiting messages have reached a limit of an adaptive window.
func (in *intake) isFull() bool {
	_, part := in.nearestLimit()
	return in.isAdaptive && part >= 1
}

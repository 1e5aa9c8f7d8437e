package consumer

import (
	"math"
	"math/bits"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const (
	// maxWaitingBytes bounds the bodies of the waiting messages that the window makes up for.
	maxWaitingBytes = 64 << 20
	// bufferTime and bufferBytes bound the messages that are prefetched for busy workers. A kill costs each of them a
	// delivery, and another instance could handle them sooner.
	bufferTime  = time.Second
	bufferBytes = 8 << 20
	// maxSlack bounds [Window].Slack.
	maxSlack = 128
)

// measure updates the averages. They follow a slower handler or a larger body quickly.
func (in *intake) measure(took time.Duration, size int) {
	if !in.measured {
		in.handlerTime, in.bodySize, in.measured = took, size, true
	}
	const weight = 8
	in.handlerTime += (took - in.handlerTime) / weight
	in.bodySize += (size - in.bodySize) / weight
}

// buffer returns how many messages are worth prefetching for busy workers. It is 0 or a power of two, so it seldom
// changes.
func (in *intake) buffer() int {
	if !in.measured {
		return 0
	}
	n := int64(in.workers) * int64(bufferTime) / int64(max(1, in.handlerTime))
	n = min(n, int64(bufferBytes/max(1, in.bodySize)), maxSlack)
	if rate := in.limit.rate; rate > 0 {
		n = int64(min(float64(n), rate*bufferTime.Seconds()))
	}
	return 1 << bits.Len64(uint64(n)) >> 1 //nolint:gosec // n is not negative
}

// window returns the deliveries that the consumer wants.
func (in *intake) window() Window {
	w := Window{Places: in.prefetch}
	if in.adapts {
		w.Slack = in.buffer()
		w.Places = min(in.prefetch, in.workers+w.Slack)
		if rate := in.limit.rate; rate > 0 && rate < float64(in.workers) { // idle workers could not start more
			w.Places, w.Slack = min(w.Places, in.busy+int(math.Ceil(rate*bufferTime.Seconds()))), 0
		}
		w.Held, w.Overtaken = in.credit()
	}
	if places, narrow := in.suspects.window(); narrow {
		w.Places, w.Slack = min(places, w.Places), 0
		if !in.adapts {
			w.Held = min(in.held.len(), in.prefetch-w.Places)
		}
	}
	return w
}

// credit returns how many of the waiting messages the window makes up for, within the bounds of their number and size.
func (in *intake) credit() (held, overtaken int) {
	held, overtaken = in.held.len(), len(in.overtaken)
	most := redeliver.DefaultMaxWaiting
	if bytes := in.held.bytes + in.overtakenBytes; bytes > maxWaitingBytes {
		most = min(most, int(int64(held+overtaken)*maxWaitingBytes/int64(bytes)))
	}
	if in.policy.MaxRetries == 0 { // no first attempt could overtake them
		overtaken = 0
	}
	held = min(held, most)
	return held, min(overtaken, most-held)
}

// isFull reports whether the waiting messages have reached the bounds of a window that adapts.
func (in *intake) isFull() bool {
	return in.adapts && (in.held.len()+len(in.overtaken) >= redeliver.DefaultMaxWaiting ||
		in.held.bytes+in.overtakenBytes >= maxWaitingBytes)
}

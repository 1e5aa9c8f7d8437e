package ops

import (
	"cmp"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// inferOriginFromRoutes completes the failure details of a message that a framework such as Spring has republished. It
// uses the discovered bindings to find the queue that the recorded exchange and routing key reach. If the message also
// has an x-death header, it decides whether the framework's failure, which has no timestamp, is the later failure.
func (msg *Message) inferOriginFromRoutes(m topology.Manifest) {
	if m.Discovery == nil || m.Discovery.Router == nil {
		return
	}
	f, found := topology.FrameworkFailure(msg.Headers)
	if !found || !f.At.IsZero() {
		return
	}
	router, reason := m.Discovery.Router, cmp.Or(f.Error, f.Cause)
	var sources []string // the dead-letter and parked queue; the message was read from one of them
	for _, q := range []*topology.ManifestTarget{m.DeadLetter, m.Parked} {
		if q != nil {
			sources = append(sources, q.Name)
		}
	}
	// If the parsed reason is not the framework's, replace it only if it comes from an outdated x-death entry. The
	// entry is outdated if its queue cannot dead-letter to a source, because the framework must then have put the
	// message there.
	if msg.Reason != reason {
		if !msg.hasXDeathReason() || slices.ContainsFunc(sources, func(source string) bool {
			return router.MayDeadLetter(msg.Deaths[0].Queue, source)
		}) {
			return
		}
		msg.Reason, msg.LastError, msg.Cause, msg.FailedAt, msg.OriginalQueue = reason, f.Error, f.Cause, f.At, f.Queue
	}
	// Infer nothing if the framework recorded the queue or omitted the routing key, or if the source queue serves only
	// one topic.
	if f.Queue != "" || !f.KeyKnown || router.Dedicated(sources[len(sources)-1]) {
		return
	}
	queues := router.Receivers(f.Route)
	queues = slices.DeleteFunc(queues, func(name string) bool { return slices.Contains(sources, name) })
	switch {
	case len(queues) == 1:
		msg.OriginalQueue = queues[0]
	case len(queues) > 1 && !slices.Contains(queues, msg.OriginalQueue):
		msg.OriginalQueue, msg.PossibleQueues = "", queues
	}
}

// hasXDeathReason reports whether the message's reason comes from the broker's x-death header, and the message has not
// been moved since.
func (msg *Message) hasXDeathReason() bool {
	return msg.Headers[topology.HeaderDeath] != nil && len(msg.Deaths) > 0 && msg.Reason == msg.Deaths[0].Reason
}

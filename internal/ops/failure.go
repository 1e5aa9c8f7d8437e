package ops

import (
	"cmp"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// followRoutes completes a framework's failure headers from the discovered routes. It finds the queue that a recorded
// route reaches, and decides whether a failure without a timestamp came after a reject.
func (msg *Message) followRoutes(m topology.Manifest) {
	if m.Discovery == nil || m.Discovery.Router == nil {
		return
	}
	f, found := topology.FrameworkFailure(msg.Headers)
	if !found || !f.At.IsZero() {
		return
	}
	router, reason := m.Discovery.Router, cmp.Or(f.Error, f.Cause)
	var sources []string // the message is in one of them
	for _, q := range []*topology.ManifestTarget{m.DeadLetter, m.Parked} {
		if q != nil {
			sources = append(sources, q.Name)
		}
	}
	if msg.Reason != reason {
		if !msg.blamesDeath() || slices.ContainsFunc(sources, func(source string) bool {
			return router.MayDeadLetter(msg.Deaths[0].Queue, source)
		}) {
			return
		}
		msg.Reason, msg.LastError, msg.Cause, msg.FailedAt, msg.OriginalQueue = reason, f.Error, f.Cause, f.At, f.Queue
	}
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

// blamesDeath reports whether the message's reason comes from the broker's x-death header, and the message has not been
// moved since.
func (msg *Message) blamesDeath() bool {
	return msg.Headers[topology.HeaderDeath] != nil && len(msg.Deaths) > 0 && msg.Reason == msg.Deaths[0].Reason
}

package rmqtopology

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Failure is the failure that brought a message to a dead-letter or parked queue.
type Failure struct {
	topology.Failure
	// Reason is the broker's reason if it dead-lettered the message, and otherwise the consumer's error or cause.
	Reason string
}

// OriginOf returns where a message failed last.
func OriginOf(headers map[string]any, body []byte, h topology.Headers) topology.Origin {
	return LatestFailure(headers, body, h).Origin
}

// LatestFailure returns a message's most recent failure. Failures are recorded by the broker (in x-death), by consumers
// (in the convention's headers, which h names) and by other frameworks such as NServiceBus. Several records may be
// present, because a republished message keeps its headers. The result has the route of the first publish, if that
// route was saved in the headers on republishing.
func LatestFailure(headers map[string]any, body []byte, h topology.Headers) Failure {
	headers, h = topology.WithBodyStamps(headers, body), h.OfDeadLetter()
	deaths, byConvention := Deaths(headers), conventionFailure(headers, h)
	byFramework, hasFrameworkFailure := topology.FrameworkFailure(headers)
	if _, hasFailedIn := headers[topology.HeaderFailedIn]; hasFailedIn &&
		byConvention.Error == "" && byConvention.At.IsZero() {
		// Moving a message between queues on Amazon SQS adds HeaderFailedIn without an error or a time. The header then
		// names the queue of the framework's failure, and is not a separate failure.
		byFramework.Queue = byConvention.Queue
	}
	var f Failure
	switch {
	case hasFrameworkFailure && !conventionIsLater(byConvention, byFramework) && !brokerIsLater(deaths, byFramework):
		f.Failure = byFramework
	case len(deaths) == 0,
		byConvention.Error != "" && (deaths[0].Reason == DeathExpired || byConvention.At.After(deaths[0].Time)):
		f.Failure = byConvention
		f.Error = cmp.Or(f.Error, topology.RetryError(headers))
	default:
		f.Origin, f.Reason, f.At = brokerOrigin(deaths, byConvention.Queue), deaths[0].Reason, deaths[0].Time
		f.Error = cmp.Or(byConvention.Error, topology.RetryError(headers))
	}
	if f.Reason == "" {
		f.Reason = cmp.Or(f.Error, f.Cause)
		f.completeFrom(deaths)
	}
	if route, ok := h.RecordedRoute(headers); ok {
		f.Route, f.KeyKnown = route, true
	} else if !f.KeyKnown && byFramework.KeyKnown {
		f.Route, f.KeyKnown = byFramework.Route, byFramework.KeyKnown
	}
	return f
}

// In corrects the origin of a message in a topic's own dead-letter or parked queue, if the message records only an
// expiry elsewhere, and its key leads to the topic. It has then waited for a retry in a queue that topics share, and a
// client has republished it after its last failure.
func (f Failure) In(m topology.Manifest) Failure {
	hasOwnQueues := m.Convention == topology.Custom && m.Owns("")
	hasExpiredElsewhere := f.Reason == DeathExpired && !m.Owns(f.Queue)
	if !hasOwnQueues || !hasExpiredElsewhere || !f.KeyKnown {
		return f
	}

	receivesKey := func(b topology.ManifestBinding) bool {
		return matchesTopicPattern(SplitWords(b.RoutingKey), SplitWords(f.RoutingKey))
	}
	if f.RoutingKey == m.WorkQueue.Name || slices.ContainsFunc(m.Bindings, receivesKey) {
		f.Queue = m.WorkQueue.Name
	}
	return f
}

func conventionFailure(headers map[string]any, h topology.Headers) topology.Failure {
	text := func(name string) string { return topology.LastHeaderText(headers[name]) }
	f := topology.Failure{Cause: text(topology.HeaderCause), Error: text(h.Error)}
	f.Queue = text(topology.HeaderFailedIn)
	// A replay removes the cause header, so HeaderFailedIn without a cause may be left from an earlier failure. If
	// either header is missing, prefer the convention's header for the original queue.
	if isCurrent := f.Queue != "" && f.Cause != ""; !isCurrent && h.OriginalQueue != "" {
		f.Queue = cmp.Or(text(h.OriginalQueue), f.Queue)
	}
	if at := text(h.LastFailedAt); at != "" {
		f.At, _ = time.Parse(time.RFC3339, at)
	}
	return f
}

// conventionIsLater reports whether the convention's failure is at least as recent as the framework's, in whole
// seconds. A replay removes the convention's time, so a failure without a time is old.
func conventionIsLater(byConvention, byFramework topology.Failure) bool {
	return !byConvention.At.IsZero() && byConvention.At.Unix() >= byFramework.At.Unix()
}

// brokerIsLater reports whether the broker dead-lettered a message after a framework's failure. An expiry in
// another queue is a delay, not a failure.
func brokerIsLater(deaths []Death, f topology.Failure) bool {
	at := slices.IndexFunc(deaths, func(d Death) bool { return d.Reason != DeathExpired || d.Queue == f.Queue })
	if at < 0 {
		return false
	}
	d := deaths[at]
	if !d.Time.IsZero() && !f.At.IsZero() {
		// A dead letter can fail again within a second, but a message rarely leaves an error queue that fast.
		return d.Time.Unix() > f.At.Unix()
	}
	// Without timestamps, assume that the newest x-death entry is later if its route fits a replay from an error
	// queue. A replay uses the default exchange or the message's original route.
	return at == 0 && (!f.KeyKnown || d.Exchange == "" || d.Exchange == f.Exchange)
}

// brokerOrigin returns the origin of the newest x-death entry that is not an expiry. If all entries are expiries, it
// prefers the queue that the convention recorded.
func brokerOrigin(deaths []Death, recordedQueue string) topology.Origin {
	if at := slices.IndexFunc(deaths, Death.isFailure); at >= 0 {
		return deaths[at].origin()
	}
	if recordedQueue != "" && recordedQueue != deaths[0].Queue || topology.IsFrameworkDelayQueue(deaths[0].Queue) {
		return topology.Origin{Queue: recordedQueue}
	}
	return deaths[0].origin()
}

// completeFrom fills in the origin of a consumer's failure from an x-death entry of the same queue. If the consumer
// named no queue and an expiry followed that entry, it assumes that the message came back through a hold queue and
// failed in the entry's queue again.
func (f *Failure) completeFrom(deaths []Death) {
	at := slices.IndexFunc(deaths, Death.isFailure)
	if at < 0 {
		return
	}
	if d := deaths[at]; f.Queue == d.Queue || f.Queue == "" && at > 0 {
		f.Queue = d.Queue
		if len(d.RoutingKeys) > 0 {
			f.Origin = d.origin()
		}
	}
}

func (d Death) isFailure() bool { return d.Reason != DeathExpired }

func (d Death) origin() topology.Origin {
	// A message that died in a migration's temporary queue belongs to the migrated queue.
	d.Queue = strings.TrimSuffix(d.Queue, topology.MigratingSuffix)

	o := topology.Origin{Queue: d.Queue, Route: topology.Route{Exchange: d.Exchange}}
	if len(d.RoutingKeys) > 0 {
		o.RoutingKey, o.KeyKnown = d.RoutingKeys[0], true
	}
	return o
}

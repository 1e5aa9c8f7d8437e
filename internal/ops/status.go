package ops

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Status is the state of a topic at one moment. It is also the JSON output.
type Status struct {
	VHost  string  `json:"vhost,omitempty"`
	Topic  string  `json:"topic"`
	Queues []Queue `json:"queues"`
	// Group is set by [NameGroups], if another topic of the same report has this topic's name.
	Group string `json:"consumer_group,omitempty"`
	// Paused says that the manifest pauses the topic, so work is not meant to flow.
	Paused bool `json:"paused,omitempty"`
	// Retrying counts the messages that are known to wait for a retry, or for the delay of their publisher: both wait in
	// one place. MaybeRetrying counts further unacked messages, which the broker cannot tell from running messages.
	Retrying      int64 `json:"retrying"`
	MaybeRetrying int64 `json:"maybe_retrying"`
	// Calls is nil unless a replica has reported its handler calls. Pauses are those of the replicas.
	Calls  *RunningCalls   `json:"running_calls,omitempty"`
	Pauses []InstancePause `json:"pauses,omitempty"`
	// ConsumerUnit is what [Queue.Consumers] counts. One client can have many subscriptions or pull requests.
	ConsumerUnit string `json:"consumer_unit"`
	// Refusal says why the broker refuses new messages, if it is known to.
	Refusal string `json:"publishing_refused,omitempty"`
	// NeedsAttention lists the problems that need attention, a sentence each.
	NeedsAttention []string `json:"needs_a_human"`
	// Unchecked lists the checks that could not be made. Notes state the limits of the broker's counts.
	Unchecked []string `json:"unseen"`
	Notes     []string `json:"notes"`

	// Location and Policy describe the topic's vhost, region or server, and its retry policy.
	Location string `json:"-"`
	Policy   string `json:"-"`
	// RetriesHint names the command that shows waiting retries, if there may be some.
	RetriesHint string `json:"-"`
	// CountsDelayed says that the broker counts delayed messages, and reports neither consumers nor rates.
	CountsDelayed bool `json:"-"`
	// DueIncludesRunning says that [Queue.Due] includes the messages that handlers are processing. That is possible
	// only if the broker distinguishes those messages from waiting retries.
	DueIncludesRunning bool `json:"-"`
}

// Queue is the state of one queue, and part of the JSON output. A value that the broker does not report is nil.
type Queue struct {
	Role topology.Role `json:"role"`
	Name string        `json:"name"`
	// Delay is set for a hold queue.
	Delay *topology.Duration `json:"delay,omitempty"`
	// Missing says that the queue does not exist. State describes a queue that exists and is broken.
	Missing bool   `json:"missing,omitempty"`
	State   string `json:"state,omitempty"`
	// Shared says that other topics use this dead-letter or parked queue too. The counts include their messages.
	Shared bool `json:"shared,omitempty"`
	// Messages is the total: Ready, Unacked, and messages in any other state.
	Messages *int64 `json:"messages"`
	Ready    *int64 `json:"ready"`
	Unacked  *int64 `json:"unacknowledged"`
	// Delayed counts the messages that were sent with a delay.
	Delayed   *int64 `json:"delayed,omitempty"`
	Consumers *int   `json:"consumers"`
	// In, Out and Acked are messages per second.
	In    *float64 `json:"in_per_second,omitempty"`
	Out   *float64 `json:"out_per_second,omitempty"`
	Acked *float64 `json:"acked_per_second,omitempty"`
	// UncheckedReason is the reason why a value is unknown.
	UncheckedReason string `json:"unseen,omitempty"`
	OldestSeconds   *int64 `json:"oldest_seconds,omitempty"`

	// Due counts the messages of a work or hold queue that need a worker now.
	Due *int64 `json:"-"`
	// IsFull says that the queue rejects new messages at its length limit.
	IsFull bool `json:"-"`
	// Oldest is when the oldest message was created.
	Oldest time.Time `json:"-"`
	// Manifest is the queue's entry in the manifest.
	Manifest topology.ManifestQueue `json:"-"`
	// Objects are further names under which an audit reports the queue.
	Objects []string `json:"-"`
	// SharesConsumers says that Consumers are those of the topic's first work queue, as on a replay topic of Kafka.
	SharesConsumers bool `json:"-"`
	// Redelivered counts the unacked messages that were delivered before.
	Redelivered int64 `json:"-"`
	// DelaysRetries says that the broker delays retries inside this queue. Ready and Unacked omit them.
	DelaysRetries bool `json:"-"`
	// UnackedExcludesRetries says that Unacked excludes waiting retries, so a high Unacked does not mean that consumers
	// are full.
	UnackedExcludesRetries bool `json:"-"`
	// UnackedProvesClient says that the broker requeues unacked messages when their client disconnects. They then show a
	// client even if Consumers is 0: that count can be older, and omits clients that poll or drain.
	UnackedProvesClient bool `json:"-"`
	// MissingReader names the consumer or group that a stream lacks. See [Queue.ReportMissingReader].
	MissingReader string `json:"-"`
	// Migration describes an unfinished Terraform apply that recreates this RabbitMQ queue with new arguments.
	Migration string `json:"-"`
	// Problems are the reasons why a work queue's messages are blocked or were lost, a sentence each.
	Problems []string `json:"-"`
	// Findings are the problems that an audit reports too.
	Findings []topology.Finding `json:"-"`
	// Stalls are the signs that its consumers make no progress, a sentence each. They are expected while the topic is
	// paused.
	Stalls []string `json:"-"`
}

// ReportMissingReader reports a work queue whose stream exists with these messages, but lacks the topic's reader. kind
// is "consumer" or "group".
func (q *Queue) ReportMissingReader(kind, name string, messages int64) {
	q.MissingReader = fmt.Sprintf("%s %q", kind, name)
	q.State = "without its " + kind
	q.Messages = &messages
}

// lacksConsumers reports whether the queue has messages that no client receives.
func (q *Queue) lacksConsumers() bool {
	if q.Messages == nil || q.Consumers == nil || *q.Consumers > 0 {
		return false
	}
	if q.UnackedProvesClient && q.Unacked != nil {
		return *q.Messages > *q.Unacked
	}
	return *q.Messages > 0
}

// QueuesOf lists a manifest's queues, without counts: the work queues, the hold queues by tier, the dead-letter queue
// and the parked queue.
func QueuesOf(m topology.Manifest) []Queue {
	var out []Queue
	for _, q := range m.WorkQueues() {
		out = append(out, Queue{Role: topology.RoleWork, Name: q.Name, Manifest: q})
	}
	for _, q := range m.HoldQueues {
		out = append(out, Queue{Role: topology.RoleHold, Name: q.Name, Delay: &q.Delay, Manifest: q.ManifestQueue})
	}
	for _, role := range []topology.Role{topology.RoleDeadLetter, topology.RoleParked} {
		if q, err := FailedQueue(m, role); err == nil {
			out = append(out, Queue{Role: role, Name: q.Name, Manifest: q})
		}
	}
	return out
}

// NewStatus derives the status of a topic from the state of its queues.
func NewStatus(m topology.Manifest, queues []Queue, notes ...string) Status {
	s := Status{
		VHost: m.VHost, Topic: m.Topic, Queues: queues, NeedsAttention: listProblems(m, queues), Unchecked: []string{},
		Notes:    append([]string{}, notes...),
		Location: brokers.All.Location(m), Policy: PolicyText(m), Paused: m.Paused, ConsumerUnit: "consumer",
	}
	if m.Discovery != nil {
		s.Notes = append(s.Notes, m.Discovery.Drift...)
	}
	for i := range queues {
		q := &queues[i]
		known, maybe := countRetries(m, *q)
		s.Retrying, s.MaybeRetrying = s.Retrying+known, s.MaybeRetrying+maybe
		if known > 0 || maybe > 0 && (q.Acked == nil || *q.Acked == 0) {
			s.RetriesHint = "to see which messages wait for a retry, add --replica for each consumer to: " +
				"redeliver retries summary " + selectorOf(m, m.WorkQueue.Name)
		}
		if q.UncheckedReason != "" {
			s.Unchecked = append(s.Unchecked, q.UncheckedReason)
		}
		if q.Role == topology.RoleWork && hasBacklog(*q) && !isAtWaitingLimit(m, *q) && q.Acked != nil && *q.Acked == 0 {
			s.Notes = append(s.Notes, backlogNote(*q))
		}
		if q.Role == topology.RoleWork && m.Paused && q.Consumers != nil && *q.Consumers > 0 {
			s.Notes = append(s.Notes, fmt.Sprintf("the topic is paused, and the broker still lists consumers of work queue "+
				"%q. If that lasts, check that they follow the manifest.", q.Name))
		}
		if !q.Oldest.IsZero() {
			seconds := int64(time.Since(q.Oldest) / time.Second)
			q.OldestSeconds = &seconds
		}
	}
	return s
}

// backlogNote gives no advice, because the broker cannot tell hung calls from consumers that are full of retries.
func backlogNote(q Queue) string {
	return fmt.Sprintf("work queue %q has a backlog, and its consumers acked nothing in the last few seconds. To see "+
		"whether their calls hang or they are full, check their health or add --replica.", q.Name)
}

func noConsumersText(q Queue) string {
	return fmt.Sprintf("work queue %q has %s and no consumers", q.Name, MessageCount(*q.Messages))
}

// ReportRefusal adds the reason why the broker refuses new messages, unless it is "". The error is that of the check.
// It is reported only if the broker did not answer, because some roles and versions lack the check.
func (s *Status) ReportRefusal(reason string, err error) {
	if connerr.IsTransient(err) {
		s.Unchecked = append(s.Unchecked, fmt.Sprintf("whether the broker accepts new messages: %v", err))
	}
	if s.Refusal = reason; reason != "" {
		s.NeedsAttention = slices.Insert(s.NeedsAttention, 0, "the broker refuses new messages: "+reason)
	}
}

// selectorOf returns the command's arguments for one of a topic's queues.
func selectorOf(m topology.Manifest, queue string) string {
	switch scope := PlaceOf(m).Scope; {
	case scope == "": // here a name needs a listing, which the role operator lacks
		return cmp.Or(m.FileArgs, ShellQuote(queue)+" --"+m.Broker)
	case m.VHost == "":
		// A bare name would select a queue of the caller's own AWS account.
		arn := m.WorkQueue.ARN
		return cmp.Or(m.FileArgs, ShellQuote(arn[:strings.LastIndex(arn, ":")+1]+queue))
	}
	return ShellQuote(queue) + " --vhost " + ShellQuote(m.VHost)
}

// countRetries returns a queue's share of [Status.Retrying] and [Status.MaybeRetrying].
func countRetries(m topology.Manifest, q Queue) (known, maybe int64) {
	switch {
	case q.Role == topology.RoleHold && q.Messages != nil:
		return *q.Messages, 0
	case q.Role != topology.RoleWork || q.Unacked == nil:
		return 0, 0
	case q.DelaysRetries:
		return pendingDeadLetters(q) + *cmp.Or(q.Delayed, new(int64)), 0
	case q.UnackedExcludesRetries || holdsAllRetries(m):
		return *cmp.Or(q.Delayed, new(int64)), 0
	}
	return q.Redelivered, *q.Unacked - q.Redelivered
}

// listProblems lists the problems that need attention.
func listProblems(m topology.Manifest, queues []Queue) []string {
	isDiscovered := m.Discovery != nil
	out := []string{}
	addProblem := func(format string, args ...any) { out = append(out, fmt.Sprintf(format, args...)) }
	for _, q := range queues {
		hasMessages := q.Messages != nil && *q.Messages > 0
		if q.Migration != "" {
			addProblem("%s", q.Migration)
		}
		switch {
		case q.Missing && isDiscovered:
			addProblem("%s %q is missing: run redeliver audit to see what depends on it", RoleName(q.Role), q.Name)
			continue
		case q.Missing:
			addProblem("%s %q is missing: run redeliver verify to list all missing objects, and terraform apply to create them",
				RoleName(q.Role), q.Name)
			continue
		case q.MissingReader != "":
			addProblem("%s of work queue %q is missing, so nothing is delivered from its stream, which has %s: "+
				"create it, for example with terraform apply", q.MissingReader, q.Name, MessageCount(*q.Messages))
		case q.State == "minority":
			addProblem("queue %q has only a minority of its replicas: its messages are unavailable", q.Name)
		case q.State != "":
			addProblem("queue %q is %s: its messages may be unavailable", q.Name, q.State)
		}
		if q.IsFull {
			addProblem("%s %q is full, and rejects new messages: remove some, or raise its length limit",
				RoleName(q.Role), q.Name)
		}
		switch q.Role {
		case topology.RoleWork:
			if !m.Paused && q.lacksConsumers() {
				addProblem("%s", noConsumersText(q))
			}
			if isAtWaitingLimit(m, q) {
				addProblem("the consumers of work queue %q are full of messages that wait for a retry (%s unacked), "+
					"which blocks other messages: %s",
					q.Name, FormatCount(*q.Unacked), brokers.RetryBacklogAdvice(m))
			}
			out = append(out, q.Problems...)
			if !m.Paused {
				out = append(out, q.Stalls...)
			}
		case topology.RoleHold:
			if q.Consumers != nil && *q.Consumers > 0 {
				addProblem("hold queue %q has consumers: the messages that they receive skip the delay", q.Name)
			}
		case topology.RoleDeadLetter:
			if hasMessages {
				addProblem("dead-letter queue %q has %s: run redeliver dlq summary %s",
					q.Name, MessageCount(*q.Messages), selectorOf(m, q.Name))
			}
		case topology.RoleParked:
			if hasMessages {
				addProblem("parked queue %q has %s that consumers could not read: run redeliver parked summary %s",
					q.Name, MessageCount(*q.Messages), selectorOf(m, q.Name))
			}
		}
		if n := pendingDeadLetters(q); n > 0 && !q.DelaysRetries && q.Role != topology.RoleDeadLetter &&
			q.Role != topology.RoleParked {
			addProblem("%s of queue %q %s to be dead-lettered: run redeliver verify to check for a missing target, "+
				"or see the troubleshooting guide", MessageCount(n), q.Name, plural.Of(n, "waits", "wait"))
		}
	}
	return out
}

// pendingDeadLetters returns how many messages are neither ready, unacked nor delayed. Such messages are normally
// waiting for the broker to dead-letter them. If q.DelaysRetries is set, they may be waiting for a retry instead.
func pendingDeadLetters(q Queue) int64 {
	if q.Messages == nil || q.Ready == nil || q.Unacked == nil {
		return 0
	}
	n := *q.Messages - *q.Ready - *q.Unacked - *cmp.Or(q.Delayed, new(int64))
	// Ignore up to one second's worth of a hold queue's traffic, because that many expired messages are normally in
	// transit. Stuck messages would pile up beyond that.
	if q.Role == topology.RoleHold && q.In != nil && *q.In > 0 && float64(n) <= 1+*q.In {
		return 0
	}
	return max(0, n)
}

// hasBacklog reports whether a queue has ready messages while its consumers hold unacked messages.
func hasBacklog(q Queue) bool {
	return q.Ready != nil && q.Unacked != nil && q.Consumers != nil && *q.Ready > 0 && *q.Unacked > 0 && *q.Consumers > 0
}

// isAtWaitingLimit reports whether retries seem to fill the consumers of a queue with a backlog. That is the case if
// the unacked messages reach 90% of one consumer's default limit of waiting retries, and would take over ten seconds to
// ack at the current rate. The limit is not multiplied by the number of consumers, because RabbitMQ includes replaced
// consumers in that number while they have unacked messages.
func isAtWaitingLimit(m topology.Manifest, q Queue) bool {
	if !hasBacklog(q) || q.UnackedExcludesRetries {
		return false
	}

	// Retries on a quorum queue need no bodies. Only deferrals fill its consumers sooner, and stop the deliveries.
	limit := int64(redeliver.DefaultMaxWaiting)
	isRedelivered := brokers.All.Capabilities(m, topology.RoleWork).Counts == topology.CountsRequeues && m.Sequence == nil
	hasStopped := q.Out != nil && *q.Out == 0
	if isRedelivered && !hasStopped {
		limit = redeliver.DefaultMaxRetrying
	}

	acksSlowly := q.Acked == nil || *q.Acked*10 < float64(*q.Unacked)
	return *q.Unacked >= limit*9/10 && acksSlowly
}

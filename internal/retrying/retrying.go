// Package retrying is the HTTP protocol by which a consumer lists its failing messages, and retries or dead-letters
// them on request. It has the format, the client and the server. It knows no broker and no engine.
//
// GET /retries answers with a [Report], which has only counts unless the request has the bearer token.
// GET /retries?after=NEXT answers with a queue's next page.
// GET /retries?only=calls answers without messages.
// GET /retries?id=ID answers with the messages that have that id, failing or not, and with their [History].
// POST /retries takes a [Request] and that token, and answers with a [Response]. Neither contains a body or a header
// of a message.
package retrying

import (
	"slices"
	"time"
)

// Path is the last element of the URL, beside the probes.
const Path = "retries"

// MaxMessages is the most messages in a page of a queue's list, and the most handles in one request.
const MaxMessages = 10_000

// Report has the failing messages of one process.
type Report struct {
	// Time is the process's clock.
	Time time.Time `json:"time"`
	// Queues are all work queues that the process consumes, also those without a failing message.
	Queues []Queue `json:"queues"`
	// Messages are ordered by queue, and then by due time.
	Messages []Message `json:"messages"`
}

// Queue is a work queue in one process.
type Queue struct {
	Broker string `json:"broker"`
	VHost  string `json:"vhost,omitempty"`
	Topic  string `json:"topic"`
	Queue  string `json:"queue"`
	// Group is the Kafka group, Redis group or NATS consumer that reads the queue.
	Group string `json:"consumer_group,omitempty"`
	// Policy describes the retry policy in use.
	Policy string `json:"retry_policy,omitempty"`
	// Total counts the failing messages. Unlisted of them are missing from the report, because its size is limited,
	// because of NeedsToken, or because another instance has requeued them and this one has not tried them yet.
	Total    int `json:"total"`
	Unlisted int `json:"unlisted,omitempty"`
	// Next is set if the queue has another page. Unlisted then includes the later pages, and never the earlier ones.
	Next string `json:"next,omitempty"`
	// NeedsToken says that the report omits all messages, because the request lacks the token. Withheld counts those of
	// them that are not in a hold queue.
	NeedsToken bool `json:"needs_token,omitempty"`
	Withheld   int  `json:"withheld,omitempty"`
	// AcceptsActions is true if the application has set a token.
	AcceptsActions bool `json:"accepts_actions"`
	// Instance tells the consumers behind a load balancer apart.
	Instance string `json:"instance,omitempty"`
	// Unsettled counts the messages that the consumer has, or has left to wait in the work queue, whether or not they
	// have failed. Delivered counts all its deliveries so far.
	Unsettled int    `json:"unsettled,omitempty"`
	Delivered uint64 `json:"delivered,omitempty"`
	// Full says which limit of waiting messages the consumer has reached, and what to do.
	Full string `json:"full,omitempty"`
	// Subscriptions is how many consumers of the queue RabbitMQ counts for this one. It is nil on the other brokers.
	Subscriptions *int `json:"subscriptions,omitempty"`
	// Pauses says who has paused the consumer. It is empty if the consumer runs.
	Pauses []Pause `json:"pauses,omitempty"`
	// Calls is nil if the process is too old to report its calls.
	Calls *Calls `json:"calls,omitempty"`
	// History is set if the request names an id, unless the process is too old.
	History *History `json:"history,omitempty"`
}

// Place says where a message waits.
type Place string

// The places. A process knows the first three exactly. For the others it reports what it last saw, until the message
// is due.
const (
	// InConsumer: the message waits for its delay in the process.
	InConsumer Place = "consumer"
	// Postponed: the delay has passed, but the process slows retries because every message fails.
	Postponed Place = "postponed"
	// Due: the retry is running, or waits only for a worker.
	Due Place = "due"
	// InHoldQueue: the message waits in a hold queue or a hold topic.
	InHoldQueue Place = "hold_queue"
	// InBroker: the broker delays the message in its work queue.
	InBroker Place = "broker"
)

// These places occur only in the answer for an id.
const (
	// Running: a worker has the message. [Due] then says that a message waits for a worker.
	Running Place = "running"
	// BehindKey: the message waits for others with its ordering key, or with its key under a key limit.
	BehindKey Place = "behind_key"
)

// IsInProcess reports whether the reporting process has the message.
func (p Place) IsInProcess() bool { return p != InHoldQueue && p != InBroker }

// Message is a message that has failed and has retries left. In the answer for an id, it need not have failed, and
// then has no handle.
type Message struct {
	// Handle identifies the message in a [Request] to the same process. No other process uses the same handle. It stays
	// the same over further attempts in that process.
	Handle string `json:"handle"`

	VHost string `json:"vhost,omitempty"`
	Topic string `json:"topic"`
	Queue string `json:"queue"`
	ID    string `json:"id,omitempty"`
	Type  string `json:"type,omitempty"`
	// Group is as in [Queue].
	Group string `json:"consumer_group,omitempty"`
	// PublishedID is the publisher's id, if it differs from ID.
	PublishedID string `json:"published_id,omitempty"`
	// RoutingKey is what the message was first published with.
	RoutingKey string `json:"routing_key,omitempty"`

	// Error is the last error, without a cause before it. It is empty if only another process saw the failure.
	Error     string `json:"error,omitempty"`
	ErrorType string `json:"error_type,omitempty"`
	// Attempts counts the attempts that have failed, out of MaxAttempts.
	Attempts    int `json:"attempts"`
	MaxAttempts int `json:"max_attempts"`
	// FirstFailedAt and LastFailedAt are zero if unknown.
	FirstFailedAt time.Time `json:"first_failed_at,omitzero"`
	LastFailedAt  time.Time `json:"last_failed_at,omitzero"`
	// DueAt is when the next attempt is due.
	DueAt time.Time `json:"due_at"`
	// StartedAt is when the call began, if Place is [Running].
	StartedAt time.Time `json:"started_at,omitzero"`

	Place Place `json:"place"`
	// HoldQueue is set if Place is [InHoldQueue].
	HoldQueue string `json:"hold_queue,omitempty"`
	// Behind counts the messages in the process that wait for this message, because they have its ordering key.
	// FailsBehind is true if dead-lettering this message dead-letters them too.
	Behind      int  `json:"behind,omitempty"`
	FailsBehind bool `json:"fails_behind,omitempty"`

	// CannotRetry and CannotDeadLetter say in one sentence why the process cannot perform that action on the message.
	// They are empty if it can. They do not consider the token: see [Queue].AcceptsActions.
	CannotRetry      string `json:"cannot_retry,omitempty"`
	CannotDeadLetter string `json:"cannot_dead_letter,omitempty"`
}

// Action is what an operator asks for.
type Action string

// The actions.
const (
	// Retry ends a message's wait.
	Retry Action = "retry"
	// DeadLetter dead-letters a message without another attempt.
	DeadLetter Action = "dead_letter"
)

// Request asks for an action on listed messages.
type Request struct {
	Action  Action   `json:"action"`
	Handles []string `json:"handles"`
}

// Response has one result for each handle of the request, in the same order.
type Response struct {
	Results []Result `json:"results"`
	// Instances has the [Queue].Instance of each consumer in the process that answered.
	Instances []string `json:"instances,omitempty"`
}

// Status says what became of one message.
type Status string

// The statuses.
const (
	// Done: the wait has ended, or the dead letter is settled.
	Done Status = "done"
	// Gone: the process no longer has the message. It has succeeded, was dead-lettered, or went to another process.
	Gone Status = "gone"
	// Left: the action was not performed, or the broker has not confirmed it.
	Left Status = "left"
)

// Result is what became of one message.
type Result struct {
	Handle string `json:"handle"`
	Status Status `json:"status"`
	// Reason is one sentence. It is empty if Status is [Done].
	Reason string `json:"reason,omitempty"`
}

// Merge removes from the reports each message that another report describes too. That happens if two addresses reach
// the same process, or if a message left the broker early and another process received it. Messages stay in their
// reports, so that the caller knows where to send a handle.
func Merge(reports ...*Report) {
	type identity struct{ vhost, queue, group, id string }
	type sighting struct {
		report *Report
		Message
	}
	latest := map[identity]sighting{}
	for _, r := range reports {
		for _, m := range r.Messages {
			key := identity{m.VHost, m.Queue, m.Group, m.ID}
			if last, ok := latest[key]; m.ID != "" && (!ok || m.supersedes(last.Message)) {
				latest[key] = sighting{r, m}
			}
		}
	}
	isSeen := map[string]bool{}
	for _, r := range reports {
		r.Messages = slices.DeleteFunc(r.Messages, func(m Message) bool {
			last, ok := latest[identity{m.VHost, m.Queue, m.Group, m.ID}]
			isStale := ok && last.report != r && !m.Place.IsInProcess() && last.supersedes(m)
			isDuplicate := isStale || isSeen[m.Handle]
			isSeen[m.Handle] = true
			return isDuplicate
		})
	}
}

// supersedes reports whether m is a later state of a message than other.
func (m Message) supersedes(other Message) bool {
	return m.Attempts > other.Attempts ||
		m.Attempts == other.Attempts && m.Place.IsInProcess() && !other.Place.IsInProcess()
}

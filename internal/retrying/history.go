package retrying

import "time"

// MaxOutcomes is the most outcomes in a [History].
const MaxOutcomes = 100

// History is what a process remembers about the messages that a request names, in one work queue.
type History struct {
	// NeedsToken says that the other fields are missing, because the request lacks the token.
	NeedsToken bool `json:"needs_token,omitempty"`
	// Since is the time from which the process remembers every outcome.
	Since time.Time `json:"since,omitzero"`
	// Outcomes are the latest ones, oldest first. Omitted counts the earlier ones.
	Outcomes []Outcome `json:"outcomes,omitempty"`
	Omitted  int       `json:"omitted,omitempty"`
}

// Fate says how a process has ended its work on a message.
type Fate string

// The fates.
const (
	Acked        Fate = "acked"
	Retried      Fate = "retried"
	Deferred     Fate = "deferred"
	DeadLettered Fate = "dead_lettered"
	Parked       Fate = "parked"
	// Discarded: the message has failed permanently, and its topic has no dead-letter queue.
	Discarded Fate = "discarded"
	// Requeued: the message went back to the broker unfinished, as in a shutdown.
	Requeued Fate = "requeued"
)

// Outcome is one step of a message's way through a process.
type Outcome struct {
	// IDs are all known ids of the message.
	IDs  []string `json:"ids"`
	Fate Fate     `json:"fate"`
	// Attempt counts from 1. It is 0 if the outcome is not that of a handler call.
	Attempt int `json:"attempt,omitempty"`
	// Time is when the call began. Without a call, it is the time of the outcome.
	Time time.Time `json:"time"`
	// DueAt is when a retried or deferred message runs again.
	DueAt time.Time `json:"due_at,omitzero"`
	// Error has no credentials.
	Error string `json:"error,omitempty"`
}

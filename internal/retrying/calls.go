package retrying

// MaxCalls is the most calls in a queue's list.
const MaxCalls = 100

// Calls are the running handler calls of a work queue in one process.
type Calls struct {
	Count int `json:"count"`
	// OldestSeconds is the age of the oldest call.
	OldestSeconds float64 `json:"oldest_seconds,omitempty"`
	// Hang is true if the consumer's health reports hung calls.
	Hang bool `json:"hang,omitempty"`
	// NeedsToken says that Oldest is missing, because the request lacks the token.
	NeedsToken bool `json:"needs_token,omitempty"`
	// Oldest has at most [MaxCalls] calls, oldest first.
	Oldest []Call `json:"oldest,omitempty"`
}

// Call is one running handler call.
type Call struct {
	ID string `json:"id"`
	// PublishedID is the publisher's id, if it differs from ID.
	PublishedID string `json:"published_id,omitempty"`
	// Attempt counts from 1.
	Attempt    int     `json:"attempt"`
	AgeSeconds float64 `json:"age_seconds"`
}

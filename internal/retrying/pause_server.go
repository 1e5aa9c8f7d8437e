package retrying

import (
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"slices"
	"time"
)

// PausePath is the last element of the URL that pauses and resumes consumers, beside [Path]. GET answers with a
// [PauseReport]. POST takes a [PauseRequest] and the bearer token, and answers with the same report.
const PausePath = "pause"

// PauseStep is one step of an operator's pause. Every step may be repeated.
type PauseStep string

// The steps. A pause takes two, so that no instance receives the messages that another instance requeues.
const (
	// StopCalls makes a consumer start no handler call and receive no message. It keeps the messages that it has.
	StopCalls PauseStep = "stop"
	// Unsubscribe requeues those messages. The consumer disconnects when its running calls have finished.
	Unsubscribe PauseStep = "unsubscribe"
	// Resume ends the operator's pause.
	Resume PauseStep = "resume"
)

// UnsubscribeAfter is how long a consumer waits for [Unsubscribe] after [StopCalls]. It then takes that step itself.
const UnsubscribeAfter = time.Minute

// PauseRequest asks for a step.
type PauseRequest struct {
	Step PauseStep `json:"step"`
	// Consumers are values of [PauseState].Consumer. A process ignores those that it does not have.
	Consumers []string `json:"consumers"`
	// For ends the pause that [StopCalls] begins. It is 0 for a pause without an end.
	For time.Duration `json:"for_nanoseconds,omitempty"`
}

// PauseReport describes the work queues of one process.
type PauseReport struct {
	// Time is the process's clock.
	Time   time.Time    `json:"time"`
	Queues []PauseState `json:"queues"`
}

// PauseState describes the consumer of one work queue.
type PauseState struct {
	// Consumer identifies the consumer until its process ends. The work queues of one topic share it.
	Consumer string `json:"consumer"`

	Broker string `json:"broker"`
	VHost  string `json:"vhost,omitempty"`
	Queue  string `json:"queue"`
	// Group is as in [Queue].
	Group string `json:"consumer_group,omitempty"`

	Pauses []Pause `json:"pauses,omitempty"`
	// Running counts the handler calls of the whole topic.
	Running int `json:"running,omitempty"`
	// IsChanging is true until the latest [StopCalls] or [Resume] has taken effect.
	IsChanging bool `json:"changing,omitempty"`
	// Error says why the consumer cannot subscribe after a resume. Only a request with the token gets it.
	Error string `json:"error,omitempty"`
}

// Pausable is a [Source] that an operator can pause.
type Pausable interface {
	Source
	// PauseState returns false if this source cannot be paused.
	PauseState() (PauseState, bool)
	// TakePauseStep begins a step, and does not wait for its effect. The parameter client is for the log.
	TakePauseStep(request PauseRequest, client string)
}

// ServePause answers a request for [PausePath].
func ServePause(w http.ResponseWriter, r *http.Request, sources []Source) {
	w.Header().Set("Content-Type", "application/json")
	switch r.Method {
	case http.MethodGet, http.MethodHead:
		writePauseReport(w, sources, nil)
	case http.MethodPost:
		servePauseStep(w, r, sources)
	default:
		w.Header().Set("Allow", "GET, HEAD, POST")
		refuse(w, http.StatusMethodNotAllowed, errors.New("use GET or POST"))
	}
}

func servePauseStep(w http.ResponseWriter, r *http.Request, sources []Source) {
	var request PauseRequest
	err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxRequestSize)).Decode(&request)
	isKnownStep := slices.Contains([]PauseStep{StopCalls, Unsubscribe, Resume}, request.Step)
	if err != nil || !isKnownStep || request.For < 0 {
		refuse(w, http.StatusBadRequest, fmt.Errorf(`the request is not valid: send JSON with "consumers", and a `+
			`"step" of %q, %q or %q`, StopCalls, Unsubscribe, Resume))
		return
	}

	// Check every token first, so that a refused request changes nothing.
	var selected []Pausable
	for source, state := range pauseStates(sources) {
		if !slices.Contains(request.Consumers, state.Consumer) {
			continue
		}
		if err := authorize(r, source); err != nil {
			refuse(w, http.StatusForbidden, err)
			return
		}
		selected = append(selected, source)
	}

	for _, source := range selected {
		source.TakePauseStep(request, r.RemoteAddr)
	}
	writePauseReport(w, sources, request.Consumers)
}

// writePauseReport includes the errors of the authorized consumers only.
func writePauseReport(w http.ResponseWriter, sources []Source, authorized []string) {
	report := PauseReport{Time: time.Now(), Queues: []PauseState{}}
	for _, state := range pauseStates(sources) {
		if !slices.Contains(authorized, state.Consumer) {
			state.Error = ""
		}
		report.Queues = append(report.Queues, state)
	}
	_ = json.NewEncoder(w).Encode(report) // it fails only if the client has gone
}

// pauseStates yields the sources that can be paused.
func pauseStates(sources []Source) iter.Seq2[Pausable, PauseState] {
	return func(yield func(Pausable, PauseState) bool) {
		for _, source := range sources {
			pausable, ok := source.(Pausable)
			if !ok {
				continue
			}
			if state, ok := pausable.PauseState(); ok && !yield(pausable, state) {
				return
			}
		}
	}
}

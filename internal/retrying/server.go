package retrying

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
)

// Source is the engine of one work queue.
type Source interface {
	// Failing returns the queue, and at most [MaxMessages] of its failing messages.
	Failing() (Queue, []Message)
	// ActionToken returns the token that permits listing and actions, or "" if they are off.
	ActionToken() (string, error)
	// Instance returns the value of [Queue].Instance.
	Instance() string
	// Act performs an action, and returns a result for each of the handles that it knows. The parameter client is for
	// the log.
	Act(ctx context.Context, action Action, handles map[string]bool, client string) []Result
}

// Pager is a [Source] that can have more than [MaxMessages] failing messages.
type Pager interface {
	// FailingAfter is Failing for the page that a [Queue].Next names.
	FailingAfter(next string) (Queue, []Message)
}

// Provider has the current sources of a consumer or a group.
type Provider interface {
	RetrySources() []Source
}

// Link makes the public type that embeds it a provider for [SourcesOf], without an exported method.
type Link struct{ provider Provider }

// LinkTo returns a link to a provider.
func LinkTo(p Provider) Link { return Link{p} }

func (l Link) linkedProvider() Provider { return l.provider }

// SourcesOf returns the sources of those parts that are a [Provider] or embed a [Link].
func SourcesOf[Part any](parts ...Part) (sources []Source) {
	for _, part := range parts {
		provider, _ := any(part).(Provider)
		if link, ok := any(part).(interface{ linkedProvider() Provider }); ok {
			provider = link.linkedProvider()
		}
		if provider == nil {
			continue
		}
		for _, s := range provider.RetrySources() {
			if !slices.Contains(sources, s) {
				sources = append(sources, s)
			}
		}
	}
	return sources
}

// afterParameter takes a [Queue].Next, which is a handle and so begins with its source's instance.
const afterParameter = "after"

// maxRequestSize fits [MaxMessages] handles.
const maxRequestSize = 1 << 20

// refusal is the body of an answer other than 200.
type refusal struct {
	Error string `json:"error"`
}

var (
	// ErrActionsOff refuses a request because the application has set no token.
	ErrActionsOff = errors.New("the consumer has no action token: set its Config.ActionToken, or start the sidecar " +
		"with --action-token-file")
	// ErrWrongToken refuses a request that lacks the token.
	ErrWrongToken = errors.New("the token is missing or wrong; use the consumer's action token")
	// errNoToken omits the cause, which is the application's and may quote a secret.
	errNoToken = errors.New("the consumer cannot read its action token; see its log")
)

// Serve answers a request for [Path].
func Serve(w http.ResponseWriter, r *http.Request, sources []Source) {
	w.Header().Set("Content-Type", "application/json")
	switch r.Method {
	case http.MethodGet, http.MethodHead:
		_ = json.NewEncoder(w).Encode(reportFor(r, sources)) // it fails only if the client has gone
	case http.MethodPost:
		serveAction(w, r, sources)
	default:
		w.Header().Set("Allow", "GET, HEAD, POST")
		refuse(w, http.StatusMethodNotAllowed, errors.New("use GET or POST"))
	}
}

// reportFor lists the messages of those sources whose token the request has, and counts the others.
func reportFor(r *http.Request, sources []Source) Report {
	report := Report{Time: time.Now(), Queues: []Queue{}, Messages: []Message{}}
	after := r.URL.Query().Get(afterParameter)
	query := queryOf(r.URL.Query())
	for _, s := range sources {
		list := s.Failing
		switch pager, isPager := s.(Pager); {
		case query.isNarrow():
			list = func() (Queue, []Message) { return inspect(r, s, query) }
		case after == "":
		case isPager && strings.HasPrefix(after, s.Instance()):
			list = func() (Queue, []Message) { return pager.FailingAfter(after) }
		default:
			continue
		}

		queue, messages := list()
		queue.Instance = s.Instance()
		queue.Calls = callsFor(r, s)

		if len(messages) == 0 || authorize(r, s) == nil {
			report.Messages = append(report.Messages, messages...)
		} else {
			queue.withhold(messages)
		}
		report.Queues = append(report.Queues, queue)
	}
	return report
}

// withhold counts messages that the report omits.
func (q *Queue) withhold(messages []Message) {
	q.NeedsToken = true
	q.Unlisted = q.Total
	q.Next = ""

	q.Withheld = q.Total
	for _, m := range messages {
		if m.Place == InHoldQueue {
			q.Withheld--
		}
	}
}

// HasToken reports whether a request has the token of every source. It is false if there is no source.
func HasToken(r *http.Request, sources []Source) bool {
	refuses := func(s Source) bool { return authorize(r, s) != nil }
	return len(sources) > 0 && !slices.ContainsFunc(sources, refuses)
}

func refuse(w http.ResponseWriter, status int, err error) {
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(refusal{err.Error()}) // it fails only if the client has gone
}

func serveAction(w http.ResponseWriter, r *http.Request, sources []Source) {
	refusals := make([]error, len(sources))
	for i, s := range sources {
		refusals[i] = authorize(r, s)
	}
	if len(sources) > 0 && !slices.Contains(refusals, nil) {
		// Prefer the refusal of a consumer that has a token.
		i := slices.IndexFunc(refusals, func(err error) bool { return !errors.Is(err, ErrActionsOff) })
		refuse(w, http.StatusForbidden, refusals[max(0, i)])
		return
	}
	var request Request
	err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxRequestSize)).Decode(&request)
	if err != nil || request.Action != Retry && request.Action != DeadLetter || len(request.Handles) > MaxMessages {
		refuse(w, http.StatusBadRequest, fmt.Errorf(`the request is not valid: send JSON with an "action" of %q or %q, `+
			`and at most %d "handles"`, Retry, DeadLetter, MaxMessages))
		return
	}
	handles, known := map[string]bool{}, map[string]Result{}
	for _, handle := range request.Handles {
		handles[handle] = true
	}
	for i, s := range sources {
		if refusals[i] == nil {
			for _, result := range s.Act(r.Context(), request.Action, handles, r.RemoteAddr) {
				known[result.Handle] = result
			}
			continue
		}
		_, messages := s.Failing()
		for _, m := range messages {
			known[m.Handle] = Result{m.Handle, Left, refusals[i].Error()}
		}
	}
	response := Response{Results: make([]Result, len(request.Handles))}
	for _, s := range sources {
		response.Instances = append(response.Instances, s.Instance())
	}
	for i, handle := range request.Handles {
		result, ok := known[handle]
		if !ok {
			result = Result{handle, Gone, "the message no longer waits in this consumer; list the retries again"}
		}
		response.Results[i] = result
		delete(known, handle) // a repeated handle counts once
	}
	_ = json.NewEncoder(w).Encode(response) // it fails only if the client has gone
}

// authorize returns nil if the request has the source's token.
func authorize(r *http.Request, s Source) error {
	token, err := s.ActionToken()
	if token = strings.TrimSpace(token); err != nil {
		return errNoToken
	} else if token == "" {
		return ErrActionsOff
	}
	given, isBearer := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
	// Compare hashes, so that the time does not depend on the token's length either.
	want, got := sha256.Sum256([]byte(token)), sha256.Sum256([]byte(given))
	if subtle.ConstantTimeCompare(want[:], got[:]) != 1 || !isBearer {
		return ErrWrongToken
	}
	return nil
}

// ServeUnavailable answers for a service whose consumers are not known yet. The client shows the reason.
func ServeUnavailable(w http.ResponseWriter, reason error) {
	w.Header().Set("Content-Type", "application/json")
	refuse(w, http.StatusServiceUnavailable, reason)
}

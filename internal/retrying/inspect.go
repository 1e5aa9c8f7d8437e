package retrying

import (
	"net/http"
	"net/url"
	"slices"
)

// Inspector is a [Source] that has an engine, and so can have messages.
type Inspector interface {
	// Describe returns the queue, without counting its failing messages.
	Describe() Queue
	// Calls returns the running handler calls.
	Calls() Calls
	// Locate returns the messages with one of the ids that the process has, or has left to wait in the broker. They need
	// not have failed.
	Locate(ids []string) []Message
}

// Query narrows a report. The zero value asks for all failing messages. So does any query for an older process, which
// ignores the parameters.
type Query struct {
	// IDs asks for the messages with one of these ids, and for their [History].
	IDs []string
	// OnlyCalls asks for no messages.
	OnlyCalls bool
}

const (
	idParameter   = "id"
	onlyParameter = "only"
	onlyCalls     = "calls"
	// MaxIDs is the most ids in a [Query].
	MaxIDs = 32
)

func queryOf(values url.Values) Query {
	ids := slices.DeleteFunc(values[idParameter], func(id string) bool { return id == "" })
	return Query{IDs: ids[:min(len(ids), MaxIDs)], OnlyCalls: values.Get(onlyParameter) == onlyCalls}
}

func (q Query) addTo(values url.Values) {
	for _, id := range q.IDs {
		values.Add(idParameter, id)
	}
	if q.OnlyCalls {
		values.Set(onlyParameter, onlyCalls)
	}
}

func (q Query) isNarrow() bool { return q.OnlyCalls || len(q.IDs) > 0 }

// needsToken reports whether the token would add to what the query asks for.
func (q Query) needsToken(answer Queue) bool {
	switch {
	case !answer.AcceptsActions:
		return false
	case q.OnlyCalls:
		return answer.Calls != nil && answer.Calls.NeedsToken
	case answer.History != nil:
		return answer.History.NeedsToken
	}
	return answer.NeedsToken
}

// inspect answers a narrow query. Without the token, the answer does not depend on the ids.
func inspect(r *http.Request, s Source, query Query) (queue Queue, messages []Message) {
	inspector, hasEngine := s.(Inspector)
	if hasEngine {
		queue = inspector.Describe()
	} else {
		queue, _ = s.Failing()
	}

	switch {
	case len(query.IDs) == 0:
		return queue, nil
	case authorize(r, s) != nil:
		queue.History = &History{NeedsToken: true}
		return queue, nil
	}

	// The history comes last, because a message that leaves the engine meanwhile enters it.
	if hasEngine {
		messages = inspector.Locate(query.IDs)
	}
	queue.History = JournalOf(queue).history(query.IDs)
	return queue, messages
}

// callsFor returns a source's calls, and lists them only for its token.
func callsFor(r *http.Request, s Source) *Calls {
	var calls Calls
	if inspector, hasEngine := s.(Inspector); hasEngine {
		calls = inspector.Calls()
	}

	if calls.Count > 0 && authorize(r, s) != nil {
		calls.Oldest = nil
		calls.NeedsToken = true
	}
	return &calls
}

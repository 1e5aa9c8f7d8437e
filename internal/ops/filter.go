package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/expr-lang/expr"
	"github.com/expr-lang/expr/ast"
	"github.com/expr-lang/expr/parser"
	"github.com/expr-lang/expr/parser/operator"
	"github.com/expr-lang/expr/vm"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/idtrail"
)

// Filter reports whether a message is selected.
type Filter func(*Message) bool

// Filters selects the messages that match every field that is set. It keeps state, so use a new value for each scan of
// a queue. Its JSON is part of the page's API.
type Filters struct {
	// Headers are NAME=VALUE pairs. Reason is a substring of the failure reason, and Where is an expression.
	Headers       []string `json:"-"`
	Reason, Where string   `json:"-"`
	// Search is a text anywhere in a message. CorrelationID must match exactly.
	Search        string `json:"search,omitempty"`
	CorrelationID string `json:"-"`
	// OlderThan and NewerThan are durations since a message failed, or times.
	OlderThan string `json:"older_than,omitempty"`
	NewerThan string `json:"newer_than,omitempty"`
	// IDs are message ids, Groups are ids from a [Summary], and Keys are message fingerprints from [Message.Key]. A
	// message matches a list if it matches any entry.
	IDs    []string `json:"ids,omitempty"`
	Groups []string `json:"groups,omitempty"`
	Keys   []string `json:"keys,omitempty"`
	// IncludeUndecided also selects the messages that lack what a field needs, unless another field excludes them.
	IncludeUndecided bool `json:"include_undecided"`

	evalErrors EvalErrorsView
	// hasMatchedID records that a message has matched Groups or Keys.
	hasMatchedID bool
	// listedIDs records which entries of IDs a scanned message had.
	listedIDs *idSet
}

// FilterField describes a field of [Filters]. Either Text or List points to it.
type FilterField struct {
	// Flag is its name in the command and the action log, and Key its name in the page's API, if it has one.
	Flag, Key, Usage string
	Text             *string
	List             *[]string
}

// Fields is the table of all filters.
func (f *Filters) Fields() []FilterField {
	const failed = "only messages dead-lettered or parked "
	return []FilterField{
		{"id", "ids", "only messages with this message `ID`; repeat it for several messages", nil, &f.IDs},
		{"group", "groups", "only messages in the group with this id; repeat it for several groups", nil, &f.Groups},
		{"key", "keys", "only messages with this key; repeat it for several messages", nil, &f.Keys},
		{"filter", "", "only messages with this header, as NAME=VALUE; repeatable", nil, &f.Headers},
		{"reason", "", failed + "for this reason", &f.Reason, nil},
		{"older-than", "older_than", failed + "more than this long ago, such as 30m or 2d", &f.OlderThan, nil},
		{"newer-than", "newer_than", failed + "less than this long ago", &f.NewerThan, nil},
		{"where", "", "only messages that match this expression, such as 'body.amount > 100'", &f.Where, nil},
		{"search", "search", "only messages that contain this `TEXT`", &f.Search, nil},
		{"correlation-id", "", "only messages with this correlation `ID`", &f.CorrelationID, nil},
	}
}

// Values returns the field's text or list, or nothing if any of it is blank. An action or an export must refuse that
// if the user gave the field, because an unset variable would otherwise select every message.
func (field FilterField) Values() []string {
	if field.List == nil {
		field.List = &[]string{*field.Text}
	}
	if slices.ContainsFunc(*field.List, isBlank) {
		return nil
	}
	return *field.List
}

// evaluationTimeout is how long an expression may take on one message. An evaluation cannot be interrupted, so after a
// timeout it keeps running until the command exits.
const evaluationTimeout = 3 * time.Second

var errEvaluationTimeout = errors.New("it took longer than " + evaluationTimeout.String())

// Filter returns the combined filter, or nil if no field is set. The filter calls abort if the expression times out.
func (f *Filters) Filter(ctx context.Context, abort context.CancelCauseFunc) (Filter, error) {
	filters, err := f.idFilters()
	if err != nil {
		return nil, err
	}
	for _, text := range f.Headers {
		name, value, ok := strings.Cut(text, "=")
		if !ok || name == "" {
			return nil, Invalidf("--filter %q: write NAME=VALUE", text)
		}
		filters = append(filters, func(msg *Message) verdict {
			actual, exists := msg.fields()[name]
			return verdictOf(exists && HeaderText(actual) == value, !exists && msg.lacksContent())
		})
	}
	if f.Reason != "" {
		filters = append(filters, reasonCondition(f.Reason))
	}
	if f.CorrelationID != "" {
		filters = append(filters, func(msg *Message) verdict {
			return verdictOf(msg.correlationID() == f.CorrelationID, msg.lacksContent())
		})
	}
	if f.Search != "" {
		if isBlank(f.Search) {
			return nil, Invalidf("the search has only spaces, so it would select every message: enter some text")
		}

		searchFilter := newSearchFilter(f.Search)
		filters = append(filters, func(msg *Message) verdict {
			msg.isSearched = true
			return verdictOf(searchFilter(msg), msg.lacksError())
		})
	}
	now := time.Now()
	for _, limit := range []struct {
		flag, text string
		wantsOlder bool
	}{{"--older-than", EndOfRange(f.NewerThan, f.OlderThan, now, nil), true}, {"--newer-than", f.NewerThan, false}} {
		if limit.text == "" {
			continue
		}
		cutoff, err := ParseTimeOrAge(limit.text, now, nil)
		if err != nil {
			return nil, Invalidf("%s: %w", limit.flag, err)
		}
		filters = append(filters, timeCondition(cutoff, now, limit.wantsOlder))
	}
	if f.Where != "" {
		where, err := whereCondition(f.Where, func(text string) (Filter, error) {
			return f.compileWhere(ctx, text, abort, now)
		})
		if err != nil {
			return nil, err
		}
		filters = append(filters, where)
	}
	if filters == nil {
		return nil, nil //nolint:nilnil // a nil filter selects every message
	}
	return func(msg *Message) bool {
		result := match
		for _, filter := range filters {
			if result = min(result, filter(msg)); result == mismatch {
				return false
			}
		}
		msg.isUndecided = result == undecided && !f.IncludeUndecided
		return !msg.isUndecided
	}, nil
}

// brokerReasons are the reasons for which a broker dead-letters a message.
var brokerReasons = []string{"rejected", "delivery_limit", "expired", "maxlen", "max_receives"}

// reasonCondition looks for a text in a message's reason and error. If no error is recorded, only a text that is a
// broker's reason can be ruled out.
func reasonCondition(text string) condition {
	isBrokerReason := slices.Contains(brokerReasons, text)
	return func(msg *Message) verdict {
		isFound := strings.Contains(msg.Reason, text) || strings.Contains(msg.LastError, text)
		hasOtherReason := isBrokerReason && msg.Reason != ""
		return verdictOf(isFound, msg.LastError == "" && !hasOtherReason)
	}
}

// timeCondition compares a message's time of failure with a cutoff.
func timeCondition(cutoff, now time.Time, wantsOlder bool) condition {
	return func(msg *Message) verdict {
		isOlder := msg.FailedAt.Before(cutoff)
		mayBeNewer := msg.MayHaveFailedLater && cutoff.Before(now)
		if msg.FailedAt.IsZero() || (isOlder && mayBeNewer) {
			return undecided
		}
		return verdictOf(isOlder == wantsOlder, false)
	}
}

// idFilters returns the filters for IDs, Groups and Keys.
func (f *Filters) idFilters() (filters []condition, err error) {
	if slices.Contains(f.IDs, "") {
		return nil, Invalidf("--id is empty: give it a value")
	}

	f.listedIDs = newIDSet(f.IDs)
	if len(f.IDs) > 0 {
		filters = append(filters, func(msg *Message) (result verdict) {
			for _, id := range idtrail.All(msg.ID, msg.Headers) {
				if f.listedIDs.see(id) {
					result = match
					msg.listedID = id
				}
			}
			return result
		})
	}
	add := func(filter condition) {
		filters = append(filters, func(msg *Message) verdict {
			result := filter(msg)
			f.hasMatchedID = f.hasMatchedID || result != mismatch
			return result
		})
	}
	if len(f.Groups) > 0 {
		filter, err := inGroups(f.Groups)
		if err != nil {
			return nil, err
		}
		add(filter)
	}
	keys := map[string]bool{}
	for _, key := range f.Keys {
		if !isHex(key, keyLength) {
			return nil, Invalidf("--key %.60q is not valid: copy the %d hexadecimal digits that inspect --output json prints"+
				`; for a Kafka key or a routing key, use --where 'routing_key == "KEY"'`, key, keyLength)
		}
		keys[key] = true
	}
	if len(keys) > 0 {
		add(func(msg *Message) verdict { return verdictOf(keys[msg.Key()], false) })
	}
	return filters, nil
}

// exprEnv holds the variables of an expression.
type exprEnv struct {
	Body        any            `expr:"body"`
	Payload     any            `expr:"payload"`
	Headers     map[string]any `expr:"headers"`
	ID          string         `expr:"id"`
	Type        string         `expr:"message_type"`
	ContentType string         `expr:"content_type"`
	Correlation string         `expr:"correlation_id"`
	Reason      string         `expr:"reason"`
	Error       string         `expr:"error"`
	Queue       string         `expr:"queue"`
	Possible    []string       `expr:"possible_queues"`
	Exchange    string         `expr:"exchange"`
	RoutingKey  string         `expr:"routing_key"`
	Attempts    int            `expr:"attempts"`
	Age         time.Duration  `expr:"age"`
}

func newExprEnv(msg *Message, now time.Time) exprEnv {
	s := exprEnv{
		Headers: readableHeaders(msg.fields()), ID: msg.ID, Type: msg.Type, ContentType: msg.ContentType, Reason: msg.Reason,
		Error: msg.LastError, Queue: msg.OriginalQueue, Exchange: msg.OriginalExchange, RoutingKey: msg.OriginalRoutingKey,
		Attempts: msg.Attempts, Possible: msg.PossibleQueues, Correlation: msg.correlationID(),
	}
	s.Body, s.Payload = bodyOf(msg)
	if at := msg.FailedAt; !at.IsZero() {
		s.Age = now.Sub(at)
	}
	return s
}

// whereCondition evaluates an expression. If a message lacks one of its variables, the other side of an "and" or an
// "or" can still decide.
func whereCondition(text string, compile func(string) (Filter, error)) (condition, error) {
	filter, err := compile(text)
	tree, parseErr := parser.Parse(text)
	if err = cmp.Or(err, parseErr); err != nil {
		return nil, err
	}
	var left, right condition
	node, isBinary := tree.Node.(*ast.BinaryNode)
	if isBinary && operator.IsBoolean(node.Operator) {
		left, _ = whereCondition(node.Left.String(), compile) // without both sides, the message is undecided
		right, _ = whereCondition(node.Right.String(), compile)
	}
	ageUses := countUses(tree.Node, "age")
	needsError := countUses(tree.Node, "error") > 0 && ast.Find(tree.Node, asksIfErrorIsEmpty) == nil
	return func(msg *Message) verdict {
		isUnknown := func(node ast.Node) bool {
			variable, ok := node.(*ast.IdentifierNode)
			return ok && msg.lacks(variable.Value)
		}
		isAgeBounded := msg.MayHaveFailedLater && ageUses > 0
		lacksVariable := needsError && msg.LastError == ""
		if msg.Wait != nil {
			lacksVariable = ast.Find(tree.Node, isUnknown) != nil
		}

		switch {
		case isAgeBounded && ageUses == 1 && !lacksVariable:
			return atBothAges(filter, msg)
		case !isAgeBounded && !lacksVariable:
			return verdictOf(filter(msg), false)
		case left == nil || right == nil:
			return undecided
		}

		switch result, isAnd := left(msg), node.Operator == "and" || node.Operator == "&&"; {
		case isAnd && result != mismatch:
			return min(result, right(msg))
		case !isAnd && result != match:
			return max(result, right(msg))
		default:
			return result
		}
	}, nil
}

// asksIfErrorIsEmpty reports whether a node compares the error with "". Its expression then decides about dead letters
// that record no error.
func asksIfErrorIsEmpty(node ast.Node) bool {
	return slices.Contains([]string{`error == ""`, `error != ""`, `"" == error`, `"" != error`}, node.String())
}

// countUses counts how often an expression names a variable.
func countUses(root ast.Node, name string) (uses int) {
	ast.Find(root, func(node ast.Node) bool {
		if variable, ok := node.(*ast.IdentifierNode); ok && variable.Value == name {
			uses++
		}
		return false
	})
	return uses
}

// atBothAges evaluates one comparison of the age, for a message that failed between FailedAt and now.
func atBothAges(filter Filter, msg *Message) verdict {
	justFailed := *msg
	justFailed.FailedAt = time.Time{} // its age is 0

	isMatch := filter(msg)
	if isMatch != filter(&justFailed) {
		return undecided
	}
	return verdictOf(isMatch, false)
}

// compileWhere compiles text into a filter. If evaluation fails on a message, for example on a field of a body that is
// not an object, the message is skipped and counted in evalErrors.
func (f *Filters) compileWhere(
	ctx context.Context, text string, abort context.CancelCauseFunc, now time.Time,
) (Filter, error) {
	program, err := expr.Compile(text, append(exactFunctions(), expr.Env(exprEnv{}), expr.AsBool())...)
	if err != nil {
		return nil, Invalidf("--where %q: %w", f.Where, err)
	}
	machine := vm.VM{}
	return func(msg *Message) bool {
		if ctx.Err() != nil { // a timed-out evaluation may still be using the VM
			return false
		}
		evalCtx, cancel := context.WithTimeoutCause(ctx, evaluationTimeout, errEvaluationTimeout)
		defer cancel()
		env := newExprEnv(msg, now)
		value, err := Await(evalCtx, func() (any, error) { return machine.Run(program, env) })
		switch {
		case errors.Is(err, errEvaluationTimeout):
			abort(fmt.Errorf("--where %q cannot be evaluated on message %q: %w; the message stays in the queue",
				f.Where, msg.ID, err))
			return false
		case ctx.Err() != nil:
			return false
		case err != nil:
			f.evalErrors.Failed++
			if f.evalErrors.Failed == 1 {
				f.evalErrors.Error, _, _ = strings.Cut(err.Error(), "\n")
			}
			return false
		}
		matches, isBool := value.(bool)
		return isBool && matches
	}, nil
}

// EvalErrorsView is the JSON for the filters' problems: the number of messages on which the expression failed, the
// first error, and the ids that no scanned message has.
type EvalErrorsView struct {
	Failed    int      `json:"where_failed,omitempty"`
	Error     string   `json:"where_error,omitempty"`
	UnseenIDs []string `json:"ids_not_found,omitempty"`
	// OmittedIDs counts the further ids that did not fit into UnseenIDs.
	OmittedIDs int `json:"ids_not_found_omitted,omitempty"`
}

// EvalErrors summarizes the filters' problems so far.
func (f *Filters) EvalErrors() EvalErrorsView {
	view := f.evalErrors
	view.UnseenIDs = f.UnseenIDs()
	view.OmittedIDs = f.UnseenIDCount() - len(view.UnseenIDs)
	return view
}

// MatchedNoID reports whether IDs, Groups or Keys were given and matched no message so far. An id may be mistyped.
func (f *Filters) MatchedNoID() bool {
	return len(f.Groups)+len(f.Keys) > 0 && !f.hasMatchedID || len(f.IDs) > 0 && f.UnseenIDCount() == len(f.IDs)
}

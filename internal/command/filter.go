package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
)

const filterHelp = `A message must match every filter that you set. An empty filter is an error, but inspect and summary
ignore an empty --reason, --where, --older-than or --newer-than.

    --id ID              selects the messages with this message id.
    --id-file FILE       reads ids from a list, an array, or a table with the column id; - is stdin.
    --group ID           selects a group that summary prints.
    --key KEY            selects a message by the key that inspect --output json prints.
                         For a Kafka key, use --where 'routing_key == "KEY"'.
    --search TEXT        finds text in the body, headers, ids or error. It ignores case, and the
                         escapes and formatting of JSON.
    --correlation-id ID  compares the correlation id, or a header such as x-correlation-id.
    --filter NAME=VALUE  compares a header.
    --reason TEXT        matches all or part of the reason why it was dead-lettered or parked:
                         rejected, delivery_limit, expired, maxlen, max_receives (Amazon SQS),
                         or the error that a consumer recorded.
    --older-than AGE,    compare the time since it was dead-lettered or parked. If SQS moved it to
    --newer-than AGE     a standard queue, it is only known to have failed after it was sent.
                         AGE can also be a Unix time, or a time with its zone, as a log or date
                         prints it: '2026-03-01 14:00 +0100'. The zone can also be UTC, a name
                         such as Europe/Berlin, or local.
    --where EXPRESSION   evaluates an expression (https://expr-lang.org).

A message is undecided if it lacks what a filter needs, such as its time of failure or its error. It
is then left out and the exit code is 1. To see such messages, run inspect with --include-undecided.

An expression can use these variables:

    body      the decoded JSON, otherwise the text, otherwise nil; gzip is decompressed first
              (an Amazon SNS envelope also has the fields of its message, except those that clash)
    payload   the decoded message of an SNS envelope, otherwise the same as body
    headers   the headers by name
    attempts  the number of attempts, according to the headers
    age       the time since it was dead-lettered or parked, or 0 if unknown: age > duration("1h")
    id, correlation_id, message_type, content_type, reason, error, queue, exchange, routing_key
    possible_queues
              the queues that it may have failed in, if it records only a route that reaches several

Integers are exact. An integer beyond 2^63 is text, so put it in quotes. To decode binary bodies,
pass --proto-descriptors or --avro-schema.

If the expression fails on a message, that message is skipped and counted, and the exit code is 1.
The command stops if the expression takes more than 3 seconds on one message. For example,
body.amount > 100 fails if the body is text or has no amount. Write this instead:

    type(body) == "map" && (body.amount ?? 0) > 100`

// onceFlag is a filter that takes one value, because dropping the first would select more messages.
type onceFlag struct {
	text *string
	// onRepeat may refuse a second value.
	onRepeat func() error
}

func (f onceFlag) String() string { return *f.text }
func (onceFlag) Type() string     { return "string" }

func (f onceFlag) Set(text string) error {
	if *f.text != "" && *f.text != text {
		if err := f.onRepeat(); err != nil {
			return err
		}
	}
	*f.text = text
	return nil
}

// onlyShows reports whether a command neither changes messages nor writes an export, which can feed a purge.
func onlyShows(cmd *cobra.Command) bool { return cmd.Name() == "inspect" || cmd.Name() == "summary" }

// checkRepeated refuses a second value of a filter, or warns of it if the command only shows messages.
func (a *app) checkRepeated(cmd *cobra.Command, flag string) error {
	const advice = "combine several conditions in one --where, with && or ||"
	if !onlyShows(cmd) {
		return errors.New("the flag takes one value; " + advice)
	}

	fmt.Fprintf(a.std.Err, "only the last value of --%s applies: %s\n", flag, advice)
	return nil
}

// checkEmptyFilters refuses the filters that an unset variable gives. Scripts pass optional filters in that way to the
// commands that only show messages, so these commands refuse only an empty text to look for.
func checkEmptyFilters(cmd *cobra.Command, f *ops.Filters) error {
	for _, field := range f.Fields() {
		isRefused := len(field.Values()) == 0
		if onlyShows(cmd) {
			isRefused = (field.Text == &f.Search || field.Text == &f.CorrelationID) && *field.Text == ""
		}

		if isRefused && cmd.Flags().Changed(field.Flag) {
			return usagef("--%s is empty: give it a value", field.Flag)
		}
	}
	return nil
}

// addFilterFlags adds the flags of f, and sets filter before the command runs.
func (a *app) addFilterFlags(cmd *cobra.Command, f *ops.Filters, filter *ops.Filter) {
	for _, field := range f.Fields() {
		if field.List != nil {
			cmd.Flags().StringArrayVar(field.List, field.Flag, nil, field.Usage)
		} else {
			onRepeat := func() error { return a.checkRepeated(cmd, field.Flag) }
			cmd.Flags().Var(onceFlag{field.Text, onRepeat}, field.Flag, field.Usage)
		}
	}
	idFiles := cmd.Flags().StringArray("id-file", nil, "only messages with an id in this `FILE`; - is stdin; repeatable")
	cmd.Flags().BoolVar(&f.IncludeUndecided, "include-undecided", false,
		"also select the messages that lack what a filter needs")
	loadSchemas := addSchemaFlags(cmd)
	cmd.PreRunE = func(cmd *cobra.Command, args []string) (err error) {
		a.onlyShows = onlyShows(cmd)
		if err := checkEmptyFilters(cmd, f); err != nil {
			return err
		}

		for _, name := range *idFiles {
			a.hasReadStdin = a.hasReadStdin || name == "-"
			raw, readErr := readInput(cmd.Context(), a.std.In, name, atMost(128<<20))
			ids, err := ops.ParseIDs(raw)
			if err = cmp.Or(readErr, err); err != nil {
				return fmt.Errorf("--id-file %q: %w", name, err)
			}

			if len(f.IDs) > 0 { // otherwise avoid the copy, because the list may be huge
				ids = slices.Concat(f.IDs, ids)
			}
			f.IDs = ids
		}
		ctx, abort := context.WithCancelCause(cmd.Context())
		cmd.SetContext(ctx)
		*filter, err = f.Filter(ctx, abort)
		return cmp.Or(err, loadSchemas(cmd, args))
	}
}

// bracketed matches an id that may be a list of one id.
var bracketed = regexp.MustCompile(`^[\[(].*[\])]$`)

func looksLikeList(id string) bool { return strings.ContainsAny(id, ",; \t\r\n") }

// checkUnmatched warns of an --id, --group or --key that selected nothing. An id that looks like a list is an error,
// except in the --id of a command that only shows messages.
func (a *app) checkUnmatched(f *ops.Filters, runErr error) error {
	const (
		listProblem = "no message has the id %.200q, which looks like a list: write one id on each line of "
		useFile     = listProblem + "a file, and pass it with --id-file"
	)

	unseen := f.UnseenIDs()
	hasFile := a.flag("id-file") != "[]"
	at := slices.IndexFunc(unseen, func(id string) bool {
		return looksLikeList(id) || hasFile && bracketed.MatchString(id)
	})

	switch {
	case runErr != nil: // the scan may not have reached them
	case at >= 0 && hasFile && f.UnseenIDCount() == len(f.IDs):
		return fmt.Errorf(listProblem+"the file, and nothing else", unseen[at])
	case at >= 0 && !hasFile && !a.onlyShows:
		return fmt.Errorf(useFile, unseen[at])
	case a.json():
	case at >= 0 && !hasFile:
		a.logf(useFile, unseen[at])
	case f.UnseenIDCount() > 0:
		sample, more := ops.SampleIDs(unseen, f.UnseenIDCount())
		a.logf("no scanned message matches --id %q%s: to find an id in bodies and headers, run inspect with --search",
			sample, more)
	case f.MatchedNoID():
		a.logf("no message matches --group or --key: run summary to see the current groups")
	}
	return runErr
}

// warnEvalErrors reports on how many messages the --where expression failed, because the expression may have a mistake.
func (a *app) warnEvalErrors(v ops.EvalErrorsView) {
	if v.Failed > 0 && !a.json() {
		a.logf("--where could not be evaluated on %s, which %s as not matching; first error: %s",
			ops.MessageCount(v.Failed), plural.Of(v.Failed, "counts", "count"), sanitize(v.Error))
	}
}

package command

import (
	"github.com/spf13/cobra"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
)

const filterHelp = `A message must match every filter that you set:

    --id ID              selects the messages with this message id.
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
    --older-than AGE,    compare the time since it was dead-lettered or parked, or since it was
    --newer-than AGE     sent if SQS moved it.
                         AGE can also be a Unix time, or a time with its zone, as a log or date
                         prints it: '2026-03-01 14:00 +0100'. The zone can also be UTC, a name
                         such as Europe/Berlin, or local.
    --where EXPRESSION   evaluates an expression (https://expr-lang.org).

A message is undecided if it lacks what a filter needs, such as its time of failure. It is then left
out and the exit code is 1, unless you pass --include-undecided.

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

func addFilterFlags(cmd *cobra.Command, f *ops.Filters) {
	cmd.Flags().StringArrayVar(&f.IDs, "id", nil, "only messages with this message `ID`; repeat it for several messages")
	cmd.Flags().StringArrayVar(&f.Groups, "group", nil, "only messages in the group with this id; repeat it for several groups")
	cmd.Flags().StringArrayVar(&f.Keys, "key", nil, "only messages with this key; repeat it for several messages")
	cmd.Flags().StringArrayVar(&f.Headers, "filter", nil, "only messages with this header, as NAME=VALUE; repeatable")
	cmd.Flags().StringVar(&f.Reason, "reason", "", "only messages dead-lettered or parked for this reason")
	cmd.Flags().StringVar(&f.OlderThan, "older-than", "", "only messages dead-lettered or parked more than this long ago, such as 30m or 2d")
	cmd.Flags().StringVar(&f.NewerThan, "newer-than", "", "only messages dead-lettered or parked less than this long ago")
	cmd.Flags().StringVar(&f.Where, "where", "", "only messages that match this expression, such as 'body.amount > 100'")
	cmd.Flags().StringVar(&f.Search, "search", "", "only messages that contain this `TEXT`")
	cmd.Flags().StringVar(&f.CorrelationID, "correlation-id", "", "only messages with this correlation `ID`")
	cmd.Flags().BoolVar(&f.IncludeUndecided, "include-undecided", false,
		"also select the messages that lack what a filter needs")
	loadSchemas := addSchemaFlags(cmd)
	cmd.PreRunE = func(cmd *cobra.Command, args []string) error {
		for _, name := range []string{"search", "correlation-id"} {
			if flag := cmd.Flag(name); flag.Changed && flag.Value.String() == "" {
				return usagef("--%s is empty, so it would select every message: give it a value, or remove it", name)
			}
		}
		return loadSchemas(cmd, args)
	}
}

// warnUnmatched warns of an --id, --group or --key that selected nothing.
func (a *app) warnUnmatched(f *ops.Filters) {
	switch unseen := f.UnseenIDs(); {
	case a.json():
	case len(unseen) > 0:
		a.logf("no scanned message matches --id %q: use --search to find an id in bodies and headers", unseen)
	case f.MatchedNoID():
		a.logf("no message matches --group or --key: run summary to see the current groups")
	}
}

// warnEvalErrors reports on how many messages the --where expression failed, because the expression may have a mistake.
func (a *app) warnEvalErrors(v ops.EvalErrorsView) {
	if v.Failed > 0 && !a.json() {
		a.logf("--where could not be evaluated on %s, which %s as not matching; first error: %s",
			ops.MessageCount(v.Failed), plural.Of(v.Failed, "counts", "count"), sanitize(v.Error))
	}
}

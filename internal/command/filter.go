package command

import (
	"github.com/spf13/cobra"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
)

const filterHelp = `Filters: all that are given have to match. --filter NAME=VALUE compares a header; --reason is why the message was set aside (rejected,
delivery_limit, expired, maxlen, on Amazon SQS max_receives, or the error that a consumer wrote down), or a part of it; --older-than and
--newer-than compare when it was set aside (where only SQS moved it, when it was sent), and a message of which that is not known matches
neither. --where is an expression (https://expr-lang.org) over

    body      the decoded JSON, else the text (nil where it is neither)
    headers   the headers by name
    attempts  how often it was handled, as far as its headers say
    age       how long ago it was set aside, 0 where that is not known: age > duration("1h")
    id, message_type, content_type, reason, error, queue, exchange, routing_key

A message that it cannot be evaluated on, such as body.amount > 100 where the body is a text or has no amount, counts as not wanted; how many
there are is said, and the exit code is then 1: write type(body) == "map" && (body.amount ?? 0) > 100. More than 3 seconds on one message end
the command.`

func addFilters(cmd *cobra.Command, f *ops.Filters) {
	cmd.Flags().StringArrayVar(&f.Headers, "filter", nil, "only messages with this header, NAME=VALUE (may be given more than once)")
	cmd.Flags().StringVar(&f.Reason, "reason", "", "only messages that were set aside for this reason")
	cmd.Flags().StringVar(&f.OlderThan, "older-than", "", "only messages that were set aside longer ago, such as 30m or 2d")
	cmd.Flags().StringVar(&f.NewerThan, "newer-than", "", "only messages that were set aside since")
	cmd.Flags().StringVar(&f.Where, "where", "", `only messages that an expression is true of, such as 'body.amount > 100'`)
}

// sayMisfits says on how many messages the expression could not be evaluated: it may have a mistake in it.
func (a *app) sayMisfits(v ops.MisfitView) {
	if v.Failed > 0 && !a.json() {
		a.say("--where could not be evaluated on %s, which %s as not wanted; the first: %s", ops.MessageCount(v.Failed), ops.Plural(v.Failed, "counts", "count"), shown(v.Error))
	}
}

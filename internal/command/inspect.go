package command

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/opsbrokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// defaultInspectLimit is how many messages inspect shows without --limit.
const defaultInspectLimit = 10

func (a *app) inspectCommand(kind failedQueueKind) *cobra.Command {
	var f scanFlags
	var full bool
	cmd := &cobra.Command{
		Use: "inspect NAME|MANIFEST", Short: "Show the messages in the " + kind.noun,
		Long: `Inspect shows messages and leaves them in the queue. For each message it prints why, when and where
it failed, the number of attempts, the headers and the body. A gzip body is shown decoded, up to
1 MiB. Long output waits in a private temporary file until the scan ends.

RabbitMQ and Amazon SQS have no peek operation, so inspect receives the messages and then requeues
them. Other consumers cannot receive them in the meantime. Notes below the result report side
effects, such as a higher delivery count or a changed order. On NATS, Redis and Kafka, inspect has
no side effects.

Inspect refuses to run if it could lose a message, unless you pass --accept-loss. It then reports
any loss, and the exit code is 1. It is also 1 if --limit 0 could not scan all waiting messages.`,
		Example: fmt.Sprintf("  redeliver %[1]s inspect orders.json\n"+
			"  redeliver %[1]s inspect orders.json --reason delivery_limit --older-than 1h --full\n"+
			"  redeliver %[1]s inspect orders.json \\\n"+
			"    --where 'body.customer == \"c-17\" && attempts > 3' --output json", kind.use),
		Args: manifestArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			m, q, topic, err := a.open(cmd.Context(), kind, args[0])
			if err != nil {
				return err
			}
			list := &messageList{a: a, full: full, routesByKey: opsbrokers.KindOf(m.Broker).RoutesByKey}
			defer list.rendered.Close()
			f.o.Each = list.add
			f.o.Replicas = a.replicas
			var peek ops.PeekResult
			err = a.scan(cmd.Context(), q.Name, &f, func(ctx context.Context, o ops.PeekOptions) (err error) {
				peek, err = topic.Peek(ctx, kind.role, o)
				return err
			})
			if err != nil {
				for _, note := range peek.Notes {
					a.logf("note: %s", note)
				}
				return err
			}
			// The messages are back in their queue, so a signal need not wait for a slow reader of the output.
			view := ops.NewPeekView(m, q.Name, peek, f.filters.EvalErrors())
			if _, err := ops.Await(cmd.Context(), func() (struct{}, error) {
				return struct{}{}, list.print(m, view)
			}); err != nil {
				return err
			}
			// A limit asks for a sample. Unacked messages are only noted, because a handler may be working on them.
			isIncomplete := f.o.Limit == 0 && peek.Missed > int(*cmp.Or(peek.Unacked, new(int64)))
			return findingsIf(f.filters.EvalErrors().Failed+peek.Lost > 0 || peek.IsIncomplete() || isIncomplete)
		},
	}
	cmd.Flags().IntVar(&f.o.Limit, "limit", defaultInspectLimit, "maximum number of messages to show; 0 shows all")
	cmd.Flags().BoolVar(&full, "full", false,
		fmt.Sprintf("show whole bodies instead of the first %d bytes", ops.BodyPreviewBytes))
	addAcceptLoss(cmd, &f.o.AcceptLoss)
	addOtherTopics(cmd, &f.o.OtherTopics)
	a.addFilterFlags(cmd, &f.filters, &f.o.Filter)
	groupFlags(cmd, "Common flags", "limit", "full")
	return cmd
}

func addAcceptLoss(cmd *cobra.Command, accept *bool) {
	cmd.Flags().BoolVar(accept, "accept-loss", false, "continue even if the broker may drop messages, or if the delivery limit cannot be checked")
}

func addOtherTopics(cmd *cobra.Command, otherTopics *bool) {
	cmd.Flags().BoolVar(otherTopics, "other-topics", false, "include messages from other topics that share this queue")
}

// isBookkeepingHeader reports whether inspect omits a header from its list. Such a header holds either failure details,
// which have their own rows, or a delivery count that the scan itself changes.
func isBookkeepingHeader(name string) bool {
	return topology.IsDetail(name) && name != topology.HeaderReplays || name == topology.HeaderFailedIn ||
		name == consumer.HeaderDeadLetterSource || name == topology.HeaderDeath || name == topology.HeaderMovedDeath || name == topology.HeaderDeliveryCount || name == topology.HeaderAcquiredCount || strings.HasPrefix(name, topology.PrefixFirstDeath) || strings.HasPrefix(name, topology.PrefixLastDeath)
}

func (a *app) writeMessage(to io.Writer, n int, v *ops.MessageView, msg *ops.Message, full, routesByKey bool) {
	id := cmp.Or(v.ListedID, v.ID, "(no id)")
	fmt.Fprintf(to, "\n%s %s\n", a.styled(dim, fmt.Sprintf("#%d", n)), a.styled(bold, sanitize(id)))
	t := table{indent: "   "}
	if v.ListedID != "" {
		t.addField("id of copy", v.ID)
	}
	t.addField("reason", v.Reason)
	t.addField("error", v.Error)
	if v.Attempts > 0 {
		t.addField("attempts", ops.FormatCount(v.Attempts))
	}
	t.addField("failed in", v.OriginalQueue)
	switch {
	case routesByKey && v.OriginalExchange == "":
		t.addField("published to", v.OriginalRoutingKey)
	case v.Wait != nil && v.Wait.IsReported: // a replica does not report the exchange
		t.addField("routing key", v.OriginalRoutingKey)
	case v.OriginalExchange != "" || v.OriginalRoutingKey != "":
		t.addField("published to", fmt.Sprintf("exchange %q, routing key %q", v.OriginalExchange, v.OriginalRoutingKey))
	}
	t.addField("group", v.Group)
	if v.Wait != nil {
		t.addField("waits in", v.Wait.In)
		t.addField("due", dueText(v.Wait.DueAt))
	}
	t.addTime("failed at", v.FailedAt)
	t.addTime("first seen", v.FirstSeen)
	t.addTime("timestamp", v.Timestamp)
	t.addField("type", v.Type)
	t.addField("correlation", v.CorrelationID)
	t.addField("app", v.AppID)
	t.addField("reply to", v.ReplyTo)
	if v.Priority > 0 {
		t.addField("priority", strconv.Itoa(int(v.Priority)))
	}
	t.addField("expiration", v.Expiration)
	t.addField("user", v.UserID)
	for _, name := range slices.Sorted(maps.Keys(v.Headers)) {
		if !isBookkeepingHeader(name) {
			t.addField("header", name+" = "+ops.HeaderText(v.Headers[name]))
		}
	}
	bodyInfo := strings.TrimSpace(v.ContentType + " " + v.ContentEncoding)
	if bodyInfo != "" {
		bodyInfo += ", "
	}
	bodyInfo += ops.FormatCount(v.Size) + " bytes"
	body := msg.Body
	if d := msg.Decoded(); d != nil {
		size := ops.FormatCount(len(d.Body)) + " bytes"
		if d.Truncated {
			size = fmt.Sprintf("cut at %d MiB; export has the whole body", ops.DecodedLimit>>20)
		}
		body, bodyInfo = d.Body, fmt.Sprintf("%s, shown decoded from %s (%s)", bodyInfo, d.Encoding, size)
	}
	if v.Tombstone {
		bodyInfo = "none: a tombstone, which deletes its key"
	}
	if v.Wait != nil && v.Wait.IsReported {
		bodyInfo = "not reported by consumers"
	}
	t.addField("body", bodyInfo)
	fmt.Fprint(to, t.render(a))
	for text := range strings.Lines(bodyText(body, full)) {
		fmt.Fprintf(to, "   %s %s\n", a.styled(dim, "|"), sanitize(strings.TrimRight(text, "\r\n")))
	}
}

// bodyText formats a body for display: JSON is indented, text is unchanged, and anything else becomes a hex dump. It
// truncates the result unless full is set.
func bodyText(body []byte, full bool) string {
	if len(body) == 0 {
		return ""
	}
	var indented bytes.Buffer
	var text string
	var isTruncated bool
	switch {
	case ops.IsEmbeddableJSON(body) && json.Indent(&indented, body, "", "  ") == nil:
		text, isTruncated = ops.TruncateText(ops.ReadableJSON(indented.String()), full)
	case utf8.Valid(body):
		text, isTruncated = ops.TruncateText(string(body), full)
	default:
		isTruncated = !full && len(body) > ops.BodyPreviewBytes/4
		if isTruncated {
			body = body[:ops.BodyPreviewBytes/4]
		}
		text = strings.TrimRight(hex.Dump(body), "\n")
	}
	if isTruncated {
		text += "\n... (--full shows all)"
	}
	return text
}

package command

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/redeliver/terraform-provider-redeliver/internal/sidecar/sidecarbrokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const publishLong = `Publish sends messages to a topic as the library's publisher does, and prints the id of each
message that the broker has confirmed. It needs only the permissions of the role publisher.

--body and --body-file send one message, byte for byte. --jsonl sends each line of a file as the
body of one message, and skips empty lines. If a line is not JSON, nothing is sent. The other flags
apply to every message. A file from "redeliver dlq export" gets a warning: use "dlq import" for it.

The exit code is 0 if the broker has every message, and 2 if not.`

func (a *app) publishCommand() *cobra.Command {
	var (
		template redeliver.Outgoing
		headers  headerFlags
	)
	cmd := &cobra.Command{
		Use: "publish MANIFEST", Short: "Publish a message, or a file of JSON Lines, to a topic",
		Long: publishLong, Args: manifestArgs(1, 1),
		Example: `  redeliver publish orders.json --body '{"order": 1}' --header 'tenant: acme'
  redeliver publish orders.json --jsonl orders.jsonl --routing-key order.created`,
		RunE: func(cmd *cobra.Command, args []string) error {
			m, err := a.manifest(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			parsedHeaders, err := headers.read()
			if err != nil {
				return err
			}
			template.Headers = map[string]any{}
			for _, h := range parsedHeaders {
				template.Headers[strings.TrimSpace(h.Name)] = strings.TrimSpace(h.Value)
			}
			bodies, err := a.bodies(cmd)
			if err != nil {
				return err
			}
			if template.ID != "" && len(bodies) > 1 {
				return usagef("--id names one message, but --jsonl has %d: leave --id out", len(bodies))
			}
			return a.publish(cmd.Context(), m, template, bodies)
		},
	}
	f := cmd.Flags()
	f.String("body", "", "`text` of one message")
	f.String("body-file", "", "`file` with the body of one message, or - for standard input")
	f.String("jsonl", "", "`file` with one JSON body on each line, or - for standard input")
	f.StringVar(&template.ID, "id", "", "message id (default: random)")
	f.StringArrayVar(&headers.texts, "header", nil, "add a header, as `'NAME: VALUE'`")
	f.StringVar(&template.OrderingKey, "ordering-key", "", "`key` of the messages; a sequenced topic needs it")
	f.StringVar(&template.RoutingKey, "routing-key", "",
		"routing `key` on RabbitMQ, subject on NATS, or record key on Kafka")
	f.StringVar(&template.Exchange, "exchange", "", "RabbitMQ exchange, if several bindings match the routing key")
	f.StringVar(&template.ContentType, "content-type", "", "media `type` (default: RabbitMQ marks JSON)")
	f.StringVar(&template.Type, "type", "", "message type")
	f.StringVar(&template.ContentEncoding, "content-encoding", "", "`encoding` that the body already has, such as gzip")
	f.StringVar(&template.CorrelationID, "correlation-id", "", "correlation `id`")
	f.StringVar(&template.ReplyTo, "reply-to", "", "`address` for an answer")
	f.Uint8Var(&template.Priority, "priority", 0, "priority; only RabbitMQ delivers by it")
	f.StringVar(&template.MessageGroup, "message-group", "", "`tenant` of the messages, for fair queues on SQS")
	f.Var((*durationFlag)(&template.Delay), "delay", "shortest time before a handler gets the message")
	return a.addConnectionFlags(cmd)
}

// publishView is the result of "publish" as JSON.
type publishView struct {
	Topic     string        `json:"topic"`
	Published []publishItem `json:"published"`
	Failed    []publishItem `json:"failed"`
}

type publishItem struct {
	ID    string `json:"id"`
	Line  int    `json:"line,omitempty"`
	Error string `json:"error,omitempty"`
}

func (a *app) publish(ctx context.Context, m topology.Manifest, template redeliver.Outgoing, bodies []inputBody) error {
	manifest, err := redeliver.ParseManifest(m.Encode())
	if err != nil {
		return err
	}
	broker, err := brokers.All.Find(m.Broker)
	if err != nil {
		return err
	}
	openers, err := sidecarbrokers.Openers(ctx, a.brokers, []redeliver.Manifest{manifest})
	if err != nil {
		return err
	}
	publisher, err := openers[0].Publisher(ctx)
	if err != nil {
		return err
	}
	defer publisher.Close()
	messages, items := slices.Repeat([]redeliver.Outgoing{template}, len(bodies)), make([]publishItem, len(bodies))
	for i, body := range bodies {
		items[i] = publishItem{ID: cmp.Or(template.ID, rand.Text()), Line: body.line}
		messages[i].ID, messages[i].Body = items[i].ID, body.data
		if broker.HasProperties && json.Valid(body.data) { // elsewhere, the guess would cost a header
			messages[i].ContentType = cmp.Or(template.ContentType, "application/json")
		}
	}
	view := publishView{Topic: m.Topic, Failed: []publishItem{}}
	err = publisher.Publish(ctx, messages...)
	if failures, ok := errors.AsType[*redeliver.PublishError](err); ok {
		for _, f := range failures.Failed {
			items[f.Index].Error = fieldsToFlags.Replace(f.Err.Error())
			view.Failed = append(view.Failed, items[f.Index])
		}
	} else if err != nil {
		return err
	}
	view.Published = slices.DeleteFunc(items, func(item publishItem) bool { return item.Error != "" })
	return a.printPublished(view)
}

// fieldsToFlags replaces field names in the library's errors with flag names.
var fieldsToFlags = strings.NewReplacer(" OrderingKey", " --ordering-key", " RoutingKey", " --routing-key",
	" Exchange ", " --exchange ", " MessageGroup", " --message-group",
	"use a key that", "use a --routing-key that")

func (a *app) printPublished(v publishView) (err error) {
	if a.json() {
		err = a.printJSON(v)
	} else {
		for _, item := range v.Published {
			a.printf("published %s\n", sanitize(item.ID))
		}
	}
	switch {
	case len(v.Failed) == 0:
		return err
	case v.Failed[0].Line == 0:
		return fmt.Errorf("publishing to topic %q: %s", v.Topic, v.Failed[0].Error)
	case len(v.Published) > 0 && !a.json():
		for _, item := range v.Failed[1:] {
			a.logf("line %d failed: %s", item.Line, item.Error)
		}
	}
	return fmt.Errorf("publishing to topic %q: %d of %d lines failed; the first is line %d: %s",
		v.Topic, len(v.Failed), len(v.Failed)+len(v.Published), v.Failed[0].Line, v.Failed[0].Error)
}

package nats

import (
	"context"
	"errors"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	transport "github.com/redeliver/terraform-provider-redeliver/internal/consumer/nats"
	"github.com/redeliver/terraform-provider-redeliver/internal/nats/api"
	natstransfer "github.com/redeliver/terraform-provider-redeliver/internal/nats/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/transfer"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Replay moves messages from the topic's dead-letter or parked queue back to its stream, under their original subjects
// or the one in the options' RoutingKey. Other consumers of an existing stream receive them too, and the log names those.
//
// It deletes a message only after the stream has confirmed the copy. It is safe to interrupt; run it again to resume. It
// ignores messages that arrive after it began. A replayed message keeps its ID and starts with a count of 0, so KeepCount
// is an error. Replay returns an error if it stopped early. Failures of single messages are in the report.
//
// It does not use cfg.Handler or most of cfg.Consumer. The user needs the permissions of the role operator.
func Replay(ctx context.Context, cfg Config, o redeliver.ReplayOptions) (redeliver.ReplayReport, error) {
	report := redeliver.ReplayReport{Left: -1, DryRun: o.DryRun}
	to, err := cfg.connection(topology.AccessOperator)
	if err != nil {
		return report, fmt.Errorf("replaying: %w", err)
	}
	doc := to.Manifest
	source, err := consumer.Replayed(doc, o.From)
	switch {
	case err != nil:
	case o.Exchange != "":
		err = errors.New("NATS has no exchanges: leave Exchange empty, and set RoutingKey to a subject")
	case o.KeepCount:
		err = errors.New("a replayed message starts with a new delivery count on NATS: leave KeepCount unset")
	}
	if err != nil {
		return report, fmt.Errorf("replaying: %w", err)
	}
	conn, err := api.Dial(ctx, to.Connection)
	if err != nil {
		report.From, report.RoutingKey = source.Name, doc.WorkQueue.Name
		return report, fmt.Errorf("replaying: %w", to.BindError(source, err))
	}
	defer conn.Close()
	work := doc.WorkQueue.JetStream
	target := natstransfer.Target{
		Stream: work.Stream, Consumer: work.Consumer, Subject: o.RoutingKey, Redirect: o.OtherTopics, AcceptLoss: o.AcceptLoss,
		Without: append(doc.Headers.Counts(), doc.Headers.FirstSeen),
	}
	return consumer.StreamReplay[*natstransfer.Message]{
		Manifest: doc, Source: source, Options: o, Log: cfg.Consumer.WithDefaults().Logger,
		Message: func(m *natstransfer.Message) redeliver.Message {
			return transport.MessageOf(m.Subject, m.Header, m.Data, m.Time)
		},
		Move: func(chosen natstransfer.Selection) (transfer.Report, []string, error) {
			moved, err := natstransfer.Move(ctx, natstransfer.Options{Conn: conn, Source: source.JetStream.Stream, Target: target, Selection: chosen})
			return moved.Report, moved.Warnings, err
		},
	}.Run()
}

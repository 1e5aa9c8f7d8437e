package rmqops

import (
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

var errOriginDoesNotFit = fmt.Errorf("the broker's frame_max leaves the message no space to record the queue that it "+
	"failed in: import it with --replay, or %s", transfer.AcceptTheLoss)

const shrunkNote = "the history of failures is left out if it does not fit the broker's frame_max. "

// historyByNeed tells the headers that a failure adds to a message. Those that are needed least come first.
var historyByNeed = []func(name string) bool{
	topology.IsDetail,
	func(name string) bool { return name == topology.HeaderDeath || name == topology.HeaderMovedDeath },
	func(name string) bool { return strings.HasPrefix(name, topology.PrefixFirstDeath) },
	func(name string) bool { return strings.HasPrefix(name, topology.PrefixLastDeath) },
}

// fit checks that a copy can be sent. The broker adds its history to a dead letter even beyond frame_max, so fit
// removes as much of that as it must, and returns a note.
func (i *importer) fit(key string, msg *amqp091.Publishing) (note string, err error) {
	originOf := func() string {
		return rmqtopology.OriginOf(amqp.PlainHeaders(msg.Headers), msg.Body, i.m.Headers).Queue
	}
	origin := originOf()

	err = i.conn.CheckSendable(i.move.Exchange, key, msg)
	for _, isHistory := range historyByNeed {
		if _, isTooLarge := errors.AsType[*amqp.TooLargeError](err); isTooLarge {
			note = shrunkNote
			maps.DeleteFunc(msg.Headers, func(name string, _ any) bool { return isHistory(name) })
			err = i.conn.CheckSendable(i.move.Exchange, key, msg)
		}
	}

	switch {
	case err != nil:
		return "", fmt.Errorf("the message cannot be published: %w", err)
	case note != "" && originOf() != origin && !i.to.Replay && !i.to.AcceptLoss:
		return "", errOriginDoesNotFit
	}
	return note, nil
}
